package routing_test

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// grace is the longest time after which a process notices what has happened to it.
const grace = 400 * time.Millisecond

// chance makes random choices for several goroutines.
type chance struct {
	mu sync.Mutex
	r  *rand.Rand
	// steps counts down when an entry comes into a log, and when a frame is delivered. At 0, now
	// gets a value
	steps atomic.Int64
	now   chan struct{}
}

func (c *chance) step() {
	if c.steps.Add(-1) == 0 {
		c.now <- struct{}{}
	}
}

func newChance(seed uint64) *chance {
	return &chance{r: rand.New(rand.NewPCG(seed, 1)), now: make(chan struct{}, 1)}
}

// intN returns a number below n.
func (c *chance) intN(n int) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.r.IntN(n)
}

// within returns a time below d.
func (c *chance) within(d time.Duration) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Duration(c.r.Int64N(int64(d)))
}

// orders has the logs of all shards, and chooses their owners. It loses, repeats and reorders what
// is proposed, as long as no process has it.
type orders struct {
	*chance
	mu      sync.Mutex
	logs    [store.Shards][][]byte
	owner   [store.Shards]*member
	epoch   [store.Shards]uint64
	members map[*member]bool
	// lossless keeps all proposals, for a test that times what happens after one.
	lossless atomic.Bool
}

// member is the disk.Replicator of one process.
type member struct {
	all *orders
	s   *disk.Store
	mu  sync.Mutex // held while entries are given to the store
	// up to where the store has got each log
	given [store.Shards]int
}

// Propose implements disk.Replicator.
func (m *member) Propose(shard byte, entry []byte) {
	o := m.all
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.members[m] || o.owner[shard] != m {
		return // nobody hears it
	}
	o.step()
	log := &o.logs[shard]
	switch o.intN(40) {
	case 0:
		if !o.lossless.Load() {
			return
		}
		*log = append(*log, entry)
	case 1:
		*log = append(*log, entry, entry)
	case 2:
		*log = append(*log, nil, entry)
	default:
		*log = append(*log, entry)
	}
	o.spread(shard)
}

// spread gives the log of a shard to all processes, to each at another time. mu is held.
func (o *orders) spread(shard byte) {
	for m := range o.members {
		time.AfterFunc(o.within(2*time.Millisecond), func() { m.take(shard) })
	}
}

// take gives the store what a log has.
func (m *member) take(shard byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.all.mu.Lock()
	log, there := m.all.logs[shard], m.all.members[m]
	m.all.mu.Unlock()
	for ; there && m.given[shard] < len(log); m.given[shard]++ {
		m.s.Apply(shard, uint64(m.given[shard]+1), log[m.given[shard]])
	}
}

// join adds a process whose store is started.
func (o *orders) join(m *member) {
	for shard := range m.given {
		m.given[shard] = int(m.s.Applied(byte(shard)))
	}
	o.mu.Lock()
	o.members[m] = true
	o.mu.Unlock()
	for shard := range m.given {
		m.take(byte(shard))
	}
}

// leave removes a process that has ended. Its shards have no owner for some time.
func (o *orders) leave(m *member) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.members, m)
	for shard := range o.owner {
		if o.owner[shard] == m {
			o.owner[shard] = nil
		}
	}
}

// elect gives each shard without an owner to one of the processes.
func (o *orders) elect() {
	for shard := range o.owner {
		o.mu.Lock()
		needs := o.owner[shard] == nil
		o.mu.Unlock()
		if needs {
			o.move(byte(shard))
		}
	}
}

// move gives a shard to another process. The old owner notices that later.
func (o *orders) move(shard byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.members) == 0 {
		return
	}
	n := o.intN(len(o.members))
	for m := range o.members {
		n--
		if n < 0 {
			o.hand(shard, m)
			break
		}
	}
}

// hear makes the log of a shard take only the proposals of m, and tells nobody.
func (o *orders) hear(shard byte, m *member) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.owner[shard] = m
}

// give is move for a certain process.
func (o *orders) give(shard byte, m *member) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.hand(shard, m)
}

func (o *orders) hand(shard byte, m *member) {
	old := o.owner[shard]
	if m == old {
		return
	}
	o.owner[shard] = m
	o.epoch[shard]++
	epoch := o.epoch[shard]
	m.crown(shard, epoch)
	if old != nil {
		time.AfterFunc(o.within(grace/2), func() {
			o.mu.Lock()
			defer o.mu.Unlock()
			if o.members[old] && o.owner[shard] != old {
				old.s.Lose(shard)
			}
		})
	}
}

// crown makes a process the owner of a shard when it has the whole log.
func (m *member) crown(shard byte, epoch uint64) {
	time.AfterFunc(3*time.Millisecond, func() {
		m.take(shard)
		m.all.mu.Lock()
		defer m.all.mu.Unlock()
		if m.all.members[m] && m.all.owner[shard] == m && m.all.epoch[shard] == epoch {
			m.s.Gain(shard, epoch, time.Now())
		}
	})
}
