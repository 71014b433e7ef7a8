package broker

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/store"
)

// LogIDs is how the ids of all logs begin.
const LogIDs = "$service/log/"

// MaxPartitions is how many logs can divide the messages of their filters among themselves.
const MaxPartitions = 16

// LogOptions describe a [Log].
type LogOptions struct {
	ID string // It begins with LogIDs.
	// Filters replace those that the log has from an earlier time. The log gets one copy of each
	// message that any of them matches, at each QoS. It gets them also while it is closed.
	Filters []string
	// OfTenant makes the filters below [TenantRoot] match as they do for the tenant's clients. So a
	// wildcard at their start does not match the tenant's topics that begin with $.
	OfTenant bool
	// With several Partitions, the log gets only topics whose [PartitionOf] is Partition.
	Partition, Partitions int
	// DropOnFullStore makes the log miss a message for which the store has no room, as a counted
	// drop. Otherwise the broker refuses the message, unless it has QoS 0.
	DropOnFullStore bool
	// When the open log has MaxMessages or MaxBytes, the broker refuses its messages as for
	// [MailboxOptions.Refuse], and counts a drop for those at QoS 0. Zero means no limit.
	MaxMessages int
	MaxBytes    int64
	// CountsPublishers adds the names of its publisher to the size of each message, because the
	// store keeps those, too. OpenLog then reads the whole log.
	CountsPublishers bool
	// MaxMessageSize makes the open log miss a larger message, as a counted drop. Zero means no
	// limit.
	MaxMessageSize int64
	// Exempt, if it is set, reports whether a full log still takes a message.
	Exempt func(m *store.Message) bool
	// Filled, if it is set, is called when the log is opened or gets a message, and is full then.
	Filled func()
	// Match, if it is set, selects among the messages of the filters while the log is open. Like
	// Exempt and Filled it must not wait, and m is valid only during the call.
	Match func(m *store.Message) bool
}

// Mailbox returns the options of the log's mailbox, which [Broker.SetFullElsewhere] takes.
func (o LogOptions) Mailbox() MailboxOptions {
	m := MailboxOptions{
		ID: o.ID, Stored: true, StoreQoS0: true, MaxMessages: None, MaxBytes: None,
		Refuse: o.MaxMessages > 0 || o.MaxBytes > 0, Filled: o.Filled, Exempt: o.Exempt,
	}
	for _, filter := range o.Filters {
		m.Filters = append(m.Filters,
			store.Subscription{Filter: filter, Options: 1, ID: uint32(routeOf(o, filter))})
	}
	if o.OfTenant && len(o.Filters) > 0 {
		m.Tenant, _ = SplitTenant(o.Filters[0])
	}
	if o.Match != nil {
		m.Match = func(msg *store.Message, _ *Memo) bool { return o.Match(msg) }
	}
	return m
}

// A Log is a stored mailbox that any number of goroutines read at any position, and whose messages
// are settled in any order. A message stays until a [Unit] settles it, however often it is read.
// The memory of a Log does not grow with its messages.
//
// The ordinals of the messages begin at 1 and have no gaps, except for settled messages. A crash
// may lose the last messages at QoS 0, and then their ordinals are used again.
//
// In a cluster, one broker has a log at a time, so open it in [Broker.RunOnOne].
type Log struct {
	o        LogOptions
	consumer Consumer // It commits the Units, and its Next is never called.
	reader   store.SpanReader
	closed   chan struct{}
	ration   atomic.Int64 // This is what is left of the argument of Ration.

	mu   sync.Mutex
	size LogSize
	// counted is the newest ordinal at the time of the opening. Messages up to it are in size
	// without a call of arrived. It is math.MaxUint64 until then.
	counted uint64
	tail    logTail
	grown   chan struct{} // It is closed by the next arrival, and nil while nobody waits.
}

// LogSize says how much a Log has.
type LogSize struct {
	Messages int64
	Bytes    int64  // This is the sum of Log.SizeOf.
	Newest   uint64 // This is the ordinal of the last message that has arrived, or 0.
}

