package broker

import (
	"github.com/uniomq/unio/internal/lib/fifo"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/store"
)

// logTail has the newest messages of a Log in memory, without a gap. Readers that keep up are
// served from it, so they cost no read of the store and no write-back of a shard (ADR 94).
type logTail struct {
	after    uint64 // The first message has the next ordinal.
	messages fifo.Queue[*store.Message]
	bytes    int64
}

// tailOverhead is how many bytes each message of a tail counts with, besides its size.
const tailOverhead = 200

// tailBytes is the largest size of a tail.
func tailBytes() int64 { return sizes.Choose[int64]("tail of a log", 128<<10, 256) }

func (t *logTail) newest() uint64 { return t.after + uint64(t.messages.Len()) }

// add appends a message whose ordinal is above all others.
func (t *logTail) add(ordinal uint64, m *store.Message) {
	if ordinal != t.newest()+1 {
		t.dropUpTo(ordinal)
		t.after = ordinal - 1
	}
	t.messages.Push(m)
	t.bytes += m.Size() + tailOverhead
	for t.bytes > tailBytes() {
		t.dropUpTo(t.after + 1)
	}
}

// dropUpTo removes the messages up to an ordinal.
func (t *logTail) dropUpTo(ordinal uint64) {
	for t.messages.Len() > 0 && t.after < ordinal {
		t.bytes -= (*t.messages.At(0)).Size() + tailOverhead
		t.messages.Pop()
		t.after++
	}
}

// read is Log.Read. It reports false if the tail does not have the whole span.
func (t *logTail) read(span store.Span, dst []store.Delivery) (_ []store.Delivery, ok bool) {
	if span.After >= span.To {
		return dst, true
	}
	if span.After < t.after || span.To > t.newest() {
		return dst, false
	}
	for n := uint64(0); span.After+n < span.To && len(dst) < cap(dst); n++ {
		ordinal := span.After + n + 1
		if span.Reverse {
			ordinal = span.To - n
		}
		m := *t.messages.At(int(ordinal - t.after - 1))
		dst = append(dst, store.Delivery{Ordinal: ordinal, Message: m})
	}
	return dst, true
}
