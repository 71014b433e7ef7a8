package storetest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/uniomq/unio/store"
)

// commands makes random transactions with all commands that a broker uses, for a few sessions in a
// few shards. It is for stores that must become equal. It keeps to the contract of a store: it
// commits nothing about a delivery that it cannot have got.
type commands struct {
	r        *rand.Rand
	attach   func(id string) store.Attached
	sessions []*known
	shards   []byte
	parcels  []parcel
	number   uint64
}

// known is what commands knows of a session.
type known struct {
	id       string
	ref      store.Ref
	attached bool
	queue    []uint64 // ordinals of deliveries that may not be settled
	qos2     map[uint64]bool
}

type parcel struct {
	shard  byte
	number uint64
}

// Each of some shards has some sessions, so that they share messages.
const (
	commandShards   = 3
	sessionsInShard = 4
)

// newCommands returns commands that call attach for a session before they use it.
func newCommands(r *rand.Rand, attach func(id string) store.Attached) *commands {
	p := &commands{r: r, attach: attach}
	count := make(map[byte]int)
	for i := 0; len(p.sessions) < commandShards*sessionsInShard; i++ {
		id := fmt.Sprint("client", i)
		shard := store.ShardOf(id)
		if count[shard] == 0 && len(p.shards) < commandShards {
			p.shards = append(p.shards, shard)
		}
		if slices.Contains(p.shards, shard) && count[shard] < sessionsInShard {
			p.sessions = append(p.sessions, &known{id: id, qos2: make(map[uint64]bool)})
		}
		count[shard]++
	}
	return p
}

// Shards returns the shards of all commands.
func (p *commands) Shards() []byte { return p.shards }

// Forget says that no session is attached any more.
func (p *commands) Forget() {
	for _, s := range p.sessions {
		s.attached = false
	}
}

// Step makes a transaction, and calls commit, which must wait until Done was called.
func (p *commands) Step(commit func(*store.Tx)) {
	s := p.sessions[p.r.IntN(len(p.sessions))]
	if !s.attached {
		at := p.attach(s.id)
		if at.Ref != s.ref {
			s.queue = nil
		}
		s.ref, s.attached = at.Ref, true
		return
	}
	tx := &store.Tx{Wait: true}
	if p.r.IntN(8) == 0 {
		p.number++
		// sometimes it repeats an earlier number
		tx.Once(s.ref.Shard(), 1, p.number-uint64(p.r.IntN(2)))
	}
	for range 1 + p.r.IntN(4) {
		p.add(tx, s)
	}
	if len(tx.Commands) == 0 {
		return
	}
	commit(tx)
	for i := range tx.Commands {
		switch c := &tx.Commands[i]; {
		case c.Void || c.Ordinal == 0:
		case c.Op == store.Send:
			p.parcels = append(p.parcels, parcel{c.Ref.Shard(), c.Ordinal})
		case c.Op == store.Enqueue:
			to := p.sessions[slices.IndexFunc(p.sessions, func(k *known) bool {
				return k.ref == c.Ref
			})]
			to.queue, to.qos2[c.Ordinal] = append(to.queue, c.Ordinal), c.Delivery.QoS == 2
		}
	}
}

func (p *commands) add(tx *store.Tx, s *known) {
	m := &store.Message{
		Topic: p.topicIn(s.ref.Shard()), Payload: fmt.Appendf(nil, "%x", p.r.Uint64()), QoS: 2,
	}
	switch p.r.IntN(14) {
	case 0, 1, 2, 3:
		d := store.Delivery{Message: m, QoS: byte(p.r.IntN(3))}
		if p.r.IntN(4) == 0 {
			d.Group = "$share/g/#"
		}
		for _, to := range p.sessions {
			if to.attached && to.ref.Shard() == s.ref.Shard() && p.r.IntN(2) == 0 {
				tx.Enqueue(to.ref, d, store.Limit{Messages: 20})
			}
		}
	case 4, 5, 6:
		p.answer(tx, s)
	case 7:
		tx.Receive(s.ref, uint16(1+p.r.IntN(5)), p.r.Uint64())
	case 8:
		tx.Release(s.ref, uint16(1+p.r.IntN(5)))
	case 9:
		tx.Subscribe(s.ref, store.Subscription{Filter: m.Topic, Options: byte(p.r.IntN(3))})
	case 10:
		tx.Unsubscribe(s.ref, m.Topic)
	case 11:
		tx.Retain(m)
	case 12:
		tx.Send(s.ref.Shard(), m.Payload)
		if n := len(p.parcels); n > 0 {
			last := p.parcels[n-1]
			tx.Unsend(last.shard, last.number)
			p.parcels = p.parcels[:n-1]
		}
	case 13:
		s.attached = false
		if p.r.IntN(3) == 0 {
			tx.Remove(s.ref)
		} else {
			tx.Detach(s.ref, time.Now(), 60, time.Time{})
		}
	}
}

// answer does something with a delivery that the client can have got.
func (p *commands) answer(tx *store.Tx, s *known) {
	if len(s.queue) == 0 {
		return
	}
	i := p.r.IntN(len(s.queue))
	ordinal := s.queue[i]
	switch p.r.IntN(4) {
	case 0:
		tx.SetSent(s.ref, ordinal)
	case 1:
		if s.qos2[ordinal] {
			tx.SetSent(s.ref, ordinal)
			tx.SetReleased(s.ref, ordinal)
			if p.r.IntN(4) == 0 {
				tx.Unrelease(s.ref, ordinal)
			}
		}
	default:
		tx.Settle(s.ref, ordinal)
		s.queue = slices.Delete(s.queue, i, i+1)
	}
}

// topicIn returns one of a few topics in a shard.
func (p *commands) topicIn(shard byte) string {
	for i := p.r.IntN(2000); ; i++ {
		if t := fmt.Sprint("t/", i); store.ShardOf(t) == shard {
			return t
		}
	}
}
