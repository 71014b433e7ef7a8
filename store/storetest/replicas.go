package storetest

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/store"
)

// A Replica is a store that gets its commands from a log for each shard. The methods are those of
// the store in package disk.
type Replica interface {
	store.Store
	Gain(shard byte, epoch uint64, at time.Time)
	Lose(shard byte)
	Apply(shard byte, index uint64, entry []byte)
	Applied(shard byte) uint64
	Export(w io.Writer, shard byte) error
	Import(r io.Reader, shard byte) error
	Hash(shard byte) (sum [sha256.Size]byte, index uint64, err error)
}

// A Replicator takes what a Replica proposes for the log of a shard.
type Replicator interface {
	Propose(shard byte, entry []byte)
}

// A ReplicaMachine is a Machine whose store is a Replica.
type ReplicaMachine interface {
	Open(t *testing.T, r Replicator) Replica
	Crash(r *rand.Rand) ReplicaMachine
}

// RunReplicas gives random commands to three stores. Meanwhile shards move, shards are copied, and
// processes and machines end. At the end the stores must be equal. The stores run in virtual time.
// If an export is cut short, the error of Import must wrap errCut.
func RunReplicas(t *testing.T, machine func() ReplicaMachine, errCut error) {
	for seed := range uint64(30) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testReplicas(t, seed, machine, errCut) })
		})
	}
}

// replicas are three stores with the same shards. Their Replicator loses, repeats and reorders what
// is proposed, and gives the stores their entries at different times.
type replicas struct {
	t      *testing.T
	r      *rand.Rand
	mu     sync.Mutex
	logs   [store.Shards][][]byte
	nodes  [3]*replica
	epoch  uint64
	owner  [store.Shards]*replica
	losses *rand.Rand // of proposals
	errCut error      // see RunReplicas
}

type replica struct {
	all     *replicas
	machine ReplicaMachine
	s       Replica
	// up to where each shard has got its log
	given [store.Shards]int
	ready chan byte // shards that the store has told that it owns
}

// Propose implements Replicator.
func (n *replica) Propose(shard byte, entry []byte) {
	a := n.all
	a.mu.Lock()
	defer a.mu.Unlock()
	log := &a.logs[shard]
	switch a.losses.IntN(12) {
	case 0: // lost
	case 1: // twice
		*log = append(*log, entry, entry)
	case 2: // before the last one, if no store has that
		*log = append(*log, entry)
		last := len(*log) - 1
		for _, other := range a.nodes {
			if other.given[shard] >= last {
				return
			}
		}
		if last > 0 {
			(*log)[last-1], (*log)[last] = (*log)[last], (*log)[last-1]
		}
	case 3: // with an empty one, as Raft has them
		*log = append(*log, nil, entry)
	default:
		*log = append(*log, entry)
	}
}

// open opens the store of a replica.
func (n *replica) open() {
	n.s = n.machine.Open(n.all.t, n)
	gained := func(shard byte, _ uint64) { n.ready <- shard }
	if err := n.s.Start(func([]any) {}, store.Recovery{Gained: gained}); err != nil {
		n.all.t.Fatal(err)
	}
	for shard := range n.given {
		n.given[shard] = int(n.s.Applied(byte(shard)))
	}
}

// restart ends the process of a replica, and perhaps the power of its machine.
func (n *replica) restart() {
	n.all.disown(n)
	if n.all.r.IntN(2) == 0 {
		n.machine = n.machine.Crash(n.all.r)
	}
	if err := n.s.Close(); err != nil {
		n.all.t.Error(err)
	}
	n.open()
}

// give gives a store some entries of each log, or all.
func (a *replicas) give(n *replica, all bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for shard, log := range a.logs {
		to := len(log)
		if missing := to - n.given[shard]; !all && missing > 0 {
			to -= a.r.IntN(missing + 1)
		}
		for ; n.given[shard] < to; n.given[shard]++ {
			n.s.Apply(byte(shard), uint64(n.given[shard]+1), log[n.given[shard]])
		}
	}
}

func (a *replicas) disown(n *replica) {
	for shard := range a.owner {
		if a.owner[shard] == n {
			a.owner[shard] = nil
			n.s.Lose(byte(shard))
		}
	}
}

// move gives a shard to another store. Its old owner may learn that later.
func (a *replicas) move(shard byte) {
	old := a.owner[shard]
	n := a.nodes[a.r.IntN(len(a.nodes))]
	a.epoch++
	a.owner[shard] = n
	n.s.Gain(shard, a.epoch, time.Now())
	for waiting := true; waiting; {
		for _, other := range a.nodes {
			a.give(other, other == n)
		}
		synctest.Wait()
		select {
		case got := <-n.ready:
			waiting = got != shard
		default:
			time.Sleep(50 * time.Millisecond) // until the store proposes again
		}
	}
	if old != nil && old != n {
		old.s.Lose(shard)
	}
}

