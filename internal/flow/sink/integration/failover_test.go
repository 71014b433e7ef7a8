package integration

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/auth/ldap"
	authsql "github.com/uniomq/unio/internal/access/auth/sql"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// TestASilentServerDoesNotHideTheNextOne lists a server that accepts and never answers first.
func TestASilentServerDoesNotHideTheNextOne(t *testing.T) {
	t.Parallel()
	send := func(ctx context.Context, t *testing.T, connector, action string) error {
		f, a, record := tenantAction(t, connector, action)
		defer f.Close()
		return a.Send(ctx, []sink.Record{record("t")})
	}
	login := func(ctx context.Context, b auth.Backend) error {
		defer b.(io.Closer).Close()
		c := &broker.Client{Username: "u", HasUsername: true}
		_, err := b.Check(ctx, &auth.Request{Client: c, Password: []byte("p")})
		return err
	}
	for name, c := range map[string]struct {
		protocol
		try func(ctx context.Context, t *testing.T, silent, live string) error
	}{
		"nats": {natsProtocol, func(ctx context.Context, t *testing.T, silent, live string) error {
			return send(ctx, t, "type = 'nats'\nurl = 'nats://"+silent+", "+live+",'",
				"subject = 's'")
		}},
		"kafka": {kafkaProtocol, func(
			ctx context.Context, t *testing.T, silent, live string,
		) error {
			servers := "'" + live + "'"
			for range 3 { // the library alone would wait for each of them, again and again
				servers = "'" + silent + "', " + servers
			}
			return send(ctx, t, "type = 'kafka'\nservers = ["+servers+"]", "topic = 't'")
		}},
		"ldap": {ldapProtocol, func(ctx context.Context, _ *testing.T, silent, live string) error {
			b, err := ldap.New(ldap.Options{
				URLs: []string{"ldap://" + silent, "ldap://" + live}, DN: "cn=%u",
			})
			if err != nil {
				return err
			}
			return login(ctx, b)
		}},
		"postgres": {postgresProtocol, func(
			ctx context.Context, _ *testing.T, silent, live string,
		) error {
			b, err := authsql.New(authsql.Options{
				URL:   "postgres://u@" + silent + "," + live + "/d?sslmode=disable",
				Query: "SELECT %u", Gate: auth.NewGate(),
			})
			if err != nil {
				return err
			}
			return login(ctx, b)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			m := new(mock)
			live := m.start(t, c.script)
			defer m.stop()
			if err := c.try(ctx, t, testenv.Listen(t).Addr().String(), live); err != nil {
				t.Error(err)
			}
		})
	}
}