// OpenLog opens a log of a broker, whose Store must be a [store.SpanReader], and creates it if it
// is new. It reads the messages that are older than the newest settled one, to count them.
//
// If another broker of a cluster has the log, the error wraps mqtt.UseAnotherServer.
func OpenLog(ctx context.Context, b *Broker, o LogOptions) (*Log, error) {
	reader, ok := b.store.(store.SpanReader)
	switch {
	case !ok:
		return nil, errors.New("broker: a log needs a store that is a store.SpanReader")
	case !strings.HasPrefix(o.ID, LogIDs):
		return nil, fmt.Errorf("broker: the id of a log must begin with %s: %q", LogIDs, o.ID)
	case o.Partitions > MaxPartitions || o.Partition < 0 || o.Partition >= max(o.Partitions, 1):
		return nil, fmt.Errorf("broker: there is no partition %d of %d", o.Partition, o.Partitions)
	}
	l := &Log{o: o, reader: reader, closed: make(chan struct{}), counted: math.MaxUint64}
	l.ration.Store(math.MaxInt64)
	l.consumer.unstored = &unstored{ready: make(chan struct{}, 1)}
	box := &l.consumer.mailbox
	box.o, box.consumer, box.log = o.Mailbox(), &l.consumer, l
	release, err := b.openMailbox(ctx, box)
	if err != nil {
		return nil, err
	}
	settledUpTo := box.taken.Load()
	err = l.countWaiting(settledUpTo)
	b.sessions.detachMailbox(box.sub) // The store then keeps no messages of the log in memory.
	release()
	if err == nil {
		err = l.countInherited(ctx, settledUpTo)
	}
	if err != nil {
		l.Close(false)
		return nil, err
	}
	box.noteFull()
	return l, nil
}

// countWaiting begins to count. The store knows the totals of the messages after the newest settled
// one. It does not wait for a disk, because the session is attached.
func (l *Log) countWaiting(settledUpTo uint64) error {
	box := &l.consumer.mailbox
	l.mu.Lock()
	defer l.mu.Unlock()
	waiting, err := box.b.store.Waiting(box.sub.Ref())
	l.counted = settledUpTo + uint64(waiting.Messages)
	l.size = LogSize{Messages: int64(waiting.Messages), Bytes: waiting.Bytes, Newest: l.counted}
	return err
}

// countInherited adds to the size what the totals of the store lack: the messages up to the newest
// settled one, and the publishers of the later ones.
func (l *Log) countInherited(ctx context.Context, settledUpTo uint64) error {
	span := store.Span{To: settledUpTo}
	if l.o.CountsPublishers {
		span.To = l.counted
	}
	buffer := make([]store.Delivery, 0, 256)
	for ctx.Err() == nil {
		part, err := l.Read(span, buffer)
		if err != nil || len(part) == 0 {
			return err
		}
		messages, bytes := int64(len(part)), l.sizeOfAll(part)
		for i := range part {
			// The store's totals have this message already, except for its publisher's names.
			if part[i].Ordinal > settledUpTo {
				messages--
				bytes -= part[i].Message.Size()
			}
		}
		l.addToSize(messages, bytes, 0)
		span.After = part[len(part)-1].Ordinal
	}
	return ctx.Err()
}

// SizeOf returns the bytes with which a message counts in the log.
func (l *Log) SizeOf(m *store.Message) int64 {
	if !l.o.CountsPublishers {
		return m.Size()
	}
	return m.Size() + int64(len(m.ClientID)+len(m.Username)+len(m.Listener))
}

func (l *Log) sizeOfAll(all []store.Delivery) (bytes int64) {
	for i := range all {
		bytes += l.SizeOf(all[i].Message)
	}
	return bytes
}

// addToSize changes the size. The tail must not have a gap, so it loses all up to a settled
// ordinal.
func (l *Log) addToSize(messages, bytes int64, settled uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.size.Messages += messages
	l.size.Bytes += bytes
	l.tail.dropUpTo(settled)
}

// arrived records a message that the store has committed, and wakes the callers of Await.
func (l *Log) arrived(ordinal uint64, m *store.Message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	// OpenLog counts these messages, which are all of them until countWaiting has run.
	if ordinal <= l.counted {
		return
	}
	l.size.Messages++
	l.size.Bytes += l.SizeOf(m)
	if ordinal < l.size.Newest { // Two commits may finish on different goroutines.
		return
	}
	l.size.Newest = ordinal
	l.tail.add(ordinal, m)
	if l.grown != nil {
		close(l.grown)
		l.grown = nil
	}
}

// Size returns how much the log has.
func (l *Log) Size() LogSize {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.size
}

func (l *Log) isTooLarge(size int64) bool {
	return l.o.MaxMessageSize > 0 && size > l.o.MaxMessageSize
}

