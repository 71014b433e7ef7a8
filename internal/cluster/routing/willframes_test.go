package routing

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/store"
)

// willFrames returns one of each kind.
func willFrames(m *store.Message) [][]byte {
	data := encodeWill(&store.Will{Message: m, Delay: 3, Expiry: 4, HasExpiry: true})
	all, now := []*will{{number: 300, claim: 5, key: "dev", data: data}}, time.Now()
	whole := &shardPart{
		origin: 9, shard: 7, shardVersion: shardVersion{400, 301}, last: true, wills: all,
	}
	return [][]byte{
		newWill{origin: 9, position: 400, highest: 301, will: all[0]}.frame(),
		copiedFrame(9, 301), discardFrame(7, 300, 401), positionFrame(9, 401),
		(&publishRequest{origin: 9, shard: 7, upTo: 301, wills: all}).frame(),
		entryFrame(7, &ledgerEntry{
			origin: 9, upTo: 2, numbers: map[uint64]time.Time{300: now, 4: now},
		}),
		recentFrame(map[uint64]uint64{digest("dev"): 1000}),
		replacedFrame(5, "dev"), numberFrame(frameTime, 300),
		stamped(300, numberFrame(frameBarrier, 300)),
		whole.frame(),
		(&shardPositions{origin: 9, positions: [store.Shards]uint64{7: 400}}).frame(),
		shardsFrame(frameKeep, &store.ShardSet{1, 2}),
	}
}

func TestALedgerKeepsItsFormat(t *testing.T) {
	encode := func(all []*ledgerEntry) []byte {
		keys := ledgerKeys()
		return fmt.Appendf(nil, "%s %s %s %x\n", ledgerTable, keys[0], keys[255], encodeLedger(all))
	}
	all := []*ledgerEntry{
		{origin: 8, upTo: 7}, {origin: 9, numbers: map[uint64]time.Time{300: {}, 4: {}}},
	}
	want := golden.Read(t, "ledger-1.txt", encode(all))
	all, err := decodeLedger(encodeLedger(all))
	if got := encode(all); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
	if _, err := decodeLedger([]byte{ledgerVersion + 1}); err == nil {
		t.Error("a later version is read")
	}
}
