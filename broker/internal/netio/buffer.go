package netio

import (
	"math/bits"
	"sync"
	"sync/atomic"
	"unsafe"
	"weak"
)

// A Buffer is pooled memory with a reference count. Only inputs and outputs hold references:
// whatever else keeps a message has a copy. A reference that is not released only prevents reuse.
type Buffer struct {
	p    []byte
	refs atomic.Int32
	self *weak.Pointer[Buffer]
	input
}

// free has the free buffers by size class. Its pointers are weak, so that a free buffer is garbage
// like any other: the next collection takes it, and memory_limit does not find it in use.
var free [4 * 32]sync.Pool

// sizeClass rounds n up to one of four sizes per power of two.
func sizeClass(n int) (class, size int) {
	last := max(n, 64) - 1
	shift := bits.Len(uint(last)) - 3
	return 4*shift + last>>shift&3, (last>>shift + 1) << shift
}

// newBuffer returns an empty buffer for at least n bytes, with one reference.
func newBuffer(n int) (b *Buffer) {
	class, size := sizeClass(n)
	for b == nil {
		if w, ok := free[class].Get().(*weak.Pointer[Buffer]); ok {
			// This is nil if the garbage collector has taken the buffer.
			b = w.Value()
		} else {
			b = &Buffer{p: make([]byte, 0, size)}
			b.self = new(weak.Make(b))
		}
	}
	b.refs.Store(1)
	return b
}

// Copy copies p into a buffer. The copy is valid until the buffer is released.
func Copy(p []byte) (*Buffer, []byte) {
	b := newBuffer(len(p))
	b.p = append(b.p, p...)
	return b, b.p[:len(p):len(p)]
}

// Has reports whether p lies in b, which may be nil.
func (b *Buffer) Has(p []byte) bool {
	return b != nil && len(p) > 0 && address(p)-address(b.p) < uintptr(cap(b.p))
}

func address(p []byte) uintptr { return uintptr(unsafe.Pointer(unsafe.SliceData(p))) }

// Release gives up a reference.
func (b *Buffer) Release() {
	if b.refs.Add(-1) != 0 {
		return
	}
	if raced { // poison, so that a use after this is reported, or at least reads nonsense
		for n := copy(b.p, "\xDB"); n < len(b.p); n *= 2 {
			copy(b.p[n:], b.p[:n])
		}
	}
	b.p, b.input = b.p[:0], input{}
	class, _ := sizeClass(cap(b.p))
	free[class].Put(b.self)
}
