package flow

import (
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
)

// When a flow gets or loses its mode, its messages change from the actions' mailboxes to that of
// the stage, or back. In a cluster these mailboxes are on different nodes, which get the change at
// different times. So a mailbox gives up its filters in these steps:
//
//  1. It says that it is about to. Of two nodes that want the opposite, at least one then waits.
//  2. It waits until its successors have the filters, and are not about to give them up.
//  3. It waits for the messages that were routed before all nodes knew the successors.
//
// A message that arrives in between takes both ways.

// A handover takes these steps for one mailbox of this node.
type handover struct {
	f          *running
	id         string
	successors []*runner
}

// begin returns when the caller may remove the filters of the flow from the mailbox, which is at
// once if that has none. The caller then calls end, unless there is an error.
func (h handover) begin(ctx context.Context) (end func(), _ error) {
	s := h.f.s
	if !s.clustered || !h.hasInputs() {
		return func() {}, nil
	}
	marker, err := s.o.Broker.Consume(ctx, broker.MailboxOptions{ID: handoverMarker(h.id)})
	if err != nil {
		return nil, err
	}
	end = func() { marker.Close(true) }
	if err := h.awaitSuccessors(ctx); err != nil {
		end()
		return nil, err
	}
	return end, nil
}

// awaitSuccessors takes the second and the third step.
func (h handover) awaitSuccessors(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, peerPatience)
	defer cancel()
	for _, r := range h.successors {
		for !r.keepsInputs(ctx) {
			if !clock.Sleep(ctx, peerCheck) {
				return r.errNotOpen()
			}
		}
	}
	for {
		err := h.f.s.o.Cluster.AwaitArrivals(ctx, h.id)
		if err == nil {
			return nil
		}
		if !clock.Sleep(ctx, peerCheck) {
			return fmt.Errorf("the mode of the flow cannot change yet: %w", err)
		}
	}
}

// handoverMarker returns the id of an empty mailbox that is open while another one is about to give
// up its filters. It is in the same shard, where other nodes can ask about it.
func handoverMarker(id string) string { return store.KeyIn(store.ShardOf(id), id+"#handover-") }

// hasInputs reports whether the mailbox has a filter for more than the flow's own results and
// retries.
func (h handover) hasInputs() bool {
	session, ok := h.f.s.o.Broker.Session(h.id, "")
	if !ok {
		return false
	}
	own := []string{h.f.results, h.f.retryTopic(path.Base(h.id))}
	return slices.ContainsFunc(session.Subscriptions(), func(s store.Subscription) bool {
		return !slices.Contains(own, s.Filter)
	})
}

// keepsInputs reports whether the mailbox of a runner has the filters of the flow, and is not about
// to give them up. The order of the two questions matters.
func (r *runner) keepsInputs(ctx context.Context) bool {
	cluster := r.f.s.o.Cluster
	if isLeaving, err := cluster.Runs(ctx, handoverMarker(r.id)); isLeaving || err != nil {
		return false
	}
	subscribes, _ := cluster.Subscribes(ctx, r.id, r.filters()) // The caller asks again.
	return subscribes
}
