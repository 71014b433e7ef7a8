package replica

import (
	"context"
	"errors"
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// startProposer runs a changeProposer whose first entries are lost, until the test ends. It applies
// the others to the documents that it returns.
func startProposer(t *testing.T, hasLeader bool, lost int) (*changeProposer, *documents) {
	t.Helper()
	ds := &documents{all: make(map[string]Document), last: make(map[uint64]lastProposal)}
	var p *changeProposer
	p = newChangeProposer(t.Context(), 1, func() bool { return hasLeader }, func(entry []byte) {
		lost--
		if lost >= 0 {
			return
		}
		if err := ds.apply(entry, func(string, Document, uint64) {}); err != nil {
			t.Error(err)
		}
		p.noteOutcome(outcome{ds.last[1].number, ds.last[1].refused})
	})
	p.noteOutcome(outcome{})
	var running sync.WaitGroup
	running.Go(p.run)
	t.Cleanup(func() {
		p.queue.Close()
		running.Wait()
	})
	return p, ds
}

func TestALostChangeIsProposedAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p, ds := startProposer(t, true, 2)
		c := Change{Name: "users", Kind: Replace, Data: make([]byte, 2*maxPart()+1)}
		err := p.change(t.Context(), c)
		if got := len(ds.all["users"].Data); err != nil || got != len(c.Data) {
			t.Errorf("%d of %d bytes have arrived: %v", got, len(c.Data), err)
		}
		if err := p.change(t.Context(), c); !errors.Is(err, ErrOutdated) {
			t.Errorf("a change of the old version returns %v", err)
		}
	})
}

func TestATimeoutSaysWhetherTheChangeMayStillCome(t *testing.T) {
	t.Parallel()
	for hasLeader, want := range map[bool]error{false: ErrTooFew, true: ErrUncertain} {
		synctest.Test(t, func(t *testing.T) {
			p, _ := startProposer(t, hasLeader, math.MaxInt)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if err := p.change(ctx, Change{}); !errors.Is(err, want) {
				t.Errorf("with a leader: %v; got %v, want %v", hasLeader, err, want)
			}
		})
	}
}
