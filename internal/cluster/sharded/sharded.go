// Package sharded reads and writes values of the store from any node of a cluster. A value is in
// the shard of its key, and each request goes to the owner of that shard. So unlike a shared
// document, a table may be large, and needs no memory. Without a cluster the requests go to the
// local store.
//
// All methods may wait. While a shard has no owner they retry for fanout.Timeout, and then return
// an error that wraps ErrUnavailable. A write may have taken effect nevertheless.
package sharded

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// ErrUnavailable means that the store or the owner of a shard cannot answer now.
var ErrUnavailable = fmt.Errorf("the store cannot answer now: %w", mqtt.ServerUnavailable)

const (
	batchSize     = 256 // keys in one request
	retryInterval = 50 * time.Millisecond
)

// Values are the tables of all nodes.
type Values struct {
	broker *broker.Broker
	nodes  *fanout.Nodes

	get    *Request[read, found]
	change *Request[write, bool]
	scan   *fanout.Request[span, page]

	writeLocks [store.Shards]chan struct{} // They serialize conditional writes, by shard.

	mu    sync.Mutex               // It guards slots.
	slots map[string]chan struct{} // They bound the open requests to each node.
}

// New returns the Values of a broker.
func New(b *broker.Broker, nodes *fanout.Nodes) *Values {
	v := &Values{broker: b, nodes: nodes}
	for i := range v.writeLocks {
		v.writeLocks[i] = make(chan struct{}, 1)
	}
	v.get = Add(v, "values-get", func(r read) string { return r.Key }, v.getHere)
	v.change = Add(v, "values-write", func(w write) string { return w.Key }, v.writeHere)
	v.scan = fanout.AddInternal(nodes, "values-scan", v.scanHere)
	return v
}

// Owned returns the shards of this node: all of them without a cluster.
func (v *Values) Owned() store.ShardSet {
	set, _ := v.broker.Shards()
	return set
}

// Complete reports whether the sets have all shards between them.
func Complete(sets ...store.ShardSet) bool {
	var union store.ShardSet
	for _, set := range sets {
		for i := range set {
			union[i] |= set[i]
		}
	}
	return union == store.AllShards
}

// A Request is a function that the owner of a shard answers, about several items at once.
type Request[I, O any] struct {
	values  *Values
	request *fanout.Request[[]I, []O]
	key     func(I) string
}

// Add adds a Request, which nodes send on their own behalf and never on an operator's. key returns
// the key whose shard an item belongs to. answer returns one result for each item. It must be
// idempotent, because a request is retried.
func Add[I, O any](
	v *Values, name string, key func(I) string, answer func(context.Context, []I) ([]O, error),
) *Request[I, O] {
	return &Request[I, O]{values: v, key: key, request: fanout.AddInternal(v.nodes, name,
		func(ctx context.Context, items []I) ([]O, error) {
			// A shard may have moved since the sender chose this node. It then retries.
			owned := v.Owned()
			for _, item := range items {
				if !owned.Has(store.ShardOf(key(item))) {
					return nil, fanout.ErrNoOwner
				}
			}
			return answer(ctx, items)
		})}
}

// Send sends each item to the owner of its shard, in batches, and returns the results in the order
// of the items. It retries the items that have failed, and then returns an error that wraps
// ErrUnavailable.
func (q *Request[I, O]) Send(ctx context.Context, items ...I) ([]O, error) {
	out, first := make([]O, len(items)), 0
	for part := range slices.Chunk(items, batchSize) {
		results, done := out[first:], make([]bool, len(part))
		first += len(part)
		if err := q.values.retry(ctx, func(ctx context.Context) error {
			return q.sendToOwners(ctx, part, results, done)
		}); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// sendToOwners sends each item that is not done to the owner of its shard, once. It stores the
// results in out, and marks them in done. If a node fails, it goes on with the others, and returns
// the last error.
func (q *Request[I, O]) sendToOwners(ctx context.Context, items []I, out []O, done []bool) error {
	byNode := make(map[string][]int)
	for i, item := range items {
		if !done[i] {
			// Home is the owner's name. It is empty without a cluster, or without an owner.
			node := q.values.nodes.Home(q.key(item))
			byNode[node] = append(byNode[node], i)
		}
	}
	var failed error
	for node, indexes := range byNode {
		some := make([]I, len(indexes))
		for i, index := range indexes {
			some[i] = items[index]
		}
		results, err := q.sendToNode(ctx, node, some)
		if err != nil {
			failed = err
			continue
		}
		for i, index := range indexes {
			out[index], done[index] = results[i], true
		}
	}
	return failed
}

// slotsOf returns the semaphore that bounds the open requests to a node.
func (v *Values) slotsOf(node string) chan struct{} {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.slots == nil {
		v.slots = make(map[string]chan struct{})
	}
	if v.slots[node] == nil {
		v.slots[node] = make(chan struct{}, fanout.IdleConnections)
	}
	return v.slots[node]
}

// sendToNode sends items that had one owner, node, a moment ago, and returns a result for each. It
// first waits while too many requests to that node are open.
func (q *Request[I, O]) sendToNode(ctx context.Context, node string, items []I) ([]O, error) {
	// There are as many slots as idle connections, so that requests reuse those. This node answers
	// without a connection.
	if node != q.values.nodes.Here() {
		release, err := Enter(ctx, q.values.slotsOf(node))
		if err != nil {
			return nil, err
		}
		defer release()
	}
	// The first key stands for all. The receiver refuses the request unless it owns every shard.
	results, err := q.request.SendToOwner(ctx, q.key(items[0]), items)
	if err == nil && len(results) != len(items) { // The caller needs one result for each item.
		return nil, fanout.ErrNoOwner
	}
	return results, err
}

// retry calls try until it succeeds, for fanout.Timeout at most. Without a cluster it calls it only
// once, because no other owner will come. The error wraps ErrUnavailable.
func (v *Values) retry(ctx context.Context, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, fanout.Timeout)
	defer cancel()
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		if !v.broker.InCluster() || !clock.Sleep(ctx, retryInterval) {
			// err is not wrapped, or a timeout would be blamed on the client that is logging in.
			return fmt.Errorf("%s: %w", err.Error(), ErrUnavailable)
		}
	}
}

// Enter acquires a slot of a channel that is used as a semaphore, and returns the function that
// releases it. It fails if ctx ends first.
func Enter(ctx context.Context, semaphore chan struct{}) (release func(), _ error) {
	select {
	case semaphore <- struct{}{}:
		return func() { <-semaphore }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
