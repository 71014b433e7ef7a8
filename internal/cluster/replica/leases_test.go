package replica

import (
	"testing"
	"time"
)

// ownedShards is a shardOwner that has the epoch of each shard that the node owns.
type ownedShards map[byte]uint64

func (o ownedShards) Gain(shard byte, epoch uint64, _ time.Time) { o[shard] = epoch }
func (o ownedShards) Lose(shard byte)                            { delete(o, shard) }

func TestALeaseThatIsNotRenewedEndsForGood(t *testing.T) {
	t.Parallel()
	owned := ownedShards{}
	l := leases{store: owned, duration: 2}
	l.grant(1, 7)
	l.grant(2, 8)
	for range 3 {
		l.renew(2)
		l.advance()
	}
	l.renew(1)
	if l.holds(1) || !l.holds(2) || owned[1] != 0 || owned[2] != 8 {
		t.Errorf("the node owns %v", owned)
	}
	if l.overdue() == nil {
		t.Error("a loop that was not seen for the time of a lease is not overdue")
	}
}
