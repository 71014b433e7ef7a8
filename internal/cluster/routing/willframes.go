package routing

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

func appendBool(b []byte, value bool) []byte {
	if value {
		return append(b, 1)
	}
	return append(b, 0)
}

func appendNumbers(b []byte, all ...uint64) []byte {
	for _, number := range all {
		b = binary.AppendUvarint(b, number)
	}
	return b
}

func encodeWill(w *store.Will) []byte {
	m := w.Message
	size := int(m.Size()) + len(m.ClientID) + len(m.Username) + len(m.Listener) + 24
	return wire.AppendWill(appendBool(make([]byte, 0, size), w.HasExpiry), w)
}

func decodeWill(data []byte) (*store.Will, error) {
	d := wire.Decoder{P: data}
	w := d.Will(d.Byte() != 0)
	return w, d.Err()
}

func appendWills(b []byte, all []*will) []byte {
	for _, w := range all {
		b = wire.AppendText(wire.AppendText(appendNumbers(b, w.number, w.claim), w.key), w.data)
	}
	return b
}

// readWills reads to the end of a frame.
func readWills(d *wire.Decoder) (all []*will) {
	for len(d.P) > 0 {
		all = append(all, &will{
			number: d.Uint(), claim: d.Uint(), key: d.Text(), data: slices.Clone(d.Bytes(d.Uint())),
		})
	}
	return all
}

// newWill is the will of a new connection, which its origin sends to the keepers of its shard.
type newWill struct {
	origin, position, highest uint64 // They are as in willSet.
	will                      *will
}

// newWillFlags are two bytes of a frameWills that never vary.
const newWillFlags = "\x00\x01"

func (n newWill) frame() []byte {
	b := appendNumbers([]byte{frameWills}, n.origin, n.position, n.highest)
	return appendWills(append(b, newWillFlags...), []*will{n.will})
}

func readNewWill(d *wire.Decoder) newWill {
	n := newWill{origin: d.Uint(), position: d.Uint(), highest: d.Uint()}
	flags, wills := d.Bytes(uint64(len(newWillFlags))), readWills(d)
	if string(flags) != newWillFlags || len(wills) != 1 {
		d.Bad = true
		return n
	}
	n.will = wills[0]
	return n
}

// shardPart has some wills of one shard of a set. The parts of a shard follow each other at once.
type shardPart struct {
	shardVersion
	origin uint64
	shard  byte
	last   bool
	wills  []*will
}

func (p *shardPart) frame() []byte {
	b := appendNumbers([]byte{frameShardPart, p.shard}, p.origin, p.position, p.highest)
	return appendWills(appendBool(b, p.last), p.wills)
}

func readShardPart(d *wire.Decoder) *shardPart {
	return &shardPart{
		shard: d.Byte(), origin: d.Uint(),
		shardVersion: shardVersion{position: d.Uint(), highest: d.Uint()},
		last:         d.Byte() != 0, wills: readWills(d),
	}
}

// shardPositions has the position of each shard in a copy of a set, or 0.
type shardPositions struct {
	origin    uint64
	positions [store.Shards]uint64
}

func (p *shardPositions) frame() []byte {
	return appendNumbers(numberFrame(framePositions, p.origin), p.positions[:]...)
}

func readPositions(d *wire.Decoder) *shardPositions {
	p := &shardPositions{origin: d.Uint()}
	for i := range p.positions {
		p.positions[i] = d.Uint()
	}
	return p
}

func shardsFrame(kind byte, shards *store.ShardSet) []byte {
	return wire.AppendShards([]byte{kind}, shards)
}

func copiedFrame(origin, number uint64) []byte {
	return append(appendNumbers([]byte{frameCopied}, origin, number), 1)
}

func discardFrame(shard byte, number, position uint64) []byte {
	return appendNumbers([]byte{frameDiscard, shard}, number, position)
}

func positionFrame(origin, position uint64) []byte {
	return appendNumbers([]byte{framePosition}, origin, position)
}

func (r *publishRequest) frame() []byte {
	return appendWills(appendNumbers([]byte{framePublish, r.shard}, r.origin, r.upTo), r.wills)
}

func entryFrame(shard byte, e *ledgerEntry) []byte { return e.append([]byte{frameEntry, shard}) }

func (e *ledgerEntry) append(b []byte) []byte {
	b = appendNumbers(b, e.origin, e.upTo, uint64(len(e.numbers)))
	return appendNumbers(b, slices.Sorted(maps.Keys(e.numbers))...)
}

func readEntry(d *wire.Decoder) *ledgerEntry {
	e := &ledgerEntry{origin: d.Uint(), upTo: d.Uint(), numbers: map[uint64]time.Time{}}
	now := time.Now()
	for n := d.Uint(); n > 0 && !d.Bad; n-- {
		e.numbers[d.Uint()] = now
	}
	return e
}

func recentFrame(all map[uint64]uint64) []byte {
	b := []byte{frameRecent}
	for digest, claim := range all {
		b = binary.AppendUvarint(binary.BigEndian.AppendUint64(b, digest), claim)
	}
	return b
}

func readRecent(d *wire.Decoder) map[uint64]uint64 {
	all := make(map[uint64]uint64)
	for len(d.P) > 0 {
		digest := d.Fixed()
		all[digest] = d.Uint()
	}
	return all
}

func replacedFrame(claim uint64, key string) []byte {
	return wire.AppendText(numberFrame(frameReplaced, claim), key)
}

const ledgerVersion = 1

func encodeLedger(all []*ledgerEntry) []byte {
	b := []byte{ledgerVersion}
	for _, e := range all {
		b = e.append(b)
	}
	return b
}

// decodeLedger reads the stored ledger of a shard, which lists the wills of its clients that are
// published or never will be. Each entry is for the wills of one node, their origin. The ledger is
// empty if there is no data.
func decodeLedger(data []byte) (all []*ledgerEntry, err error) {
	if len(data) == 0 {
		return nil, nil
	}
	d := &wire.Decoder{P: data}
	if v := d.Byte(); v != ledgerVersion {
		return nil, fmt.Errorf("the ledger of wills has version %d, expected %d", v, ledgerVersion)
	}
	// d.P is what is left to read, and a malformed entry empties it.
	for len(d.P) > 0 {
		all = append(all, readEntry(d))
	}
	return all, d.Err()
}
