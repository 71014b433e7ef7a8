package cluster

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/files"
)

func TestARemovedNodeStaysDrained(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := broker.Make()
		if err := b.Start(broker.Options{}); err != nil {
			t.Fatal(err)
		}
		p := New(slog.New(slog.DiscardHandler), b, Handlers{})
		p.id = &identity{Machine: 1}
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
		p.end()
		if err := b.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestASlowClusterIsNotSaidToHaveNoQuorum(t *testing.T) {
	t.Parallel()
	longest := DefaultTimeouts.Agree
	for _, c := range []struct {
		waited    time.Duration
		hasQuorum bool
		want      error
	}{
		{time.Second, false, nil},
		{quorumPatience, false, files.ErrTooFew},
		{quorumPatience, true, nil},
		{longest, true, files.ErrUncertain},
		{longest, false, files.ErrTooFew},
	} {
		if got := whyUnsettled(c.waited, longest, c.hasQuorum); !errors.Is(got, c.want) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
