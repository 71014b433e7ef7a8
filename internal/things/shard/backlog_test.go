package shard_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
	"github.com/uniomq/unio/store"
)

// withShards calls play with a Service whose requests are all in the shard 0.
func withShards(t *testing.T, handle shard.Handler, play func(*broker.Broker, *shard.Service)) {
	t.Helper()
	b := broker.Make()
	s := shard.New(slog.New(slog.DiscardHandler), b,
		sharded.New(b, fanout.New(nil, nil)))
	mailboxes := broker.NewService("things", func(topic []byte) (byte, bool) {
		_, name := broker.SplitTenant(topic)
		return 0, string(name) == "request"
	})
	if err := b.Start(broker.Options{Services: []*broker.Service{mailboxes}}); err != nil {
		t.Fatal(err)
	}
	s.Start(mailboxes, handle)
	play(b, s)
	s.Close()
	if err := b.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
}

func request(t *testing.T, b *broker.Broker, tenant string) {
	t.Helper()
	m := &store.Message{Topic: broker.TenantPrefix(tenant) + "request", QoS: 1}
	if err := b.Publish(m); err != nil {
		t.Errorf("a request of %s: %v", tenant, err)
	}
}

func TestAFloodIsRefusedBeforeItFillsTheShard(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		open, throttled := make(chan struct{}), map[string]int{}
		handle := func(tx *shard.Tx, m *store.Message) {
			<-open
			tenant, _ := broker.SplitTenant(m.Topic)
			if tx.Throttled {
				throttled[tenant]++
			}
		}
		withShards(t, handle, func(b *broker.Broker, s *shard.Service) {
			admitted := 0
			for ; admitted < 20_000 && s.Admit(0, "greedy"); admitted++ {
				request(t, b, "greedy")
			}
			if n, _ := s.Refused("greedy"); admitted != 1000 || n != 1 || !s.Admit(0, "quiet") {
				t.Errorf("%d requests were admitted and %d refused", admitted, n)
			}
			for range 2000 { // Other nodes of a cluster do not ask.
				request(t, b, "greedy")
			}
			request(t, b, "quiet")
			close(open)
			synctest.Wait()
			if throttled["greedy"] < 900 || throttled["quiet"] > 0 || !s.Admit(0, "greedy") {
				t.Errorf("throttled: %v", throttled)
			}
		})
	})
}

func TestResponsesThatWaitForTheirCommitCountForTheirTenant(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		open, outcomes := make(chan struct{}), ""
		handle := func(tx *shard.Tx, m *store.Message) {
			<-open
			tx.Tenant, _ = broker.SplitTenant(m.Topic)
			outcomes += fmt.Sprint(tx.Tenant, ":", tx.Throttled, " ")
			tx.Publish("response", make([]byte, 1<<20))
		}
		withShards(t, handle, func(b *broker.Broker, s *shard.Service) {
			s.SetMemoryLimit(32<<20, true)
			request(t, b, "x")
			synctest.Wait() // The next three are one batch.
			for _, tenant := range []string{"a", "a", "b"} {
				request(t, b, tenant)
			}
			close(open)
			synctest.Wait()
			request(t, b, "a")
			synctest.Wait()
			if want := "x:false a:false a:true b:false a:false "; outcomes != want {
				t.Errorf("got %s, want %s", outcomes, want)
			}
		})
	})
}

func TestTheRequestsOfATenantWaitOnlyForEachOther(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		withShards(t, nil, func(_ *broker.Broker, s *shard.Service) {
			s.SetMemoryLimit(32<<20, true)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			for i, tenant := range []string{"a", "a", "a", "a", "b", "", "a"} {
				_, err := s.BeginRequest(iot.Call{Context: ctx, Tenant: tenant})
				if iot.Is(err, iot.Throttling) != (i == 6) {
					t.Errorf("request %d: %v", i, err)
				}
			}
		})
	})
}

func TestRecordsInMemoryAndPagesAreLimitedForEachTenant(t *testing.T) {
	t.Parallel()
	type record struct{ Text string }
	const table = shard.Table[record]("test")
	withShards(t, nil, func(_ *broker.Broker, s *shard.Service) {
		s.SetMemoryLimit(32<<20, false)
		change := shard.NewChange(s, "put", func(tx *shard.Tx, r *record) error {
			table.Put(tx, r)
			return nil
		})
		large := &record{strings.Repeat("x", 100_000)}
		a := iot.Call{Context: t.Context(), Tenant: "a"}
		b := iot.Call{Context: t.Context(), Tenant: "b"}
		for i := range 11 {
			err := change.Do(a, fmt.Sprint(i), large)
			if iot.Is(err, iot.LimitExceeded) != (i == 10) {
				t.Errorf("record %d: %v", i, err)
			}
		}
		err := errors.Join(change.Do(b, "0", large), change.Do(a, "0", large),
			change.Do(a, "0", nil), change.Do(a, "10", large))
		if err != nil {
			t.Error(err)
		}
		keys := shard.Items(func(key string, _ *record) any { return key })
		page, next, err := table.List(s, a, "", iot.Page{}, keys)
		rest, _, failed := table.List(s, a, "", iot.Page{NextToken: next}, keys)
		if len(page) != 8 || len(rest) != 2 || errors.Join(err, failed) != nil {
			t.Errorf("the pages are %v and %v: %v, %v", page, rest, err, failed)
		}
	})
}
