package bench

import (
	"encoding/binary"
	"sync"
)

// stampSize is the size in bytes of the stamp, which identifies a message. The stamp is at the
// beginning of the payload. It consists of the publisher's number and the message's sequence
// number, both big-endian.
const stampSize = 8

func putStamp(payload []byte, publisher, seq uint32) {
	binary.BigEndian.PutUint32(payload, publisher)
	binary.BigEndian.PutUint32(payload[4:], seq)
}

func stamp(payload []byte) (publisher, seq uint32) {
	return binary.BigEndian.Uint32(payload), binary.BigEndian.Uint32(payload[4:])
}

// verdict says whether a received message is new.
type verdict uint8

const (
	fresh     verdict = iota // new, and in order
	late                     // new, but it arrived after a message that was sent later
	duplicate                // the subscriber has received it before
)

// book records which messages a subscriber has received.
type book interface {
	// arrive records a received message.
	arrive(publisher, seq uint32) verdict
	// lost returns how many messages of a publisher did not arrive. The publisher has sent the
	// sequence numbers 0 to sent-1. The caller calls it when no more messages arrive. If several
	// subscribers share the messages, only the book of the first one counts the lost messages, and
	// the others return 0.
	lost(publisher, sent uint32) int
}

// ledger records which sequence numbers of one publisher have arrived. Sequence numbers overflow
// and begin again at 0, so they are compared by their distance.
type ledger struct {
	next    uint32              // the number after the highest one that has arrived
	missing map[uint32]struct{} // numbers below next that have not arrived; nil until the first gap
}

func (l *ledger) arrive(seq uint32) verdict {
	ahead := int32(seq - l.next)
	if ahead < 0 {
		if _, gap := l.missing[seq]; !gap {
			return duplicate
		}
		delete(l.missing, seq)
		return late
	}
	for ; l.next != seq; l.next++ {
		if l.missing == nil {
			l.missing = map[uint32]struct{}{}
		}
		l.missing[l.next] = struct{}{}
	}
	l.next++
	return fresh
}

func (l *ledger) lost(sent uint32) int { return len(l.missing) + int(sent-l.next) }

// ownBook is the book of a subscriber that receives all messages of its publishers. These are the
// publishers first to first+len(ledgers)-1.
type ownBook struct {
	first   uint32
	ledgers []ledger
}

func (b *ownBook) arrive(publisher, seq uint32) verdict {
	return b.ledgers[publisher-b.first].arrive(seq)
}

func (b *ownBook) lost(publisher, sent uint32) int {
	if i := publisher - b.first; i < uint32(len(b.ledgers)) {
		return b.ledgers[i].lost(sent)
	}
	return 0
}

// pool records the messages that a group of subscribers has received. Each message goes to one of
// them.
type pool struct {
	mu      sync.Mutex
	ledgers []ledger
}

// shareBook is the book of one subscriber in such a group. The messages that this subscriber
// receives must be in order. Between the subscribers there is no order.
type shareBook struct {
	pool  *pool
	first bool // this book counts the lost messages of the whole group
	// by publisher: the number after the highest one that this subscriber has received
	next []uint32
}

func (b *shareBook) arrive(publisher, seq uint32) verdict {
	b.pool.mu.Lock()
	v := b.pool.ledgers[publisher].arrive(seq)
	b.pool.mu.Unlock()
	if v == duplicate {
		return v
	}
	if int32(seq-b.next[publisher]) < 0 {
		return late
	}
	b.next[publisher] = seq + 1
	return fresh
}

func (b *shareBook) lost(publisher, sent uint32) int {
	if !b.first {
		return 0
	}
	b.pool.mu.Lock()
	defer b.pool.mu.Unlock()
	return b.pool.ledgers[publisher].lost(sent)
}

// setBook is the book of a subscriber that receives retained messages. They have no order.
type setBook struct {
	publishers uint32
	// one bit for each message; the bit for publisher p and sequence number s is s*publishers+p
	seen []uint64
}

func newSetBook(publishers, messages int) *setBook {
	perPublisher := (messages + publishers - 1) / publishers
	return &setBook{
		publishers: uint32(publishers), seen: make([]uint64, (perPublisher*publishers+63)/64),
	}
}

func (b *setBook) arrive(publisher, seq uint32) verdict {
	i := seq*b.publishers + publisher
	if b.seen[i/64]&(1<<(i%64)) != 0 {
		return duplicate
	}
	b.seen[i/64] |= 1 << (i % 64)
	return fresh
}

func (b *setBook) lost(publisher, sent uint32) int {
	n := 0
	for s := range sent {
		if i := s*b.publishers + publisher; b.seen[i/64]&(1<<(i%64)) == 0 {
			n++
		}
	}
	return n
}
