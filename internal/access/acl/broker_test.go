package acl

import (
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// serve starts a broker with these rules and returns its address.
func serve(t *testing.T, z *Authorizer) string {
	t.Helper()
	l := testenv.Listen(t)
	o := broker.Options{Authorizer: z, Limits: broker.Limits{CheckRetainSource: true}}
	brokertest.Start(t, o, l)
	return l.Addr().String()
}

func named(user string) *mqtt.Connect {
	return &mqtt.Connect{
		Version: mqtt.V5, CleanStart: true, ClientID: user, HasUsername: true, Username: user,
	}
}
