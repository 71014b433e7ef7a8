package presence

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
)

func TestASlowReaderGetsASnapshot(t *testing.T) {
	t.Parallel()
	r, slow := &New(nil).roster, new(follower)
	r.takeChanges(slow)
	for i := range 2*maxPending + 1 {
		r.apply(change{"a", i%2 == 0})
	}
	if got := fmt.Sprint(r.takeChanges(slow)); got != "[{a true}] true" {
		t.Errorf("got %.100s", got)
	}
}

func TestAClientIsPresentWhileAnyNodeHasIt(t *testing.T) {
	t.Parallel()
	b := broker.Make()
	if err := b.Start(broker.Options{}); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = b.Shutdown(t.Context()) }()
	s := &New(b).states
	nodes := []rosterCopy{{s, map[string]bool{}, nil, false}, {s, map[string]bool{}, nil, false}}
	for i := range nodes {
		nodes[i].apply(update{Changes: []change{{"a", true}}})
	}
	for i, want := range []string{"1", "0"} {
		nodes[i].apply(update{BeginsSnapshot: true, EndsSnapshot: true})
		m := b.Retained().Get("$SYS/broker/connection/client/a/state")
		if string(m.Payload) != want {
			t.Errorf("without node %d: %s", i, m.Payload)
		}
	}
}

func TestAClientStaysPresentWhileItsSessionMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, c := New(nil), &broker.Client{ID: "a"}
		p.onConnectionChange(c, true, nil)
		p.onConnectionChange(c, false, broker.ErrHandedOver)
		for _, want := range []int{1, 0} {
			if all, _ := p.roster.takeChanges(new(follower)); len(all) != want {
				t.Errorf("got %v, want %d clients", all, want)
			}
			time.Sleep(handoverGrace + time.Second)
		}
	})
}

func TestAFloodOfConnectionsCostsOnlyItsTenantEvents(t *testing.T) {
	t.Parallel()
	p := New(nil) // It has not started, so all events wait.
	p.events.queuedTenantBytes.SetSize(maxTenantBytes)
	connect := func(tenant string, times int) {
		c := &broker.Client{ID: "a", Tenant: &broker.Tenant{Name: tenant}}
		for range times {
			p.onConnectionChange(c, true, nil)
		}
	}
	connect("greedy", 2*maxEvents)
	lost := p.events.lost.Load()
	connect("quiet", 1000)
	if lost == 0 || p.events.lost.Load() != lost {
		t.Errorf("greedy has lost %d events, and both %d", lost, p.events.lost.Load())
	}
}
