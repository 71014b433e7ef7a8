package storetest

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// A ShardedMachine has a store with a log for each shard. Its commands have an order only within a
// shard, and a crash may keep a transaction in only some of its shards.
type ShardedMachine interface {
	Machine
	// BeforeProposal makes the open store call fn each time before it adds to the log of a shard.
	// fn may call Crash.
	BeforeProposal(fn func())
}

// crash is a machine after a power cut in the middle of a program.
type crash struct {
	Machine
	// the commands up to acked must have survived, and those from sent on cannot have
	acked, sent int
}

// testCrashes executes random programs and cuts the power in the middle of each. The store must
// then have the state after one of the commands. This must be the last acknowledged command or a
// later one. On a ShardedMachine it may be another command for each shard, and the test goes on
// until a crash has come between two shards of a transaction.
func testCrashes(t *testing.T, m Machine) {
	const programs, mostPrograms = 12, 200
	r := testenv.Random(t)
	model := newModel()
	_, sharded := m.(ShardedMachine)
	for i, torn := 0, !sharded; i < programs || !torn; i++ {
		if i == mostPrograms {
			t.Fatal("no crash has come between two shards of a transaction")
		}
		f, _ := begin(t, m)
		p := &program{f: f, r: r, model: model, states: []string{model.String()}}
		c := p.run(m)
		f.close()
		f, rec := begin(t, c.Crash(r)) // a copy, because observe changes the store
		got, err := observe(f, rec)
		if err != nil {
			t.Fatal(err)
		}
		f.close()
		allowed := p.models[c.acked:c.sent]
		model = lastEqual(allowed, got, func(byte) bool { return true })
		if model == nil && sharded {
			model, torn = byShard(allowed, got), true
		}
		if model == nil {
			t.Fatalf("after a crash after command %d, of which %d were acknowledged, there is\n%s\n"+
				"want\n%s\nor later", c.sent-1, c.acked, got, p.states[c.acked])
		}
		m = c.Machine
	}
}

// run executes a random program, and cuts the power of a copy of the machine meanwhile. For a
// ShardedMachine that is just before one of its proposals.
func (p *program) run(m Machine) (c crash) {
	const length = 120
	crashAt, r := p.r.IntN(length), rand.New(rand.NewPCG(p.r.Uint64(), 0))
	cut := sync.OnceFunc(func() {
		c.acked = int(p.acked.Load())
		c.Machine = m.Crash(r)
		c.sent = int(p.noted.Load())
	})
	sharded, isSharded := m.(ShardedMachine)
	if isSharded {
		left := crashAt
		sharded.BeforeProposal(func() {
			if left--; left < 0 {
				cut()
			}
		})
	}
	for i := range length {
		if p.step(); i == crashAt && !isSharded {
			cut()
		}
	}
	p.wait()
	cut()          // if there were fewer proposals
	if isSharded { // an Attach is noted only after its proposal
		c.sent = min(max(c.sent, 1)+1, len(p.states))
	}
	return c
}

// lastEqual returns what the last of the models that is equal to got in some shards has in them, or
// nil.
func lastEqual(models []*model, got *model, in func(shard byte) bool) *model {
	want := newModel().add(got, in).String()
	for _, m := range slices.Backward(models) {
		if part := newModel().add(m, in); part.String() == want {
			return part
		}
	}
	return nil
}

// byShard returns a model that is equal to got, and has each shard from one of the models, or nil.
func byShard(models []*model, got *model) *model {
	used := make(map[byte]bool)
	for _, m := range append(slices.Clone(models), got) {
		m.shards(used)
	}
	all := newModel()
	for shard := range used {
		in := func(n byte) bool { return n == shard }
		part := lastEqual(models, got, in)
		if part == nil {
			return nil
		}
		all.add(part, in)
	}
	return all
}
