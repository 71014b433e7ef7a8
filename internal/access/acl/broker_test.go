package acl

import (
	"context"
	"errors"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// serve starts a broker with these rules and returns its address.
func serve(t *testing.T, z *Authorizer) string {
	t.Helper()
	b, err := broker.New(broker.Options{
		Authorizer: z, Limits: broker.Limits{CheckRetainSource: true},
	})
	if err != nil {
		t.Fatal(err)
	}
	l := testenv.Listen(t)
	served := make(chan error, 1)
	go func() { served <- b.Serve(l) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), servertest.Timeout)
		defer cancel()
		if err := b.Shutdown(ctx); err != nil {
			t.Errorf("Shutdown: %v", err)
		}
		if err := <-served; !errors.Is(err, broker.ErrClosed) {
			t.Errorf("Serve: %v", err)
		}
	})
	return l.Addr().String()
}

func named(user string) *mqtt.Connect {
	return &mqtt.Connect{
		Version: mqtt.V5, CleanStart: true, ClientID: user, HasUsername: true, Username: user,
	}
}
