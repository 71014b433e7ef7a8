package routing

import (
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

// The will of a clean session is in the memory of its client's node, the origin, which numbers it.
// Other nodes have copies, and wills.sets has these by origin. The origin asks the owner of the
// client's shard to publish a will when its connection ends, and the others ask if the origin is
// lost. An epoch numbers the ownerships of a shard, and is higher for each later one. A claim is
// the number of a connection, and the hooks are the broker's Authorizer and Interceptors.

// ledgers has the ledger of each shard. The lock of wills guards it.
type ledgers struct {
	wills  *wills
	shards [store.Shards]ledger
}

// ledger says which wills of the clients of a shard are published, or never will be. It is a value
// in the shard. Only its owner uses it, for one transaction at a time.
type ledger struct {
	epoch    uint64         // The entries were read in this epoch. If it is 0, they must be read.
	entries  []*ledgerEntry // The one that has changed last is the last one.
	requests []*publishRequest
	busy     bool
}

// ledgerEntry is the part of a ledger for one willSet.
type ledgerEntry struct {
	origin uint64
	upTo   uint64 // It has all wills up to this number, because the origin was lost.
	// numbers has other wills until the origin discards them, and when they were written or read.
	numbers map[uint64]time.Time
}

func (e *ledgerEntry) has(number uint64) bool {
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

// publishRequest asks the owner of a shard to publish wills. The answer is the entry of their set.
type publishRequest struct {
	from   uint64 // If it is 0, the wills are only noted, and not published.
	origin uint64
	shard  byte
	// The origin is lost, and these are all its wills up to this number. If it is 0, the origin
	// asks, and has accepted the messages already.
	upTo     uint64
	wills    []*will
	messages []*store.Will // These are the decoded wills, at the owner.
}

// learnRequest queues a request to publish wills, at the owner of their shard. It ignores the
// request if this node is not the owner, or if the request takes a node for lost with which this
// one has a link.
func (ls *ledgers) learnRequest(r *publishRequest) {
	v := ls.wills.view
	if !v.owns(r.shard) || r.upTo != 0 && v.links[r.origin] {
		return // The sender retries.
	}
	l := &ls.shards[r.shard]
	l.requests = slices.DeleteFunc(l.requests, func(old *publishRequest) bool {
		return old.from == r.from && old.origin == r.origin // The new one repeats it.
	})
	l.requests = append(l.requests, r)
	ls.begin(r.shard)
}

// revoke queues a write to the shard's ledger that marks a will as done without publishing it, so
// that no later request publishes it. A request without a sender means that, and the revoked wills
// of one origin share one.
func (ls *ledgers) revoke(w *will) {
	shard := store.ShardOf(w.key)
	l := &ls.shards[shard]
	i := slices.IndexFunc(l.requests, func(r *publishRequest) bool {
		return r.from == 0 && r.origin == w.set.origin
	})
	if i < 0 {
		i, l.requests = len(l.requests), append(l.requests, &publishRequest{origin: w.set.origin})
	}
	// A waiting claim revokes the same will each time that it is woken.
	if r := l.requests[i]; !slices.Contains(r.wills, w) {
		r.wills = append(r.wills, w)
	}
	ls.begin(shard)
}

// begin starts a goroutine that handles all queued requests for a shard in one transaction, unless
// one is running, whose end calls begin again. The requests are dropped if the shard has left.
func (ls *ledgers) begin(shard byte) {
	l, v := &ls.shards[shard], ls.wills.view
	if !v.owns(shard) {
		l.requests = nil
	}
	if l.busy || len(l.requests) == 0 {
		return
	}
	epoch := v.shards[shard].epoch
	t := &ledgerTx{wills: ls.wills, shard: shard, epoch: epoch, requests: l.requests}
	l.busy, l.requests = true, nil
	go t.run(l.epoch != t.epoch) // Another owner may have changed the ledger since it was read.
}

// ledgerTx is one transaction of a ledger.
type ledgerTx struct {
	wills    *wills
	shard    byte
	epoch    uint64
	requests []*publishRequest

	changed  bool
	accepted []broker.KeptWill
	orphans  []orphan
	ends     []func() // These are of wills.beginPublishing.
}

// orphan is the will of a lost node, which the broker's hooks have yet to accept.
type orphan struct {
	kept broker.KeptWill // It has no message yet.
	will *store.Will
}

// run adds the wills of the requests to the shard's ledger, and publishes those that were not in
// it. One transaction stores the ledger and the messages, so each will is published at most once.
// read says that the ledger must first be read from the store. run may wait for the disk, and for
// the hooks of the broker.
func (t *ledgerTx) run(read bool) {
	ws, v := t.wills, store.Value{Table: ledgerTable, Key: ledgerKeys()[t.shard]}
	l := &ws.ledgers.shards[t.shard]
	var entries []*ledgerEntry
	if read {
		data, _, err := ws.view.broker.Store().Get(v.Table, v.Key)
		if err == nil {
			entries, err = decodeLedger(data)
		}
		if err != nil {
			t.end(err)
			return
		}
	}
	ws.locked(func() {
		if read {
			l.epoch, l.entries = t.epoch, entries
		}
		for _, r := range t.requests {
			t.applyRequest(l, r)
		}
		if t.changed {
			t.prune(l)
			v.Data = encodeLedger(l.entries)
		}
	})
	// The ledger has all these wills already, so the requests only get their answers.
	if !t.changed {
		t.end(nil)
		return
	}
	// A lost node could not ask the hooks about its wills, so this one does.
	for _, o := range t.orphans {
		o.kept.Message = ws.view.broker.AcceptWill(o.will)
		if o.kept.Message != nil {
			t.accepted = append(t.accepted, o.kept)
		}
	}
	if t.isInEpoch() {
		// This commits the ledger and the messages, and calls t.end with the result.
		broker.PublishKeptWills(ws.view.broker, t.accepted, v, t.end)
	} else {
		t.end(store.ErrNotOwner)
	}
	// These waits have covered the time until the wills are in the transaction. From there on,
	// PublishKeptWills holds up the clients' next connections itself.
	for _, end := range t.ends {
		end()
	}
}

// isInEpoch reports whether the shard has stayed with this node while the hooks were asked. If it
// has been away, another owner may have published the same wills.
func (t *ledgerTx) isInEpoch() (stayed bool) {
	v := t.wills.view
	v.read(func() { stayed = v.owns(t.shard) && v.shards[t.shard].epoch == t.epoch })
	return stayed
}

// entry returns the entry of an origin, which may be an empty one that the ledger does not have.
func (l *ledger) entry(origin uint64) *ledgerEntry {
	for _, e := range l.entries {
		if e.origin == origin {
			return e
		}
	}
	return &ledgerEntry{origin: origin, numbers: make(map[uint64]time.Time)}
}

// applyRequest adds the wills of a request to the ledger in memory, and collects for publication
// those that were not in it. It only notes those that are revoked, or whose client has connected
// again. The next connection of a collected will's client waits until it is published.
func (t *ledgerTx) applyRequest(l *ledger, r *publishRequest) {
	e, changed := l.entry(r.origin), false
	for i, w := range r.wills {
		if e.has(w.number) {
			continue
		}
		e.numbers[w.number], changed = time.Now(), true
		isRevoked := r.from == 0
		if isRevoked || t.wills.hasReconnected(w) {
			continue
		}
		m := r.messages[i]
		t.ends = append(t.ends, t.wills.beginPublishing(m.Message.ClientID))
		kept := broker.KeptWill{Key: w.key, Claim: w.claim}
		if r.upTo == 0 { // The client's own node has sent it, and has asked the hooks.
			kept.Message = m.Message
			t.accepted = append(t.accepted, kept)
		} else {
			t.orphans = append(t.orphans, orphan{kept, m})
		}
	}
	// All wills of the lost origin up to this number count as done from now on, also those that
	// only an older copy still has.
	if r.upTo > e.upTo {
		e.upTo, changed = r.upTo, true
	}
	if changed {
		// The entry moves to the end, because a full ledger drops its first entries.
		others := slices.DeleteFunc(l.entries, func(o *ledgerEntry) bool { return o == e })
		l.entries = append(others, e)
		t.changed = true
	}
}

// prune keeps a ledger small. It forgets the number of a published will if upTo covers it, or if
// the will's linked origin has discarded it, so that nobody requests it again. The latter waits for
// timeouts.lostNode, until the other copies have lost the will, too. Then it drops empty entries,
// and the oldest ones beyond maxEntries.
func (t *ledgerTx) prune(l *ledger) {
	ws := t.wills
	l.entries = slices.DeleteFunc(l.entries, func(e *ledgerEntry) bool {
		set := ws.sets[e.origin]
		// Only a copy that the origin itself keeps up to date shows what that has discarded. source
		// is the node that sends the copy, and presentShards are the shards that it has.
		current := set != nil && ws.view.links[e.origin] && set.source == set.origin &&
			set.presentShards.Has(t.shard)
		maps.DeleteFunc(e.numbers, func(number uint64, since time.Time) bool {
			// The copy has got all wills up to highest, so one that it lacks was discarded.
			return number <= e.upTo || current && number <= set.highest &&
				set.shards[t.shard].wills[number] == nil &&
				time.Since(since) > ws.view.timeouts.lostNode
		})
		return e.upTo == 0 && len(e.numbers) == 0
	})
	l.entries = slices.Delete(l.entries, 0, max(0, len(l.entries)-maxEntries))
}

// end finishes a transaction, and starts the next one if requests have come meanwhile. It wakes the
// connections that wait for the wills, and sends the ledger's entry to the node that made each
// request and to the wills' origin. After an error it answers nothing, and the senders repeat their
// requests.
func (t *ledgerTx) end(err error) {
	ws := t.wills
	ws.locked(func() {
		l := &ws.ledgers.shards[t.shard]
		l.busy = false
		defer ws.ledgers.begin(t.shard)
		if err != nil {
			l.epoch, l.entries = 0, nil // The store may lack the changes, so it is read again.
			return
		}
		for _, r := range t.requests {
			if set := ws.sets[r.origin]; set != nil {
				for _, w := range r.wills {
					if w := set.shards[t.shard].wills[w.number]; w != nil {
						// The copy here then no longer holds up the client's next claim.
						w.inLedger = true
						ws.wake(w.key)
					}
				}
			}
			frame := entryFrame(t.shard, l.entry(r.origin))
			// Both may be one node. A revocation is from node 0, to which send sends nothing.
			for _, to := range slices.Compact([]uint64{r.from, r.origin}) {
				ws.view.send(to, frame)
			}
		}
	})
}
