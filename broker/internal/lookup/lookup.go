// Package lookup asks the owners of shards for their retained messages, and merges the answers.
package lookup

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/fifo"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A page of one node ends when it has reached one of these limits.
const (
	PageEntries = 256
	PageBytes   = 64 << 10
)

// largeMessage is the size in bytes above which all subscribers of a node share one copy.
func largeMessage() int64 { return sizes.Choose[int64]("large retained message", 32<<10, 16) }

const (
	maxLookups = 64       // at once
	cacheBytes = 32 << 20 // of these copies
	callTime   = 20 * time.Second
)

// ErrUnavailable is the error if an owner is not known, or does not answer.
var ErrUnavailable = errors.New("a node that owns some of the retained messages does not respond")

// Owners reaches the nodes of a cluster.
type Owners interface {
	// Owner returns the node that owns a shard; 0: none.
	Owner(shard byte) uint64
	// Call waits for the answer of a node. It is empty after a failure.
	Call(ctx context.Context, node uint64, request []byte) []byte
}

// A Client may be used by any number of goroutines.
type Client struct {
	owners  Owners
	lookups chan struct{}

	fetching chan struct{} // has a value while a large message is fetched; guards the rest
	cache    map[version]*store.Message
	order    fifo.Queue[version]
	bytes    int64
}

// version names a message. A node has another number after each start.
type version struct{ node, serial uint64 }

// New returns a Client.
func New(o Owners) *Client {
	return &Client{
		owners: o, lookups: make(chan struct{}, maxLookups), fetching: make(chan struct{}, 1),
		cache: make(map[version]*store.Message),
	}
}

// Ask sends a request to the owners of its shards. local is the page for all other shards. In the
// result, an entry lacks its message only if there is none.
func (c *Client) Ask(ctx context.Context, r Request, local Page) (Page, error) {
	pages, err := c.scatter(ctx, r)
	if err != nil {
		return Page{}, err
	}
	p := merge(append(pages, local))
	for i := range p.Entries {
		// An entry with a serial number but no message has a large one, which pages leave out.
		if e := &p.Entries[i]; e.Serial != 0 && e.Message == nil {
			e.Message, err = c.fetch(ctx, e)
			if err != nil {
				return Page{}, err
			}
		}
	}
	return p, nil
}

func acquire(ctx context.Context, semaphore chan struct{}) bool {
	select {
	case semaphore <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// scatter sends each owner the request for its shards, in parallel, and returns their pages. It
// fails if a shard has no owner, or if one call fails.
func (c *Client) scatter(ctx context.Context, r Request) ([]Page, error) {
	if !acquire(ctx, c.lookups) {
		return nil, ErrUnavailable
	}
	defer func() { <-c.lookups }()
	parts := make(map[uint64]store.ShardSet)
	for shard := range r.Shards.All {
		node := c.owners.Owner(shard)
		if node == 0 {
			return nil, ErrUnavailable
		}
		part := parts[node]
		part.Add(shard)
		parts[node] = part
	}
	pages, errs := make([]Page, len(parts)), make([]error, len(parts))
	var all sync.WaitGroup
	for i, node := range slices.Collect(maps.Keys(parts)) {
		part := r
		part.Shards = parts[node]
		all.Go(func() { pages[i], errs[i] = c.call(ctx, node, &part) })
	}
	all.Wait()
	for _, err := range errs {
		if err != nil {
			return pages, err
		}
	}
	return pages, nil
}

func (c *Client) call(ctx context.Context, node uint64, r *Request) (Page, error) {
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	answer := c.owners.Call(ctx, node, r.Append(nil))
	if len(answer) == 0 {
		return Page{}, ErrUnavailable
	}
	return decodePage(answer, node)
}

// merge returns the entries in the order of their topics, up to the position that all pages have
// reached. Beyond that, a node may have topics that it has not sent yet.
func merge(pages []Page) (merged Page) {
	var all []Entry
	for _, p := range pages {
		all = append(all, p.Entries...)
		if p.More && (!merged.More || topic.Compare(p.Next, merged.Next) < 0) {
			merged.More, merged.Next = true, p.Next
		}
	}
	slices.SortFunc(all, func(a, b Entry) int {
		return cmp.Or(topic.Compare(a.Topic, b.Topic), cmp.Compare(b.Serial, a.Serial))
	})
	for i, e := range all {
		switch {
		case merged.More && topic.Compare(e.Topic, merged.Next) >= 0:
			return merged
		case i > 0 && all[i-1].Topic == e.Topic: // a branch; the first entry has its message
			merged.Entries[len(merged.Entries)-1].Below += e.Below
		default:
			merged.Entries = append(merged.Entries, e)
		}
	}
	return merged
}

// fetch returns the large message of an entry, or what has replaced it, or nil if the topic was
// cleared. It caches the message, and evicts the oldest ones beyond cacheBytes.
func (c *Client) fetch(ctx context.Context, e *Entry) (*store.Message, error) {
	if !acquire(ctx, c.fetching) {
		return nil, ErrUnavailable
	}
	defer func() { <-c.fetching }()
	v := version{e.node, e.Serial}
	if m := c.cache[v]; m != nil {
		return m, nil
	}
	r := Request{Op: Get, Name: e.Topic}
	r.Shards.Add(store.ShardOf(e.Topic))
	p, err := c.call(ctx, e.node, &r)
	if err != nil || len(p.Entries) == 0 {
		return nil, err
	}
	m := p.Entries[0].Message
	for c.bytes += m.Size(); c.bytes > cacheBytes && c.order.Len() > 0; c.order.Pop() {
		c.bytes -= c.cache[*c.order.At(0)].Size()
		delete(c.cache, *c.order.At(0))
	}
	c.cache[v] = m
	c.order.Push(v)
	return m, nil
}
