package routing

import (
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/uniomq/unio/store"
)

// ledger says which wills of the clients of a shard are published, or never will be. It is a value
// in the shard. Only its owner uses it, for one transaction at a time.
type ledger struct {
	epoch    uint64   // in which entries were read; 0: they must be read
	entries  []*entry // the one that has changed last is the last one
	requests []*request
	busy     bool
}

// entry is the part of a ledger for one book.
type entry struct {
	origin uint64
	upTo   uint64 // all wills up to this number, because the origin was lost
	// other wills, until the origin has discarded them, and when they were written or read
	numbers map[uint64]time.Time
}

func (e *entry) has(number uint64) bool {
	_, ok := e.numbers[number]
	return ok || number <= e.upTo
}

// maxEntries is how many origins a ledger remembers.
const maxEntries = 128

// ledgerTable is the table of the store with the ledgers.
const ledgerTable = "cluster/wills"

// ledgerKeys returns a key for each shard that is in this shard: the first number.
var ledgerKeys = sync.OnceValue(func() (keys [store.Shards]string) {
	for i := 0; slices.Contains(keys[:], ""); i++ {
		if key := strconv.Itoa(i); keys[store.ShardOf(key)] == "" {
			keys[store.ShardOf(key)] = key
		}
	}
	return keys
})

// request asks the owner of a shard to publish wills. The answer is the entry of their book.
type request struct {
	from   uint64 // 0: the wills are only noted, and not published
	origin uint64
	shard  byte
	// The origin is lost, and these are all its wills up to this number. 0: the origin asks, and
	// has accepted the messages already.
	upTo     uint64
	wills    []*will
	messages []*store.Will // the data of wills, at the owner
}

func (n *Node) learnRequest(r *request) {
	if n.shards[r.shard].owner != n.id || r.upTo != 0 && n.links[r.origin] != nil {
		return // the sender asks again
	}
	l := &n.wills.ledgers[r.shard]
	l.requests = slices.DeleteFunc(l.requests, func(old *request) bool {
		return old.from == r.from && old.origin == r.origin // the new one repeats it
	})
	l.requests = append(l.requests, r)
	n.beginLedger(r.shard)
}

// revoke makes sure that a will is not published later.
func (n *Node) revoke(w *will) {
	shard := store.ShardOf(w.key)
	l := &n.wills.ledgers[shard]
	i := slices.IndexFunc(l.requests, func(r *request) bool {
		return r.from == 0 && r.origin == w.book.origin
	})
	if i < 0 {
		i, l.requests = len(l.requests), append(l.requests, &request{origin: w.book.origin})
	}
	if r := l.requests[i]; !slices.Contains(r.wills, w) {
		r.wills = append(r.wills, w)
	}
	n.beginLedger(shard)
}

// beginLedger handles the requests for a shard, unless earlier ones are being handled.
func (n *Node) beginLedger(shard byte) {
	l, v := &n.wills.ledgers[shard], &n.shards[shard]
	if v.owner != n.id {
		l.requests = nil
	}
	if l.busy || len(l.requests) == 0 {
		return
	}
	t := &posting{n: n, shard: shard, epoch: v.epoch, requests: l.requests}
	l.busy, l.requests = true, nil
	go t.run(l.epoch != v.epoch)
}

// posting is one transaction of a ledger.
type posting struct {
	n        *Node
	shard    byte
	epoch    uint64
	requests []*request

	changed  bool
	accepted []*store.Message
	orphans  []*store.Will // of lost nodes
	ends     []func()      // of Node.publishing
}

// run may wait for the disk, and for the hooks of the broker. read says that the ledger is not in
// memory.
func (t *posting) run(read bool) {
	n, v := t.n, store.Value{Table: ledgerTable, Key: ledgerKeys()[t.shard]}
	l := &n.wills.ledgers[t.shard]
	var entries []*entry
	if read {
		data, _, err := n.b.Store().Get(v.Table, v.Key)
		if err == nil {
			entries, err = decodeLedger(data)
		}
		if err != nil {
			t.end(err)
			return
		}
	}
	n.do(func() {
		if read {
			l.epoch, l.entries = t.epoch, entries
		}
		for _, r := range t.requests {
			t.post(l, r)
		}
		if t.changed {
			n.prune(l, t.shard)
			v.Data = encodeLedger(l.entries)
		}
	})
	if !t.changed {
		t.end(nil)
		return
	}
	for _, w := range t.orphans {
		if m := n.b.AcceptWill(w); m != nil {
			t.accepted = append(t.accepted, m)
		}
	}
	n.b.PublishWills(t.accepted, v, t.end)
	for _, end := range t.ends {
		end()
	}
}

// entry returns the entry of an origin, which may be an empty one that the ledger does not have.
func (l *ledger) entry(origin uint64) *entry {
	for _, e := range l.entries {
		if e.origin == origin {
			return e
		}
	}
	return &entry{origin: origin, numbers: make(map[uint64]time.Time)}
}

// post writes a request into the ledger, and collects the wills that were not there.
func (t *posting) post(l *ledger, r *request) {
	e, changed := l.entry(r.origin), false
	for i, w := range r.wills {
		if e.has(w.number) {
			continue
		}
		e.numbers[w.number], changed = time.Now(), true
		if h, connected := t.n.holders[w.key]; r.from == 0 || connected && !h.waits {
			continue // the client has got another CONNACK
		}
		m := r.messages[i]
		t.ends = append(t.ends, t.n.publishing(m.Message.ClientID))
		if r.upTo == 0 {
			t.accepted = append(t.accepted, m.Message)
		} else {
			t.orphans = append(t.orphans, m)
		}
	}
	if r.upTo > e.upTo {
		e.upTo, changed = r.upTo, true
	}
	if changed {
		l.entries = append(slices.DeleteFunc(l.entries, func(o *entry) bool { return o == e }), e)
		t.changed = true
	}
}

// prune removes what nobody asks for any more. A will that its origin has discarded is kept for a
// while, until the other copies have lost it, too.
func (n *Node) prune(l *ledger, shard byte) {
	l.entries = slices.DeleteFunc(l.entries, func(e *entry) bool {
		b := n.wills.books[e.origin]
		current := b != nil && n.links[e.origin] != nil && b.source == b.origin
		maps.DeleteFunc(e.numbers, func(number uint64, since time.Time) bool {
			return number <= e.upTo || current && number <= b.highest &&
				b.shards[shard].wills[number] == nil && time.Since(since) > n.lostTime()
		})
		return e.upTo == 0 && len(e.numbers) == 0
	})
	l.entries = slices.Delete(l.entries, 0, max(0, len(l.entries)-maxEntries))
}

// end answers the requests. After an error their senders ask again.
func (t *posting) end(err error) {
	n := t.n
	n.do(func() {
		l := &n.wills.ledgers[t.shard]
		l.busy = false
		defer n.beginLedger(t.shard)
		if err != nil {
			l.epoch, l.entries = 0, nil
			return
		}
		for _, r := range t.requests {
			if b := n.wills.books[r.origin]; b != nil {
				for _, w := range r.wills {
					if w = b.shards[t.shard].wills[w.number]; w != nil {
						w.noted = true
						n.wills.wake(w.key)
					}
				}
			}
			frame := entryFrame(t.shard, l.entry(r.origin))
			for _, to := range slices.Compact([]uint64{r.from, r.origin}) {
				if n.links[to] != nil {
					n.o.Mesh.Send(to, frame)
				}
			}
		}
	})
}