// Full reports whether the log has MaxMessages or MaxBytes.
func (l *Log) Full() bool {
	size := l.Size()
	return l.o.MaxMessages > 0 && size.Messages >= int64(l.o.MaxMessages) ||
		l.o.MaxBytes > 0 && size.Bytes >= l.o.MaxBytes
}

// lateMessages is how many messages the other brokers may accept before they learn of a full log.
const lateMessages = 10_000

// isFarBeyondLimits reports whether the log has more than late messages of other brokers can
// explain: lateMessages beyond MaxMessages, or twice MaxBytes.
func (l *Log) isFarBeyondLimits() bool {
	size := l.Size()
	return l.o.MaxMessages > 0 && size.Messages >= int64(l.o.MaxMessages)+lateMessages ||
		l.o.MaxBytes > 0 && size.Bytes/2 >= l.o.MaxBytes
}

// Ration lets the log take about so many further bytes, until the next call. It misses the messages
// beyond them as if the store were full.
func (l *Log) Ration(bytes int64) { l.ration.Store(bytes) }

// spendRation reports whether something is left of the ration, and subtracts a size from it.
func (l *Log) spendRation(size int64) bool { return l.ration.Add(-size)+size > 0 }

// Read appends the first committed messages of a span to dst, up to cap(dst). It may stop earlier
// to bound their memory, but appends at least one if the span has any. Only Ordinal and Message are
// set. Messages must not be changed, but may be kept. Read may wait for a disk.
func (l *Log) Read(span store.Span, dst []store.Delivery) ([]store.Delivery, error) {
	box := &l.consumer.mailbox
	if !box.isOpen() {
		return dst, ErrMailboxClosed
	}
	l.mu.Lock()
	span.To = min(span.To, l.size.Newest)
	dst, inTail := l.tail.read(span, dst)
	l.mu.Unlock()
	if inTail {
		return dst, nil
	}
	dst, err := l.reader.ReadSpan(box.sub.Ref(), span, dst)
	if err == nil && !box.isOpen() { // The store may have removed the messages meanwhile.
		err = ErrMailboxClosed
	}
	return dst, err
}

// Await waits until a message with an ordinal above after has arrived. It returns the error of ctx,
// or [ErrMailboxClosed], if one of them ends first.
func (l *Log) Await(ctx context.Context, after uint64) error {
	for {
		l.mu.Lock()
		if l.size.Newest > after {
			l.mu.Unlock()
			return nil
		}
		if l.grown == nil {
			l.grown = make(chan struct{})
		}
		grown := l.grown
		l.mu.Unlock()
		select {
		case <-grown:
		case <-l.closed:
			return ErrMailboxClosed
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Commit is like [Consumer.Commit]. The deliveries of u.Settle are results of Read. Each may be
// settled only once.
func (l *Log) Commit(u Unit, done func(error)) error {
	newest := uint64(0)
	for i := range u.Settle {
		newest = max(newest, u.Settle[i].Ordinal)
	}
	then := l.afterSettling(len(u.Settle), l.sizeOfAll(u.Settle), newest, done)
	return l.consumer.Commit(u, then)
}

// Trim settles messages by their ordinals and the sum of their sizes, so the caller need not keep
// them in memory. Unlike with Commit, a crash in the next seconds may bring them back.
func (l *Log) Trim(ordinals []uint64, bytes int64, done func(error)) error {
	box := &l.consumer.mailbox
	if !box.isOpen() {
		return ErrMailboxClosed
	}
	bt := box.b.newBatch()
	defer bt.finish(nil)
	tx, newest := bt.stage(), uint64(0)
	tx.Commands = slices.Grow(tx.Commands, len(ordinals))
	for _, ordinal := range ordinals {
		tx.Settle(box.sub.Ref(), ordinal)
		newest = max(newest, ordinal)
	}
	bt.commit.forLogs, bt.commit.term = len(ordinals), box.term
	bt.commit.then = l.afterSettling(len(ordinals), bytes, newest, done)
	return nil
}

// afterSettling returns the end of a commit that settles some messages, up to the ordinal newest.
func (l *Log) afterSettling(
	messages int, bytes int64, newest uint64, done func(error),
) func(error) {
	return func(err error) {
		if err == nil {
			l.addToSize(-int64(messages), -bytes, newest)
			l.consumer.mailbox.noteNotFull()
		}
		done(err)
	}
}

// Close ends the use of the log, which goes on to get messages. If remove is true, the log and its
// messages are removed.
func (l *Log) Close(remove bool) { l.consumer.Close(remove) }
