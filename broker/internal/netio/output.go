package netio

import (
	"sync"
	"syscall"

	"github.com/uniomq/unio/internal/lib/limits/metering"
)

// Output is the data that waits for a socket, in the order in which it must be written. Small
// frames are copied into blocks. A payload is not copied if it is large, or if much data waits
// already: then all clients that get it share one copy. So a message that waits for a thousand slow
// clients is in memory once. Parts are never moved, even if much data waits.
//
// An Output is not safe for concurrent use: its owner must lock it. Outputs are pooled.
type Output struct {
	parts []part // parts[first:] wait to be written
	first int
	off   int    // bytes of parts[first] that are written already
	start int    // where the last part begins in its block
	size  int    // bytes that wait
	spare *block // an empty block for the next part; nil: there is none
	poke  bool   // the next Ready returns true even if nothing waits
	extra extra  // of all parts

	meter    *metering.Meter // may be nil
	overhead int64           // bytes charged besides the parts, until everything is written

	// Only the goroutine that writes uses the fields below.
	scratch *[]byte // a buffer from Buffers that joins small parts; nil: not used yet
	gather  gather  // the data for write
	tries   int     // the number of bytes in gather
	n       int     // how many of them write has written
	// makes one attempt to write. It is made once, so that a write does not allocate
	write func(fd uintptr) bool
}

// part is a piece of output. If the last part has a block, more bytes can be added to it.
type part struct {
	p []byte
	// the block that contains p; nil: p is shared, or a later part in the same block has it
	block  *block
	buffer *Buffer // the reference that keeps a shared p valid; nil: it needs none
	ends   int32   // number of packets whose last byte is in p
	shared bool    // p was added by Share
	extra  extra   // those of them that are extra
}

// extra counts the packets that wait beyond the limit of an Output, see Output.Extra.
type extra struct{ packets, bytes int }

func (e *extra) add(packets, bytes int) { e.packets, e.bytes = e.packets+packets, e.bytes+bytes }

type block struct{ p []byte }

const (
	// BlockSize is how many bytes of frames a block holds. Only a larger frame makes it larger.
	BlockSize = 32 << 10
	// firstBlock is the size of the first block of an Output, in bytes. It is enough for clients
	// that keep up.
	firstBlock = 2 << 10
	// ShareSize is the smallest payload, in bytes, that is always shared. To copy a smaller one is
	// cheaper than a write of several parts.
	ShareSize = 16 << 10
	// shareBehind is the smallest payload, in bytes, that is shared if a block or more waits
	// already, or if the output is charged for its copies.
	shareBehind = 512
	// maxSpare is the size, in bytes, above which a block is not used again.
	maxSpare = 128 << 10
	// maxWrite is a size in bytes. No more parts are added to a write that has reached it.
	maxWrite = 512 << 10
	// maxParts is the largest capacity for parts that an Output keeps when it goes back to the
	// pool.
	maxParts = 64
)

var (
	outputs = sync.Pool{New: func() any { return newOutput() }}
	blocks  = sync.Pool{New: func() any { return &block{p: make([]byte, 0, BlockSize)} }}
)

// NewOutput returns an empty Output.
func NewOutput() *Output { return outputs.Get().(*Output) }

func newOutput() *Output {
	o := &Output{spare: &block{p: make([]byte, 0, firstBlock)}}
	o.write = func(fd uintptr) bool {
		n, err := o.gather.write(fd)
		if err != nil {
			n = 0 // the socket is full or broken: drain tries again, and gets the error
		}
		o.n = n
		return true
	}
	return o
}

// Size returns the number of bytes that wait.
func (o *Output) Size() int { return o.size }

// Poke makes the next Ready return true even if nothing waits. So the layer is called, and can
// write its own data.
func (o *Output) Poke() { o.poke = true }

// Ready reports whether there is something to write. If it returns false, the Output has gone back
// to the pool, and the caller must not use it any more.
func (o *Output) Ready() bool {
	if o.size == 0 && !o.poke {
		o.Advance(0) // remove a part that is still empty
		o.release()
		return false
	}
	o.poke = false
	return true
}

// Begin returns a slice. The caller appends a frame of about n bytes to it, and passes the result
// to End.
func (o *Output) Begin(n int) []byte {
	if last := len(o.parts) - 1; last >= o.first {
		if b := o.parts[last].block; b != nil && len(b.p)+n <= BlockSize {
			return b.p
		}
	}
	b := o.blockFor(n)
	o.start = len(b.p)
	o.parts = append(o.parts, part{p: b.p[o.start:], block: b})
	return b.p
}

// blockFor returns a block with room for n bytes. If the last part is shared, this can be the block
// of the part before it.
func (o *Output) blockFor(n int) *block {
	if before := len(o.parts) - 2; before >= o.first {
		if b := o.parts[before].block; b != nil && len(b.p)+n <= BlockSize {
			// The new part takes the block over, so that it is given back only after its last part.
			o.parts[before].block = nil
			return b
		}
	}
	if b := o.spare; b != nil {
		o.spare = nil
		return b
	}
	return blocks.Get().(*block)
}

