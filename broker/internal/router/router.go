// Package router has the subscriptions of all sessions. It finds those that a message matches, and
// offers the message to their receivers: to each ordinary subscription, and to one member of each
// shared subscription.
//
// The router does not know what becomes of a message. A [Receiver] may write it to a connection,
// stage it in a transaction, or leave it to another node. The router starts no goroutine, and holds
// no lock while it calls a Receiver. Any goroutine may use it with [Matches] of its own.
package router

import (
	"sync/atomic"

	"github.com/uniomq/unio/broker/internal/filterset"
	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A Router routes messages to sessions of the type S. W is the work of its caller, such as a
// transaction and buffers, which the router passes on to the receivers.
type Router[S Session[S, W], W Work[S]] struct {
	index   *topic.Index[S]
	mounts  *mount.Table
	matched topic.Marks  // These are the filters that messages have matched. They need no lock.
	shared  atomic.Int64 // This is the number of shared subscriptions.
}

// New returns a Router without subscriptions. mounts has the mount points of all listeners.
func New[S Session[S, W], W Work[S]](mounts *mount.Table) *Router[S, W] {
	return &Router[S, W]{index: topic.NewIndex[S](), mounts: mounts}
}

// Subscribe adds a subscription, and reports whether it is new. It replaces a subscription of the
// session to the same filter [MQTT-3.8.4-3]. The filter has the session's mount point.
func (r *Router[S, W]) Subscribe(session S, s store.Subscription) (isNew bool) {
	entry := topic.Subscription[S]{Key: session, ID: s.ID, Options: s.Options}
	if !r.index.Subscribe(s.Filter, entry) {
		return false
	}
	session.Filters().Add(s.Filter)
	if filterset.IsShared(s.Filter) {
		r.shared.Add(1)
	}
	return true
}

// Unsubscribe removes a subscription, and reports whether there was one [MQTT-3.10.4-2, -3]. The
// caller removes the filter from those of the session, which it may do for all of them at once.
func (r *Router[S, W]) Unsubscribe(session S, filter string) (existed bool) {
	if !r.index.Unsubscribe(filter, session) {
		return false
	}
	if filterset.IsShared(filter) {
		r.shared.Add(-1)
	}
	return true
}

// Find returns the subscription of a session to a filter.
func (r *Router[S, W]) Find(session S, filter string) (s topic.Subscription[S], ok bool) {
	return r.index.Get(filter, session)
}

// Group returns the members of a shared subscription, or nil if it has none.
func (r *Router[S, W]) Group(filter string) *topic.Group[S] { return r.index.Group(filter) }

// Index returns all subscriptions, for reading only.
func (r *Router[S, W]) Index() *topic.Index[S] { return r.index }

// CountShared returns the number of shared subscriptions. Each member of a group counts as one.
func (r *Router[S, W]) CountShared() int64 { return r.shared.Load() }

// HasMatched reports whether a message may have matched a filter since the Router was made.
func (r *Router[S, W]) HasMatched(filter string) bool { return r.matched.Has(filter) }

// MatchingFilters returns the filters of all subscriptions that match a topic name, each once.
func (r *Router[S, W]) MatchingFilters(name string) []string {
	var m topic.Matches[S]
	r.index.Match([]byte(name), &m)
	var all []string
	// The matches have no filters, but say how many there are. Mostly the first subscribers have
	// all of them.
	seen := make(map[string]bool)
	for i := 0; i < len(m.Subs) && len(all) < m.Filters; i++ {
		for _, filter := range m.Subs[i].Key.Filters().All() {
			if !filterset.IsShared(filter) && !seen[filter] && topic.Match(filter, name) {
				seen[filter] = true
				all = append(all, filter)
			}
		}
	}
	for _, g := range m.Groups {
		all = append(all, g.Shared())
	}
	return all
}
