package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/store"
)

// A message goes to the shards whose filters its first node knows at that moment. So a mailbox that
// leaves its filters to another one must keep them until all nodes know the successor, and until it
// has what they have routed before. Subscribes and AwaitArrivals establish these two things.

// Each shard has an outbox in the store. It keeps messages that the shard's sessions have caused,
// such as those at QoS 2, until the router of its owner has delivered them to the other shards.

// subscriber names a stored session, and filters that it should have.
type subscriber struct {
	ID      string   `json:"id"`
	Filters []string `json:"filters"`
}

// routingTime is how long an event loop may take to pass on what it has routed.
const routingTime = 250 * time.Millisecond

// Subscribes reports whether the stored session of a client id has some filters, and whether all
// nodes know that.
func (p *Part) Subscribes(ctx context.Context, id string, filters []string) (bool, error) {
	s := &subscriber{ID: id, Filters: filters}
	owner := p.ownerOf(id)
	if owner == p.identity.NodeID {
		return p.subscribesHere(ctx, s), nil
	}
	var subscribes bool
	err := p.requests.query(ctx, owner, request{Subscriber: s}, &subscribes)
	return subscribes, err
}

// subscribesHere reports whether the session of a subscriber is on this node with all its filters.
// It returns true only once all nodes know them, and false if ctx ends before.
func (p *Part) subscribesHere(ctx context.Context, s *subscriber) bool {
	if !hasFilters(p.broker, s.ID, s.Filters) {
		return false
	}
	// The router calls back once all nodes have the filters that this one has now.
	known := make(chan struct{})
	p.router.Announced(func() { close(known) })
	select {
	case <-known:
		return true
	case <-ctx.Done():
		return false
	}
}

// serveSubscriber answers Subscribes of another node.
func (p *Part) serveSubscriber(s *subscriber, conn net.Conn) {
	ctx, cancel := context.WithTimeout(p.stop, p.Timeouts.Agree)
	defer cancel()
	_ = json.NewEncoder(conn).Encode(p.subscribesHere(ctx, s)) // The other node notices an error.
}

// AwaitArrivals waits until the stored session of a client id has all messages that any node has
// routed to it before the call. Such a message may wait in the outbox of any shard, so each node
// flushes the outboxes of its shards. It fails unless that covers all shards, as when one has no
// owner.
func (p *Part) AwaitArrivals(ctx context.Context, id string) error {
	shard := store.ShardOf(id)
	isSelf := func(node uint64) bool { return node == p.identity.NodeID }
	others := slices.DeleteFunc(p.members.idsWhere(p.mesh.Linked), isSelf)
	type answer struct {
		outboxes store.ShardSet
		err      error
	}
	answers := make(chan answer, len(others))
	for _, other := range others {
		go func() {
			var a answer
			a.err = p.requests.query(ctx, other, request{Arrivals: &shard}, &a.outboxes)
			answers <- a
		}()
	}
	// This node does its own share meanwhile. emptied collects the shards whose outboxes are
	// flushed.
	emptied, err := p.sendRouted(ctx, shard)
	for range others {
		a := <-answers
		err = errors.Join(err, a.err)
		for outbox := range a.outboxes.All {
			emptied.Add(outbox)
		}
	}
	if err == nil && emptied != store.AllShards {
		err = errors.New("a shard has no owner")
	}
	if err != nil {
		return fmt.Errorf("messages may still be on their way: %w", err)
	}
	return nil
}

// sendRouted waits until the shard to has received all that this node has routed to it so far. It
// returns the shards of this node, whose outboxes then have nothing more for it. It fails if this
// node gains or loses a shard meanwhile.
func (p *Part) sendRouted(ctx context.Context, to byte) (outboxes store.ShardSet, _ error) {
	// Messages that event loops are routing right now must reach the store or the router first.
	if !clock.Sleep(ctx, routingTime) {
		return outboxes, ctx.Err()
	}
	// The version changes whenever this node gains or loses a shard.
	owned, version := p.broker.Shards()
	// An outbox hands out a message when it is committed, and commits keep their order. So after an
	// empty change of each outbox, the router has all messages that were routed before. Unsend
	// removes the message with a number from an outbox.
	err := state.Commit(p.broker.Store(), func(tx *store.Tx) error {
		for shard := range owned.All {
			tx.Unsend(shard, 0) // No message has this number.
		}
		return nil
	})
	if err != nil {
		return outboxes, err
	}
	if err := p.router.AwaitArrivals(ctx, to); err != nil {
		return outboxes, err
	}
	if _, now := p.broker.Shards(); now != version {
		return outboxes, errors.New("shards are moving")
	}
	return owned, nil
}

// serveArrivals does this node's share of AwaitArrivals for another node.
func (p *Part) serveArrivals(to byte, conn net.Conn) {
	ctx, cancel := context.WithTimeout(p.stop, p.Timeouts.Agree)
	defer cancel()
	// After a failure nothing is sent, which is an error for the other node.
	if outboxes, err := p.sendRouted(ctx, to); err == nil {
		_ = json.NewEncoder(conn).Encode(outboxes)
	}
}

// hasFilters reports whether this node has a session with an id and some filters.
func hasFilters(b *broker.Broker, id string, filters []string) bool {
	session, exists := b.Session(id, "")
	if !exists {
		return false
	}
	has := make(map[string]bool)
	for _, s := range session.Subscriptions() {
		has[s.Filter] = true
	}
	return !slices.ContainsFunc(filters, func(filter string) bool { return !has[filter] })
}