// load replaces a shard of a replica by that of another one.
func (a *replicas) load(shard byte) {
	from, to := a.nodes[a.r.IntN(3)], a.nodes[a.r.IntN(3)]
	if from == to || a.owner[shard] == to {
		return
	}
	var b bytes.Buffer
	if err := from.s.Export(&b, shard); err != nil {
		a.t.Fatal(err)
	}
	whole := b.Bytes()
	if a.r.IntN(3) == 0 {
		cut, before := a.r.IntN(len(whole)), to.s.Applied(shard)
		err := to.s.Import(bytes.NewReader(whole[:cut]), shard)
		if !errors.Is(err, a.errCut) {
			a.t.Errorf("%d of %d bytes are accepted: %v", cut, len(whole), err)
		}
		if to.s.Applied(shard) != before {
			a.t.Error("a failed import has changed the shard")
		}
	}
	if err := to.s.Import(&b, shard); err != nil {
		a.t.Fatal(err)
	}
	to.given[shard] = int(to.s.Applied(shard))
}

// commit commits the commands to the owners of their shards. It ignores what fails because a shard
// has another owner.
func (a *replicas) commit(tx *store.Tx) {
	done := make(chan error, 1)
	tx.Done = func(err error) { done <- err }
	owner := a.owner[tx.Commands[0].Shard()]
	owner.s.Commit(tx)
	for {
		select {
		case err := <-done:
			if err != nil && !errors.Is(err, store.ErrNotOwner) {
				a.t.Error(err)
			}
			return
		default:
			a.give(owner, true)
			a.give(a.nodes[a.r.IntN(3)], false)
			time.Sleep(20 * time.Millisecond)
		}
	}
}

func (a *replicas) attach(id string) store.Attached {
	type answer struct {
		at  store.Attached
		err error
	}
	done := make(chan answer, 1)
	owner := a.owner[store.ShardOf(id)]
	owner.s.Attach(a.t.Context(), store.Attach{
		ClientID: id, Keep: true, Expiry: store.ExpiryNever, Now: time.Now(),
		Clean: a.r.IntN(5) == 0,
	}, func(at store.Attached, err error) { done <- answer{at, err} })
	for {
		select {
		case ans := <-done:
			if ans.err != nil {
				a.t.Error(ans.err)
			}
			return ans.at
		default:
			a.give(owner, true)
			time.Sleep(20 * time.Millisecond)
		}
	}
}

func testReplicas(t *testing.T, seed uint64, machine func() ReplicaMachine, errCut error) {
	a := &replicas{
		t: t, r: rand.New(rand.NewPCG(seed, 7)), losses: rand.New(rand.NewPCG(seed, 9)),
		errCut: errCut,
	}
	for i := range a.nodes {
		a.nodes[i] = &replica{all: a, machine: machine(), ready: make(chan byte, store.Shards)}
		a.nodes[i].open()
	}
	program := newCommands(rand.New(rand.NewPCG(seed, 8)), a.attach)
	shards := program.Shards()
	for _, shard := range shards {
		a.move(shard)
	}
	for range 200 {
		switch a.r.IntN(40) {
		case 0:
			a.move(shards[a.r.IntN(len(shards))])
			program.Forget()
		case 1:
			n := a.nodes[a.r.IntN(3)]
			n.restart()
			for _, shard := range shards {
				if a.owner[shard] == nil {
					a.move(shard)
				}
			}
			program.Forget()
		case 2:
			a.load(shards[a.r.IntN(len(shards))])
		default:
			program.Step(a.commit)
		}
	}
	for _, n := range a.nodes {
		a.give(n, true)
	}
	time.Sleep(time.Second)
	for _, n := range a.nodes { // what was proposed again meanwhile
		a.give(n, true)
	}
	time.Sleep(time.Second)
	for _, shard := range shards {
		var hashes []string
		for _, n := range a.nodes {
			sum, index, err := n.s.Hash(shard)
			if err != nil {
				t.Fatal(err)
			}
			hashes = append(hashes, fmt.Sprintf("%x at %d", sum[:4], index))
		}
		if hashes[0] != hashes[1] || hashes[0] != hashes[2] {
			t.Errorf("shard %d is not equal: %s", shard, strings.Join(hashes, ", "))
		}
	}
	for _, n := range a.nodes {
		if err := n.s.Close(); err != nil {
			t.Error(err)
		}
	}
}
