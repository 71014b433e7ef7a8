package cluster

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/mux"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/mqtt"
)

// loopedTrunks are trunks that serve what they dial themselves.
type loopedTrunks struct {
	*trunks
	dials    atomic.Int64
	accepted chan *mux.Stream
}

func newLoopedTrunks(t *testing.T) *loopedTrunks {
	l := &loopedTrunks{accepted: make(chan *mux.Stream, 2)}
	l.trunks = &trunks{
		log: slog.New(slog.DiscardHandler), stop: t.Context(), members: listOf(2),
		ownRun:  func() uint64 { return 10 },
		nodeOf:  func(run uint64) uint64 { return run / 10 },
		relayOf: func(uint64) uint64 { return 0 },
		accept:  func(_ *broker.Forwarded, st *mux.Stream) { l.accepted <- st },
		requests: func(context.Context, uint64, request) (net.Conn, error) {
			l.dials.Add(1)
			here, there := net.Pipe()
			go l.serve(there)
			return here, nil
		},
	}
	return l
}

func TestClientsShareATrunkAndTheOwnerLearnsWhyItEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newLoopedTrunks(t)
		for range 2 {
			if _, err := l.forward(t.Context(), 20, &broker.Forwarded{Node: 10}); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if l.dials.Load() != 1 || len(l.accepted) != 2 {
			t.Fatalf("%d trunks carry %d clients, want 1 and 2", l.dials.Load(), len(l.accepted))
		}
		l.stopAll(t.Context())
		_, err := (<-l.accepted).Read(make([]byte, 1))
		if !errors.Is(err, mqtt.ServerShuttingDown) {
			t.Errorf("the owner reads %v", err)
		}
	})
}

func TestABrokenTrunkPointsToACrash(t *testing.T) {
	t.Parallel()
	ts := &trunks{members: listOf(2)}
	if got := ts.explainEnd(2, mux.ErrBroken); !errors.Is(got, reason.ProxyLostError{Node: "b"}) {
		t.Errorf("got %v", got)
	}
}
