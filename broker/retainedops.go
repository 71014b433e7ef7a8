package broker

import (
	"context"
	"iter"
	"slices"
	"sync"

	"github.com/uniomq/unio/broker/internal/lookup"
	"github.com/uniomq/unio/broker/internal/systopic"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// Retained are the retained messages for operators, who look at them, delete them, and restore
// them. Topics, filters and prefixes are those inside the broker, with the mount point. The
// Authorizer is not asked.
//
// No method takes a snapshot: messages that come or go meanwhile may be there or not. Messages must
// not be changed, but may be kept.
//
// In a cluster the methods may have to ask other brokers. If one does not answer, they find less:
// see Reporting. There, Delete and Restore take one transaction per message.
type Retained struct {
	b     *Broker
	local bool
	err   *error
}

// ErrRetainedUnavailable says that a broker with some of the retained messages does not answer.
var ErrRetainedUnavailable = lookup.ErrUnavailable

// Retained returns the retained messages of the broker.
func (b *Broker) Retained() Retained { return Retained{b: b} }

// Reporting makes Get, Match and Branches set *err if their result is incomplete.
func (r Retained) Reporting(err *error) Retained {
	r.err = err
	return r
}

// Local makes Get, Delete and Restore ask no other broker. It is for a Cluster.
func (r Retained) Local() Retained {
	r.local = true
	return r
}

// patiently repeats a lookup that fails, for up to homeTime (five seconds), because a shard may be
// getting its next owner.
func (r Retained) patiently(try func(context.Context) (lookup.Page, error)) (lookup.Page, error) {
	ctx, cancel := context.WithTimeout(r.b.ctx, homeTime)
	defer cancel()
	for {
		if p, err := try(ctx); err == nil || !clock.Sleep(ctx, lookupRetry) {
			return p, err
		}
	}
}

// find returns a page, without the messages that have expired.
func (r Retained) find(q lookup.Request) lookup.Page {
	p, err := r.patiently(func(ctx context.Context) (lookup.Page, error) {
		return r.b.retained.find(ctx, q)
	})
	if err != nil && r.err != nil {
		*r.err = err
	}
	_, now := r.b.calendar.Now()
	for i, e := range p.Entries {
		if e.Message != nil && r.b.calendar.HasExpired(e.Message, now) {
			p.Entries[i].Message = nil
		}
	}
	return p
}

// Get returns the retained message of a topic, or nil if the topic has none.
func (r Retained) Get(name string) *store.Message {
	if !r.local && r.b.mode.inCluster() && topic.ValidName(name) == nil {
		for m := range r.Match(name, "") {
			return m
		}
		return nil
	}
	_, now := r.b.calendar.Now()
	if there, ok := r.b.retained.Get(name); ok && !r.b.calendar.HasExpired(there.Message, now) {
		return there.Message
	}
	return nil
}

// Source returns the session of the client that has published a message. ok is false if the session
// has ended, and if no client has published the message.
func (r Retained) Source(m *store.Message) (s Session, ok bool) {
	if m.ClientID == "" {
		return s, false
	}
	sub := r.b.sessions.Find(r.b.sessionOf(m))
	return Session{r.b, sub}, sub != nil
}

// Match returns the retained messages whose topics a filter matches, in the order of their levels:
// all topics below "a" come before "a-b". Like a client, "#" does not get what is below $SYS. If
// after is not empty, Match begins behind this topic, which need not exist. So a list can be read
// in pages.
//
// The loop may take its time, because no lock is held. Match looks at a million topics in a few
// tenths of a second.
func (r Retained) Match(filter, after string) iter.Seq[*store.Message] {
	return func(yield func(*store.Message) bool) {
		p := lookup.Page{More: true}
		if after != "" {
			p.Next = after + "/" // no name is between them
		}
		for p.More {
			p = r.find(lookup.Request{Op: lookup.Match, Name: filter, From: p.Next})
			for _, e := range p.Entries {
				if e.Message != nil && !yield(e.Message) {
					return
				}
			}
		}
	}
}

// A Branch is the next level of topics below a prefix, see [Retained.Branches].
type Branch struct {
	Topic   string         // the prefix and the level
	Message *store.Message // the retained message of Topic; nil: there is none
	// Below is how many topics with a retained message there are below Topic, those included whose
	// message has expired and is not removed yet.
	Below int
}

// Branches returns the next levels below a prefix, in order, at most limit. So an operator can open
// the tree of topics level by level, however many there are. The prefix is empty for the first
// levels, and the Topic of a Branch and a slash for the levels below it.
//
// If after is not empty, it is the Topic of a Branch and a slash, and Branches begins behind that
// one.
func (r Retained) Branches(prefix, after string, limit int) []Branch {
	var all []Branch
	for len(all) < limit {
		n := min(branchChunk, limit-len(all))
		p := r.find(lookup.Request{Op: lookup.Branches, Name: prefix, From: after, Limit: n})
		for _, e := range p.Entries[:min(n, len(p.Entries))] { // later ones may be incomplete
			after = e.Topic + "/"
			if e.Message != nil || e.Below > 0 {
				all = append(all, Branch{e.Topic, e.Message, e.Below})
			}
		}
		if len(p.Entries) < n {
			break
		}
	}
	return all
}

// branchChunk is how many levels Branches looks for at once, while nobody can retain a message.
const branchChunk = 64

// Delete deletes retained messages that other methods have returned, in one transaction. A message
// that was replaced meanwhile stays. Subscribers are not told. Delete waits for the store, and
// returns how many messages it has deleted. A few hundred messages at a time are best. If the store
// fails, the messages are gone until the next start.
func (r Retained) Delete(messages []*store.Message) (n int, err error) {
	if !r.local && r.b.InCluster() {
		return r.atOwners(lookup.Delete, messages, r.Local().Delete)
	}
	return r.change(func(bt *batch) (n int) {
		for _, m := range messages {
			if r.b.retained.remove(bt, m) {
				n++
			}
		}
		return n
	})
}

// Restore makes messages retained again, in one transaction, for example those that Delete has
// deleted. It leaves out topics that have a retained message now, messages that have expired, and
// what cannot be retained: without a payload, or with a topic that is not valid. Subscribers are
// not told. Restore waits for the store, and returns how many messages are retained again. If there
// is no room for them, the error wraps mqtt.QuotaExceeded.
func (r Retained) Restore(messages []*store.Message) (n int, err error) {
	if r.b.isFull() || r.b.memory.IsExhausted() {
		return 0, errNoCapacity
	}
	if !r.local && r.b.InCluster() {
		return r.atOwners(lookup.Restore, messages, r.Local().Restore)
	}
	return r.change(func(bt *batch) (n int) {
		for _, m := range messages {
			valid := len(m.Payload) > 0 && topic.ValidName(m.Topic) == nil
			if valid && !r.b.calendar.HasExpired(m, bt.date) && r.b.retained.addIfAbsent(bt, m) {
				n++
			}
		}
		return n
	})
}

// change runs fn, which stages changes of retained messages, and waits until they are stored.
func (r Retained) change(fn func(bt *batch) int) (n int, err error) {
	bt := r.b.newBatch()
	done := make(chan error, 1)
	func() {
		defer bt.finish(nil)
		n = fn(bt)
		if bt.commit == nil {
			done <- nil // Nothing has changed, or only $SYS, which is not stored.
			return
		}
		bt.commit.then = func(err error) { done <- err }
	}()
	return n, <-done
}

// changesAtOnce is how many requests of atOwners are on their way.
const changesAtOnce = 16

// atOwners has the owner of each topic make a change, in a transaction of its own. here gets the
// messages below $SYS.
func (r Retained) atOwners(
	op lookup.Op, messages []*store.Message, here func([]*store.Message) (int, error),
) (n int, err error) {
	change := func(m *store.Message) (int, error) {
		if systopic.IsSys([]byte(m.Topic)) {
			return here([]*store.Message{m})
		}
		q := lookup.Request{Op: op, Message: m}
		q.Shards.Add(store.ShardOf(m.Topic))
		p, err := r.patiently(func(ctx context.Context) (lookup.Page, error) {
			return r.b.retained.owners.Ask(ctx, q, lookup.Page{})
		})
		return len(p.Entries), err
	}
	for some := range slices.Chunk(messages, changesAtOnce) {
		var mu sync.Mutex
		var all sync.WaitGroup
		for _, m := range some {
			all.Go(func() {
				changed, failed := change(m)
				mu.Lock()
				defer mu.Unlock()
				n += changed
				if err == nil {
					err = failed
				}
			})
		}
		all.Wait()
		if err != nil {
			break
		}
	}
	return n, err
}
