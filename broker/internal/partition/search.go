package partition

import (
	"strings"

	"github.com/uniomq/unio/broker/internal/lookup"
	"github.com/uniomq/unio/broker/internal/retained"
	"github.com/uniomq/unio/broker/internal/systopic"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

const (
	// pageSteps is how many topic names one page may examine.
	pageSteps = 4096
	// chunkSize is how many messages are found at once, while nobody can retain one.
	chunkSize = 64
)

// Lacks reports whether only another broker has the retained message of a topic. That is never so
// below $SYS, where each broker has its own.
func (x *Index) Lacks(name string) bool {
	x.remoteMu.RLock()
	defer x.remoteMu.RUnlock()
	return x.remote.Has(store.ShardOf(name)) && !systopic.IsSys([]byte(name))
}

// remoteFor returns the shards that a filter needs and this broker lacks. A filter with a wildcard
// may match in any shard. One below $SYS needs none, because each broker has its own. remoteMu is
// held.
func (x *Index) remoteFor(filter string) (needed store.ShardSet) {
	switch {
	case x.remote.Empty() || systopic.IsSys([]byte(filter)):
	case strings.ContainsAny(filter, "+#"):
		return x.remote
	case x.remote.Has(store.ShardOf(filter)):
		needed.Add(store.ShardOf(filter))
	}
	return needed
}

// Next appends the next retained messages for the cursor of a filter to buffer, up to its capacity.
// It examines at most *steps topic names, and subtracts them. If other brokers have some of the
// messages, it does nothing, and isLocal is false.
func (x *Index) Next(
	filter string, cursor *topic.Cursor, buffer []*retained.Entry, steps *int,
) (found []*retained.Entry, more, isLocal bool) {
	x.remoteMu.RLock()
	defer x.remoteMu.RUnlock()
	if needed := x.remoteFor(filter); !needed.Empty() {
		return nil, false, false
	}
	found, more = retained.Tree(x.set).Next(cursor, buffer, steps)
	return found, more, true
}

// IfComplete calls fn with all retained messages of the cluster, unless this broker lacks some.
// It reports whether it has.
func (x *Index) IfComplete(fn func(*retained.Set)) bool {
	x.remoteMu.RLock()
	defer x.remoteMu.RUnlock()
	if !x.remote.Empty() {
		return false
	}
	fn(x.set)
	return true
}

// Search returns a page of the retained messages that this broker has for a request. Match asks for
// the messages that match the filter r.Name. Branches asks for the topic levels directly below the
// prefix r.Name, each with its own message and the number of messages below it. Search sets
// r.Shards to the shards whose owners must add the rest.
func (x *Index) Search(r *lookup.Request) lookup.Page {
	filter := r.Name
	if r.Op == lookup.Branches {
		filter += "#"
	}
	x.remoteMu.RLock()
	defer x.remoteMu.RUnlock()
	r.Shards = x.remoteFor(filter)
	return x.page(r, func(name string) bool {
		return !r.Shards.Has(store.ShardOf(name)) || systopic.IsSys([]byte(name))
	})
}

// Answer returns the page of retained messages in r.Shards that the Search of another broker lacks.
// It leaves out $SYS, where each broker has its own. ok is false if this broker lacks one of the
// shards, which happens if it hears from their next owner before its store reports the loss.
func (x *Index) Answer(r *lookup.Request) (p lookup.Page, ok bool) {
	x.remoteMu.RLock()
	p = x.page(r, func(name string) bool {
		return r.Shards.Has(store.ShardOf(name)) && !systopic.IsSys([]byte(name))
	})
	remote := x.remote
	x.remoteMu.RUnlock()
	for shard := range r.Shards.All {
		if remote.Has(shard) {
			return p, false
		}
	}
	if r.Op == lookup.Branches {
		x.discount(r, p.Entries)
	}
	return p, true
}

// page returns one page of the retained messages for whose topics counts returns true. For Branches
// it returns up to r.Limit levels, and Below includes all messages of this broker, whatever counts
// returns.
func (x *Index) page(r *lookup.Request, counts func(name string) bool) (p lookup.Page) {
	if r.Op == lookup.Branches {
		chunk := make([]topic.Branch[*retained.Entry], 0, r.Limit)
		for _, found := range retained.Tree(x.set).Branches(r.Name, r.From, chunk) {
			e := lookup.Entry{Topic: found.Topic, Below: found.Below}
			if found.Named && counts(e.Topic) {
				e.Serial, e.Message = found.Value.Serial, found.Value.Message
			}
			p.Entries = append(p.Entries, e)
		}
		return p
	}
	cursor, steps, size := topic.NewCursor(r.Name), pageSteps, int64(0)
	// A new cursor is at the first name that can match, so only a later r.From moves it.
	if first, _ := cursor.Position(); topic.Compare(r.From, first) > 0 {
		cursor.Back(r.From)
	}
	found := make([]*retained.Entry, 0, chunkSize)
	for p.More = true; p.More && steps > 0; p.Next, p.More = cursor.Position() {
		found, _ = retained.Tree(x.set).Next(&cursor, found[:0], &steps)
		for _, there := range found {
			m := there.Message
			if size >= lookup.PageBytes || len(p.Entries) == lookup.PageEntries {
				p.Next = m.Topic
				return p
			}
			if counts(m.Topic) {
				size += m.Size()
				p.Entries = append(p.Entries,
					lookup.Entry{Topic: m.Topic, Serial: there.Serial, Message: m})
			}
		}
	}
	return p
}

// discount subtracts from Below of each branch the messages that are below $SYS, or not in the
// shards of the request. The asking broker adds up the answers, and would count these twice.
func (x *Index) discount(r *lookup.Request, branches []lookup.Entry) {
	byTopic := make(map[string]*lookup.Entry, len(branches))
	for i := range branches {
		e := &branches[i]
		byTopic[e.Topic] = e
		if systopic.IsSys([]byte(e.Topic + "/")) {
			e.Below = 0
		}
	}
	for shard := range store.AllShards.All {
		if r.Shards.Has(shard) {
			continue
		}
		for _, name := range x.Names(shard) {
			rest, below := strings.CutPrefix(name, r.Name)
			if end := strings.IndexByte(rest, '/'); below && end >= 0 {
				if e := byTopic[name[:len(r.Name)+end]]; e != nil {
					e.Below = max(e.Below-1, 0)
				}
			}
		}
	}
}
