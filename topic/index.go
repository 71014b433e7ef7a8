package topic

import "hash/maphash"

// An Index stores the subscriptions of all clients. It finds the subscriptions for a
// topic name. Use NewIndex to create one. It holds no lock while it calls a callback.
type Index[K comparable] struct{ core indexCore[K] }

// indexCore hides shardedIndex from the compiler. Go compiles the methods of a generic type again
// in each package that can reach the type through fields, but it does not look behind an interface.
// So only the package that calls NewIndex compiles the implementation (ADR 109).
type indexCore[K comparable] interface {
	Subscribe(filter string, s Subscription[K]) (added bool)
	Unsubscribe(filter string, key K) (removed bool)
	Get(filter string, key K) (s Subscription[K], ok bool)
	Group(shared string) (g *Group[K])
	Subscribers(filter string) (all []Subscription[K])
	Match(name []byte, m *Matches[K])
	Len() int
	Walk(fn func(filter string, s Subscription[K]) bool)
	Filters(fn func(filter string, subscriptions int) bool)
}

// NewIndex returns an empty index.
func NewIndex[K comparable]() *Index[K] {
	return &Index[K]{core: &shardedIndex[K]{seed: maphash.MakeSeed(), wildMu: newStripes()}}
}

// Subscribe adds a subscription and reports whether it is new. It replaces a subscription
// with the same key on the same filter [MQTT-3.8.4-3]. A filter of the form
// "$share/group/rest" makes the key a member of that group. This does not change the key's
// own subscription to rest. The index keeps the filter without a copy.
func (ix *Index[K]) Subscribe(filter string, s Subscription[K]) (added bool) {
	return ix.core.Subscribe(filter, s)
}

// Unsubscribe removes a subscription and reports whether it existed.
func (ix *Index[K]) Unsubscribe(filter string, key K) (removed bool) {
	return ix.core.Unsubscribe(filter, key)
}

// Get returns the subscription of a key to a filter, if there is one.
func (ix *Index[K]) Get(filter string, key K) (s Subscription[K], ok bool) {
	return ix.core.Get(filter, key)
}

// Group returns the group of a shared subscription, or nil if it has no member.
func (ix *Index[K]) Group(shared string) (g *Group[K]) {
	return ix.core.Group(shared)
}

// Subscribers returns the subscriptions to a filter, exactly as the clients have subscribed to it.
// The members of a group begin with the one that is next.
func (ix *Index[K]) Subscribers(filter string) (all []Subscription[K]) {
	return ix.core.Subscribers(filter)
}

// Match appends the subscriptions and the groups of all filters that match name to
// m, in no particular order. It allocates only if m must grow. It does not keep name.
func (ix *Index[K]) Match(name []byte, m *Matches[K]) {
	ix.core.Match(name, m)
}

// Len returns the number of subscriptions. Each member of a group counts as one.
func (ix *Index[K]) Len() int {
	return ix.core.Len()
}

// Walk calls fn for each subscription, with the filter as the client subscribed to it, until
// fn returns false. The order is undefined. fn may take long, and may use the index. If a
// subscription is added or removed during the walk, fn may or may not see it. If it is removed and
// added again, fn may see it twice.
func (ix *Index[K]) Walk(fn func(filter string, s Subscription[K]) bool) {
	ix.core.Walk(fn)
}

// Filters calls fn for each filter that has subscriptions, with their number, until fn returns
// false. Each group of a shared subscription has a filter of its own, "$share/group/rest".
// Everything else is as for Walk.
func (ix *Index[K]) Filters(fn func(filter string, subscriptions int) bool) {
	ix.core.Filters(fn)
}
