package cluster

import (
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/replica"
)

func TestARemovedNodeStaysDrained(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := broker.Make()
		if err := b.Start(broker.Options{}); err != nil {
			t.Fatal(err)
		}
		p := New(slog.New(slog.DiscardHandler), b, Handlers{})
		p.identity, p.members.self = &identity{NodeID: 1}, 1
		for _, step := range []struct {
			members []replica.Member
			drained bool
		}{
			{nil, false},
			{[]replica.Member{{ID: 2}}, true}, // as after a restart
			{[]replica.Member{{ID: 1}, {ID: 2}}, false},
			{[]replica.Member{{ID: 1, Leaving: true}, {ID: 2}}, true},
			{[]replica.Member{{ID: 2}}, true},
		} {
			p.follow(step.members)
			if synctest.Wait(); b.Draining() != step.drained {
				t.Errorf("%+v: draining is %v", step.members, b.Draining())
			}
		}
		p.cancel()
		if err := b.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
