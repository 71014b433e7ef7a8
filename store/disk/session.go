package disk

import (
	"encoding/binary"
	"time"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// session is what the store knows of each stored session without reading the disk. Only the
// committer uses it.
type session struct {
	key       string // store.Key
	ref       store.Ref
	expires   time.Time // zero: never, or attached
	epoch     uint64    // of the shard when the session was attached
	username  string    // It counts only with knowsUser.
	expiry    uint32
	attached  bool
	knowsUser bool
	// was attached when the epoch of the shard ended, and no command has changed it since
	crashed     bool
	hasLeft     bool   // awaySince is the time of a Detach.
	mayHaveKeys bool   // may have other keys than its own record: see machine.remove
	uncertain   uint64 // deliveries up to this ordinal may have been sent, without a record of it
	// awaySince is when a session that never expires has lost its connection, in milliseconds since
	// 1970: the time of its Detach, or the beginning of the epoch when crashed is cleared. It is 0
	// for all others, and from the next attach on.
	awaySince int64
	will      *store.Will
	received  map[uint16]uint64
	queue     *queue  // nil until it is needed
	window    *window // nil: the session was not attached in this process
}

func (s *session) expired(now time.Time) bool {
	return !s.expires.IsZero() && !now.Before(s.expires)
}

// kept returns the session as a store.Session, without its subscriptions.
func (s *session) kept() store.Session {
	id, point := store.SplitKey(s.key)
	kept := store.Session{
		Ref: s.ref, ClientID: id, MountPoint: point, Expiry: s.expiry, ExpiresAt: s.expires,
		Will: s.will, Username: s.username, KnowsUser: s.knowsUser,
	}
	if s.hasLeft {
		kept.LeftAt = time.UnixMilli(s.awaySince)
	} else if s.awaySince != 0 {
		kept.AbandonedAt = time.UnixMilli(s.awaySince)
	}
	return kept
}

// setUser must be called after the will is set. A record with a will has the username only there.
func (s *session) setUser(name string, isKnown bool) {
	s.username = ""
	s.knowsUser = isKnown && (s.will == nil || s.will.Message.Username == name)
	if s.knowsUser {
		s.username = name
	}
}

// abandon notes that the connection of the session has ended at a time, together with the process
// that had it. The record on the disk still says that the session is attached. So abandon must give
// the same result when the record is read again.
func (s *session) abandon(at time.Time) {
	s.crashed, s.attached = true, false
	if s.expiry != store.ExpiryNever {
		s.expires = at.Add(seconds(s.expiry))
	}
	if s.will != nil {
		w := *s.will
		w.At = at.Add(seconds(w.Delay))
		s.will = &w
	}
}

// restoreReceived reads the packet id of a message at QoS 2 that the client has not released.
func (s *session) restoreReceived(key, value []byte) error {
	if len(key) != refSize+2 {
		return wire.ErrMalformed
	}
	if s.received == nil {
		s.received = make(map[uint16]uint64)
	}
	var digest uint64 // 0: the message was imported
	if len(value) == 8 {
		digest = binary.BigEndian.Uint64(value)
	}
	s.received[binary.BigEndian.Uint16(key[refSize:])] = digest
	return nil
}
