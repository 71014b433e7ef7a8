package disk

import (
	"errors"
	"testing"
	"time"

	"github.com/uniomq/unio/store"
)

// silentLog is a Replicator that counts the entries, and gives none back.
type silentLog struct{ entries int }

func (l *silentLog) Propose(byte, []byte) { l.entries++ }

func TestAnEntryIsRepeatedUntilItComesBack(t *testing.T) {
	t.Parallel()
	log := new(silentLog)
	p := proposer{replicator: log, memory: 64 << 20, scratch: new([]byte)}
	p.gain(3, 7, time.Time{})
	confirm := func() { p.confirm(p.owned[3]) }
	for i, step := range []struct {
		do   func()
		want int
	}{{p.proposeDue, 1}, {p.repeat, 1}, {p.repeat, 2}, {confirm, 2}, {p.repeat, 2}} {
		step.do()
		if log.entries != step.want {
			t.Errorf("after step %d, %d entries were proposed", i, log.entries)
		}
	}
	if p.proposedBytes != 0 {
		t.Errorf("%d bytes still count as proposed", p.proposedBytes)
	}
}

func TestATransactionFailsWhenItsShardIsLost(t *testing.T) {
	t.Parallel()
	p := proposer{replicator: new(silentLog), memory: 64 << 20, scratch: new([]byte)}
	shard, tx, g := store.ShardOf("key"), new(store.Tx), new(group)
	p.gain(shard, 7, time.Time{})
	p.owned[shard].open = true
	if err := errors.Join(tx.Put("table", "key", nil), p.addTx(g, tx)); err != nil {
		t.Fatal(err)
	}
	p.proposeDue()
	if len(g.works) != 0 {
		t.Fatal("the transaction is done before its entry has come back")
	}
	p.lose(g, shard, store.ErrNotOwner)
	if len(g.works) != 1 || !errors.Is(g.works[0].err, store.ErrNotOwner) || p.proposedBytes != 0 {
		t.Errorf("the results are %+v, and %d bytes count as proposed", g.works, p.proposedBytes)
	}
}
