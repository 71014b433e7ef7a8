package disk

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/uniomq/unio/store"
)

// A key begins with its shard, and then its kind. So all keys of a shard are next to each other,
// and a shard can be copied or removed as one range. If the key belongs to a session, the number of
// the session follows, which is its Ref without the shard. Numbers in keys are big-endian, so that
// they sort by value.
const (
	// in shard 0: the version of the format. It belongs to the whole folder and sorts before all
	// keys of the shard
	kindFormat       = 0
	kindState        = 'N' // of the shard itself: see shardState
	kindSession      = 'S' // number
	kindSubscription = 'U' // number, filter
	// number, packet id: a QoS 2 message from the client, not yet released; the value is its
	// digest, or empty
	kindReceived = 'I'
	kindProgress = 'P' // number: up to which delivery the queue was sent
	kindEntry    = 'Q' // number, ordinal: a delivery
	kindReleased = 'L' // number, ordinal: PUBREC has come for it
	kindBody     = 'B' // number of its own: a message that several entries of the shard refer to
	kindRetained = 'R' // topic
	// number: an ended session that still has keys; the value is the ordinal up to which deliveries
	// may have been sent, without a record of it
	kindGarbage = 'G'
	kindParcel  = 'O' // number: what waits in the outbox of the shard
	kindSource  = 'K' // source: the highest number that store.Once has seen of it
	kindValue   = 'V' // length of the table's name, table, key: a value
)

var formatKey = []byte{0, kindFormat}

// Format 1 has its version in firstFormatKey, and its release takes a store without that key for a
// new one. So every store has the key. It is too short to have a kind: fenceKey comes just before
// it, so that the cursor of release 0.2.0 seeks over it. Neither belongs to a shard.
var (
	firstFormatKey = []byte{'F'}
	fenceKey       = []byte{'F' - 1, 0xFF}
)

// checkKey returns an error for a key of an unknown kind, or of the wrong length for its kind.
func checkKey(key []byte) error {
	ok := false
	if len(key) >= headSize {
		switch key[1] {
		case kindState:
			ok = len(key) == headSize
		case kindSession, kindProgress, kindBody, kindGarbage:
			ok = len(key) == refSize
		case kindEntry, kindReleased:
			ok = len(key) == entrySize
		case kindReceived:
			ok = len(key) == refSize+2
		case kindParcel, kindSource:
			ok = len(key) == headSize+8
		case kindSubscription:
			ok = len(key) >= refSize
		case kindRetained, kindValue:
			ok = true
		default:
			ok = bytes.Equal(key, formatKey) || bytes.Equal(key, fenceKey)
		}
	}
	if !ok {
		return fmt.Errorf("%w: format %d has no key like %.40q; %s",
			ErrDamaged, format, key, ifDamaged)
	}
	return nil
}

// ofSession has the kinds of keys that an ended session may have left, in the order of their
// deletion. kindProgress comes after kindEntry, because the cleaner needs to know how far the queue
// was sent as long as there are entries.
var ofSession = [...]byte{kindEntry, kindSubscription, kindReceived, kindProgress, kindReleased}

const (
	headSize   = 1 + 1 // shard and kind
	numberSize = 7
	refSize    = headSize + numberSize
	entrySize  = refSize + 8
)

func refKey(buf []byte, kind byte, ref store.Ref) []byte {
	buf = binary.BigEndian.AppendUint64(append(buf[:0], 0), uint64(ref))
	buf[0], buf[1] = buf[1], kind // the first byte of the Ref is the shard
	return buf
}

func entryKey(buf []byte, kind byte, ref store.Ref, ordinal uint64) []byte {
	return binary.BigEndian.AppendUint64(refKey(buf, kind, ref), ordinal)
}

func receivedKey(buf []byte, ref store.Ref, id uint16) []byte {
	return binary.BigEndian.AppendUint16(refKey(buf, kindReceived, ref), id)
}

func subscriptionKey(buf []byte, ref store.Ref, filter string) []byte {
	return append(refKey(buf, kindSubscription, ref), filter...)
}

func stateKey(shard byte) []byte { return []byte{shard, kindState} }

// numberedKey returns a key of the shard of ref that belongs to no session.
func numberedKey(buf []byte, kind byte, ref store.Ref, number uint64) []byte {
	return binary.BigEndian.AppendUint64(append(buf[:0], ref.Shard(), kind), number)
}

func retainedKey(buf []byte, topic string) []byte {
	return append(append(buf[:0], store.ShardOf(topic), kindRetained), topic...)
}

// valueKey returns the key of a value. The length comes before the name of the table, so no key of
// a table begins like those of another one.
func valueKey(buf []byte, shard byte, table, key string) []byte {
	buf = binary.AppendUvarint(append(buf[:0], shard, kindValue), uint64(len(table)))
	return append(append(buf, table...), key...)
}

// refOf returns the Ref of the session that a key belongs to, or the id of a body.
func refOf(key []byte) store.Ref {
	if len(key) < refSize {
		return 0
	}
	return store.RefOf(key[0], store.Ref(binary.BigEndian.Uint64(key[1:])).Number())
}

// ordinalOf returns the ordinal in the key of an entry.
func ordinalOf(key []byte) uint64 {
	if len(key) != entrySize {
		return 0
	}
	return binary.BigEndian.Uint64(key[refSize:])
}

// prefixEnd returns a bound after all keys that begin with a prefix.
func prefixEnd(prefix []byte) []byte {
	n := len(prefix)
	for prefix[n-1] == 0xFF { // the second byte is a kind, which is less
		n--
	}
	end := bytes.Clone(prefix[:n])
	end[n-1]++
	return end
}
