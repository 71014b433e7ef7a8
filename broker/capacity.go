package broker

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/uniomq/unio/broker/internal/systopic"
	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// capacity decides whether the broker can accept a message: the store or the memory may be full, or
// a mailbox that would rather refuse a message than lose it.
type capacity struct {
	*environment
	router *messageRouter

	// fullMailboxes counts those that refuse messages now, also at other brokers.
	fullMailboxes atomic.Int64
	fullElsewhere atomic.Pointer[[]MailboxOptions]
	// deferred is how many bytes of messages wait for a stalled store.
	deferred atomic.Int64
}

// refuses reports whether the broker has no room for bt.message: because the message would have to
// be stored, or because a mailbox that refuses messages is full.
func (cp *capacity) refuses(bt *batch) bool { return cp.refusal(bt) != nil }

var errBrokerFull = fmt.Errorf("%w: %w", resources.ErrBrokerFull, errNoCapacity)

// refusal returns why the broker has no room for bt.message, or nil.
func (cp *capacity) refusal(bt *batch) error {
	if !cp.hasCapacity() && cp.mustStore(bt) {
		return errBrokerFull
	}
	if cp.fullMailboxes.Load() > 0 && cp.overflows(bt) {
		return errNoCapacity
	}
	return nil
}

// mustStore reports whether publishing bt.message would need room in the store. The check is as
// expensive as publishing, so the caller only asks when no room is left.
func (cp *capacity) mustStore(bt *batch) bool {
	m := &bt.message
	if m.retain && len(m.payload) > 0 && !systopic.IsSys(m.topic) {
		return true
	}
	id, _ := bt.o.request(m.topic)
	// A request to a Service is stored in the mailbox with this id, without a subscription.
	return id != "" || cp.router.hasStoredMatch(bt, func(*subscriber) bool { return true })
}

// overflows reports whether bt.message would go to a full mailbox that refuses messages. The check
// is as expensive as publishing, so the caller only asks while there are full mailboxes.
func (cp *capacity) overflows(bt *batch) bool {
	id, _ := bt.o.request(bt.message.topic)
	// A request to a Service goes to the mailbox with this id, without a subscription.
	isRefusedRequest := id != "" && bt.message.qos > 0 && cp.router.findSession(id).isRefusing()
	if cp.overflowsElsewhere(bt) || isRefusedRequest {
		return true
	}
	cp.router.MatchFilters(bt.message.topic, &bt.matches)
	refuses := func(s match) bool {
		m := s.Key.mailbox.Load()
		if m == nil || !m.full.Load() || bt.message.qos == 0 ||
			mqtt.SubscribeOptions(s.Options).QoS() == 0 || !m.refuses(bt) {
			return false
		}
		if m.isFull(bt.o) {
			return true
		}
		// The mailbox has room again, so its mark is out of date.
		if m.full.CompareAndSwap(true, false) {
			cp.fullMailboxes.Add(-1)
		}
		return false
	}
	return slices.ContainsFunc(bt.matches.Subs, refuses) ||
		slices.ContainsFunc(bt.matches.Groups, func(g *topic.Group[*subscriber]) bool {
			_, ok := g.Pick(func(s match) bool { return !refuses(s) })
			return !ok
		})
}

// overflowsElsewhere reports whether bt.message would go to a full mailbox of another broker that
// refuses messages. A message or a subscription at QoS 0 never causes a refusal.
func (cp *capacity) overflowsElsewhere(bt *batch) bool {
	all := cp.fullElsewhere.Load()
	if all == nil || bt.message.qos == 0 {
		return false
	}
	matches := func(s store.Subscription) bool {
		return mqtt.SubscribeOptions(s.Options).QoS() > 0 && topic.Match(s.Filter, bt.message.topic)
	}
	return slices.ContainsFunc(*all, func(o MailboxOptions) bool {
		return slices.ContainsFunc(o.Filters, matches) && (&mailbox{o: o}).refuses(bt)
	})
}

// maxDeferred is how many bytes of messages that cannot be refused may wait for a stalled store.
const maxDeferred = 4 << 20

// mayDefer reports whether a will, or a message of the program, may wait until the store writes
// again. Otherwise only those who are connected get it.
// While the store is stalled, each message that needs it adds to deferred, which starts at 0 again
// afterwards.
func (cp *capacity) mayDefer(bt *batch) bool {
	if cp.stalled() == nil {
		if cp.deferred.Load() != 0 {
			cp.deferred.Store(0)
		}
		return true
	}
	size := int64(len(bt.message.topic)+len(bt.message.payload)) + deferredCost
	// Unlike mustStore, this includes an empty payload: to clear a topic is a write, too.
	clears := bt.message.retain && !systopic.IsSys(bt.message.topic)
	return (clears || cp.mustStore(bt)) && cp.deferred.Add(size) <= maxDeferred
}

// deferredCost is about how many bytes a transaction needs, without its message.
const deferredCost = 1 << 10

// setFullElsewhere replaces the list of full mailboxes at other brokers, and keeps fullMailboxes in
// step with it.
func (cp *capacity) setFullElsewhere(all []MailboxOptions) {
	n := len(all)
	if before := cp.fullElsewhere.Swap(&all); before != nil {
		n -= len(*before)
	}
	cp.fullMailboxes.Add(int64(n))
}

// isRefusing reports whether a session, which may be nil, is a full mailbox that refuses messages.
func (s *subscriber) isRefusing() bool {
	if s == nil {
		return false
	}
	box := s.mailbox.Load()
	return box != nil && box.full.Load()
}
