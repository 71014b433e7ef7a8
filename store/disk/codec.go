package disk

import (
	"encoding/binary"
	"fmt"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// entry is a delivery in a session's queue, on the disk and in memory.
type entry struct {
	ordinal uint64
	total   uint64 // bytes of all messages up to this one since the beginning of the queue
	// id of the body if several entries of the shard share the message; 0: the message is in the
	// entry
	body    store.Ref
	message *store.Message // nil: the owner has it, or it was not read
	group   string         // as in store.Delivery
	subID   uint32
	id      uint16 // the last packet id in use; at QoS 0 that of an earlier entry
	qos     byte
	retain  bool
	state   store.State
	settled bool
}

// Flags of an entry, besides wire.FlagRetain. Entries without flagGroup have the same format as
// those of versions before flagGroup.
const (
	flagShared = 1 << 3 // the message is in a body
	flagGroup  = 1 << 4
)

func appendEntry(b []byte, e *entry) []byte {
	flags := e.qos
	if e.retain {
		flags |= wire.FlagRetain
	}
	if e.body != 0 {
		flags |= flagShared
	}
	if e.group != "" {
		flags |= flagGroup
	}
	b = binary.AppendUvarint(append(b, flags), uint64(e.id))
	b = binary.AppendUvarint(b, uint64(e.subID))
	b = binary.AppendUvarint(b, e.total)
	if e.group != "" {
		b = wire.AppendText(b, e.group)
	}
	if e.body != 0 {
		return binary.AppendUvarint(b, e.body.Number())
	}
	return wire.AppendMessage(b, e.message)
}

// decodeEntry decodes an entry of a session. If the message is in a body, the caller must read it.
func decodeEntry(ref store.Ref, ordinal uint64, p []byte, withMessage bool) (entry, error) {
	d := wire.Decoder{P: p}
	flags := d.Byte()
	e := entry{ordinal: ordinal, qos: flags & 3, retain: flags&wire.FlagRetain != 0}
	e.id, e.subID, e.total = uint16(d.Uint()), uint32(d.Uint()), d.Uint()
	if flags&flagGroup != 0 {
		e.group = d.Text()
	}
	switch {
	case flags&flagShared != 0:
		e.body = store.RefOf(ref.Shard(), d.Uint())
	case withMessage:
		e.message = d.Message()
	}
	if ordinal == 0 {
		d.Bad = true
	}
	return e, d.Err()
}

// progress says up to which delivery a queue was sent, and the totals there. So the length of a
// queue is known without reading it.
type progress struct {
	ordinal uint64
	total   uint64
	id      uint16
}

func appendProgress(b []byte, p progress) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(binary.AppendUvarint(b, p.ordinal), p.total),
		uint64(p.id))
}

func decodeProgress(p []byte) (progress, error) {
	d := wire.Decoder{P: p}
	return progress{ordinal: d.Uint(), total: d.Uint(), id: uint16(d.Uint())}, d.Err()
}

const (
	flagAttached = 1 << iota
	flagWill
	flagWillExpiry
	// flagEpoch says that the epoch of an attached session is known; older versions have not stored
	// it. Any other session has awaySince in that place, where releases up to 0.5.0 ignore it.
	flagEpoch
	// flagUser says that the username is known. It is that of the will, or else ends the record.
	// So releases that do not know this flag still read the record.
	flagUser
	// flagLeft says that awaySince is the time of a Detach.
	flagLeft
)

// appendSession appends the record of a session, without its subscriptions and its queue.
func appendSession(b []byte, s *session) []byte {
	var flags byte
	if s.attached {
		flags |= flagAttached | flagEpoch
	} else if s.awaySince != 0 {
		flags |= flagEpoch
	}
	if s.will != nil {
		flags |= flagWill
		if s.will.HasExpiry {
			flags |= flagWillExpiry
		}
	}
	if s.knowsUser {
		flags |= flagUser
	}
	if s.hasLeft {
		flags |= flagLeft
	}
	b = binary.AppendUvarint(append(b, flags), uint64(s.expiry))
	b = binary.AppendUvarint(wire.AppendTime(b, s.expires), s.uncertain)
	if s.attached {
		b = binary.AppendUvarint(b, s.epoch)
	} else if s.awaySince != 0 {
		b = binary.AppendUvarint(b, uint64(s.awaySince))
	}
	b = wire.AppendText(b, s.key)
	if s.will != nil {
		return wire.AppendWill(b, s.will)
	}
	return append(b, s.username...)
}

func decodeSession(ref store.Ref, p []byte) (*session, error) {
	d := wire.Decoder{P: p}
	flags := d.Byte()
	s := &session{
		ref: ref, expiry: uint32(d.Uint()), expires: d.Time(), uncertain: d.Uint(),
		attached: flags&flagAttached != 0,
	}
	switch {
	case flags&flagEpoch == 0:
	case s.attached:
		s.epoch = d.Uint()
	default:
		s.awaySince, s.hasLeft = int64(d.Uint()), flags&flagLeft != 0
	}
	s.key = d.Text()
	if flags&flagWill != 0 {
		s.will = d.Will(flags&flagWillExpiry != 0)
		s.setUser(s.will.Message.Username, flags&flagUser != 0)
	} else {
		s.setUser(string(d.P), flags&flagUser != 0)
	}
	return s, d.Err()
}

func decodeSubscription(filter string, p []byte) (store.Subscription, error) {
	d := wire.Decoder{P: p}
	return d.Subscription(filter), d.Err()
}

// decodeValue decodes the key of a value, without its shard and its kind, and copies its data.
func decodeValue(key, data []byte) (store.Value, error) {
	d := wire.Decoder{P: key}
	v := store.Value{Table: d.Text(), Key: string(d.P)}
	v.Data = append([]byte{}, data...)
	return v, d.Err()
}

// damaged returns an error that also names the key of the damaged value.
func damaged(key []byte, err error) error {
	return fmt.Errorf("key %q: %w; %s", key, err, ifDamaged)
}
