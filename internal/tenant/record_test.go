package tenant

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/testkit/golden"
)

func rewrite[T any](data []byte) ([]byte, error) {
	var v T
	if err := format.Tenant.Unmarshal(data, &v); err != nil {
		return nil, err
	}
	return format.Tenant.Marshal(v)
}

func TestStoredTenantsStayReadable(t *testing.T) {
	golden.Document(t, "tenant", format.Tenant, rewrite[record])
	golden.Document(t, "user", format.Tenant, rewrite[userRecord])
	golden.Document(t, "rooms", format.Tenant, rewrite[roomCreations])
}

func TestARoomEndsAfterAWeekWithoutUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, m := broker.Make(), fanout.New(nil, nil)
		ts := New(Options{
			Log: slog.New(slog.DiscardHandler), Broker: b, Nodes: m,
			Values: sharded.New(b, m),
			Disown: func(string) error { return nil },
		})
		ts.config.Store(new(config.Config))
		if err := errors.Join(b.Start(broker.Options{}), ts.Start()); err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := errors.Join(ts.Close(t.Context()), b.Shutdown(t.Context())); err != nil {
				t.Error(err)
			}
		}()
		longAgo := &room{LastUsed: time.Now().Add(-roomIdleLifetime + time.Hour)}
		for name, r := range map[string]*room{"idle": longAgo, "used": longAgo, "tenant": nil} {
			if _, err := ts.createRecord(t.Context(), name, record{Room: r}); err != nil {
				t.Fatal(err)
			}
		}
		used, release, err := ts.Hold(t.Context(), "used")
		if err != nil {
			t.Fatal(err)
		}
		c := &broker.Client{Tenant: used}
		ts.onConnected(c)
		release()
		<-time.After(4 * time.Hour)
		for name, want := range map[string]error{"idle": ErrUnknown, "used": nil, "tenant": nil} {
			if _, err := ts.readRecord(t.Context(), name); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", name, err, want)
			}
		}
		ts.onDisconnected(c)
		if len(ts.loadedTenants()) > 0 {
			t.Error("an idle tenant stays in memory")
		}
	})
}