// End takes the slice that Begin has returned, with or without a frame appended.
func (o *Output) End(p []byte) {
	last := &o.parts[len(o.parts)-1]
	was := len(last.p)
	last.block.p = p
	last.p = p[o.start:]
	o.size += len(last.p) - was
	if o.meter != nil {
		o.meter.Add(metering.Buffered, int64(len(last.p)-was))
	}
}

// Add adds a copy of a frame.
func (o *Output) Add(frame []byte) { o.End(append(o.Begin(len(frame)), frame...)) }

// Share adds p without copying it. p must not be empty, and must not be changed any more.
func (o *Output) Share(p []byte) {
	o.parts = append(o.parts, part{p: p, shared: true})
	o.size += len(p)
	if o.meter != nil {
		o.chargeShared(p)
	}
}

// Hold keeps a reference to b until the bytes that were shared last are written.
func (o *Output) Hold(b *Buffer) {
	b.refs.Add(1)
	o.parts[len(o.parts)-1].buffer = b
}

// Ended says that a packet ends with the data that was added last.
func (o *Output) Ended() { o.parts[len(o.parts)-1].ends++ }

// Extra says that the packet that was added last, of n bytes, waits beyond the limit of the output.
// Conn.Load counts such packets apart from the others.
func (o *Output) Extra(n int) {
	o.parts[len(o.parts)-1].extra.add(1, n)
	o.extra.add(1, n)
}

// Packets returns the number of packets that wait. A packet counts until the whole part that
// contains its end is written.
func (o *Output) Packets() (n int) {
	for i := o.first; i < len(o.parts); i++ {
		n += int(o.parts[i].ends)
	}
	return n
}

// Shares reports whether the next payload, of n bytes, should be added with Share and not with Add.
func (o *Output) Shares(n int) bool {
	return n >= ShareSize || n >= shareBehind && (o.size >= BlockSize || o.meter != nil)
}

// Next returns the bytes to write next. It joins small parts. The result is valid until Advance.
func (o *Output) Next() []byte {
	if o.first == len(o.parts) {
		return nil
	}
	p := o.parts[o.first].p[o.off:]
	if len(p) >= ShareSize || o.first == len(o.parts)-1 {
		return p
	}
	if o.scratch == nil {
		o.scratch = Buffers.Get().(*[]byte)
		o.chargeOverhead(int64(cap(*o.scratch)))
	}
	all := append((*o.scratch)[:0], p...)
	for _, part := range o.parts[o.first+1:] {
		n := min(len(part.p), cap(all)-len(all))
		all = append(all, part.p[:n]...)
		if len(all) == cap(all) {
			break
		}
	}
	return all
}

// Prepare collects the first parts for the next Write, as many as one system call takes. The caller
// holds the lock of the Output, which Write then does not need.
func (o *Output) Prepare() {
	o.gather.reset()
	o.tries = 0
	for i := o.first; i < len(o.parts) && o.tries < maxWrite; i++ {
		p := o.parts[i].p
		if i == o.first {
			p = p[o.off:]
		}
		if len(p) > 0 && !o.gather.add(p) {
			break
		}
		o.tries += len(p)
	}
}

// Write makes one attempt to write what Prepare has readied, without waiting. It returns how much
// the socket took, and whether it is full, or broken. Advance is for the owner to call.
func (o *Output) Write(raw syscall.RawConn) (n int, full bool) {
	o.n = 0
	err := raw.Write(o.write)
	return o.n, err != nil || o.n < o.tries
}

// Advance removes the first n bytes, after they were written.
func (o *Output) Advance(n int) {
	o.size -= n
	for o.first < len(o.parts) {
		first := &o.parts[o.first]
		left := len(first.p) - o.off
		if n < left {
			break
		}
		n -= left
		if o.meter != nil {
			o.refund(first)
		}
		if first.block != nil {
			o.giveBack(first.block)
		}
		if first.buffer != nil {
			first.buffer.Release()
		}
		o.extra.add(-first.extra.packets, -first.extra.bytes)
		*first = part{}
		o.first++
		o.off = 0
	}
	o.off += n
	switch {
	case o.first == len(o.parts):
		o.parts, o.first, o.off = o.parts[:0], 0, 0
	// An output that never empties reuses the front of parts once more than half is written.
	case o.first >= maxParts && o.first > len(o.parts)/2:
		k := copy(o.parts, o.parts[o.first:])
		clear(o.parts[k:])
		o.parts, o.first = o.parts[:k], 0
	}
}

// giveBack keeps an empty block for later use, or leaves it to the garbage collector.
func (o *Output) giveBack(b *block) {
	b.p = b.p[:0]
	switch n := cap(b.p); {
	case o.spare == nil && n <= maxSpare:
		o.spare = b
	case n >= BlockSize && n <= 2*BlockSize:
		blocks.Put(b)
	}
}

// release puts the Output back into the pool. Everything must have been written.
func (o *Output) release() {
	if o.meter != nil {
		o.stopCharging()
	}
	if o.scratch != nil {
		Buffers.Put(o.scratch)
		o.scratch = nil
	}
	if cap(o.parts) > maxParts {
		o.parts = nil
	}
	o.gather.reset()
	o.poke = false
	outputs.Put(o)
}
