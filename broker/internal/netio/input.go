package netio

import "math/bits"

// The input of a Conn is what has arrived and is not handled yet. The rest of a large packet is
// read straight into it, and outputs refer to the payload there. Only the reader uses the input.

// input is the state of a Buffer that is the input of a Conn.
type input struct {
	start   int // of the bytes that are not handled
	want    int // size of the packet that begins there; 0: unknown
	counted int // the capacity that Keep has reported
}

// Join returns the input followed by p, which was passed to Owner.Received. Keep must follow.
func (c *Conn) Join(p []byte) []byte {
	if c.in == nil {
		return p
	}
	return c.join(p)
}

func (c *Conn) join(p []byte) []byte {
	// If p was read straight into the input, at the place that space returned, it needs no copy.
	if b := c.in; b.Has(p) {
		b.p = b.p[:len(b.p)+len(p)]
	} else {
		c.reserve(len(p))
		c.in.p = append(c.in.p, p...)
	}
	return c.in.p[c.in.start:]
}

// Keep makes rest the input. It is the end of what Join has returned, which is invalid afterwards.
// size is that of the packet with which rest begins, or 0 if it is unknown. Keep returns by how
// many bytes the memory for this packet has grown.
func (c *Conn) Keep(rest []byte, size int) (grown int) {
	switch b := c.in; {
	case len(rest) == 0:
		c.in = nil
		if b != nil {
			b.Release()
		}
		return 0
	// The beginning of a packet gets a buffer of its own. It is in the reader's buffer, which is
	// used again, or behind handled packets, whose memory it would keep in use.
	case b == nil || len(rest) < len(b.p)-b.start && (size == 0 || len(rest) < size):
		c.move(rest, 0, input{want: size})
	default: // nothing was handled, or the next packet is complete and handled soon
		b.start, b.want = len(b.p)-len(rest), size
	}
	grown, c.in.counted = max(c.Held()-c.in.counted, 0), c.Held()
	return grown
}

// Held returns the bytes of memory that the input has.
func (c *Conn) Held() int {
	if c.in == nil {
		return 0
	}
	return cap(c.in.p)
}

// Expect says how large the client's last packets were. That decides how much is read at once.
func (c *Conn) Expect(size int) { c.sizeBits = uint8(bits.Len(uint(size))) }

// expected returns the last size of Expect, rounded up to a power of two.
func (c *Conn) expected() int { return 1 << c.sizeBits }

// Lend returns a reference to the input if p is at least three quarters of it, and otherwise nil: a
// small p must not keep a large buffer in use. The caller must release the reference.
func (c *Conn) Lend(p []byte) *Buffer {
	if !c.in.Has(p) || len(p) < c.Held()/4*3 {
		return nil
	}
	c.in.refs.Add(1)
	return c.in
}

// reserve makes room in the input for n more bytes.
func (c *Conn) reserve(n int) {
	if b := c.in; cap(b.p)-len(b.p) < n {
		c.move(b.p[b.start:], n, input{want: b.want, counted: b.counted})
	}
}

// move makes a copy of p the input, with room for n more bytes. The size that a packet announces is
// not believed beyond twice what has arrived of it, or of the packet before it.
func (c *Conn) move(p []byte, n int, state input) {
	need := len(p) + n
	b := newBuffer(max(need, min(state.want, max(2*len(p), c.expected()))))
	b.p, b.input = append(b.p, p...), state
	if c.in != nil {
		c.in.Release()
	}
	c.in = b
}

// space returns the place in the input for the next bytes of a large, incomplete packet, so that
// they need no copy, or nil if there is no such packet. It grows the input if that is full.
func (c *Conn) space() []byte {
	b := c.in
	if b == nil || b.want < 2*ReadSize || cap(b.p) < ReadSize || len(b.p)-b.start >= b.want {
		return nil
	}
	c.reserve(1)
	b = c.in
	return b.p[len(b.p):min(cap(b.p), b.start+b.want, len(b.p)+maxDirectRead)]
}
