package client

import (
	"io"

	"github.com/uniomq/unio/mqtt"
)

// firstBuffer is the initial size of the read buffer, in bytes. It grows if a packet needs more.
const firstBuffer = 4096

// reader splits a stream into packets. Its buffer grows only as bytes arrive, and not by the length
// that a packet announces. The limit is that for one packet.
type reader struct {
	conn  io.Reader
	limit uint32 // of one packet, in bytes
	buf   []byte
	from  int // buf[from:to] was received and not returned yet
	to    int
}

// next returns the next whole packet. It is valid until the next call.
func (r *reader) next() ([]byte, error) {
	for {
		frame, _, err := mqtt.Split(r.buf[r.from:r.to], r.limit)
		if err != nil {
			return nil, err
		}
		if frame != nil {
			r.from += len(frame)
			return frame, nil
		}
		r.makeRoom()
		n, err := r.conn.Read(r.buf[r.to:])
		r.to += n
		if err != nil && n == 0 {
			return nil, err
		}
	}
}

// makeRoom moves the received bytes to the front of the buffer. If the buffer is full, it doubles
// its size.
func (r *reader) makeRoom() {
	if r.from > 0 {
		copy(r.buf, r.buf[r.from:r.to])
		r.from, r.to = 0, r.to-r.from
	}
	if r.to == len(r.buf) {
		grown := make([]byte, max(firstBuffer, 2*len(r.buf)))
		copy(grown, r.buf[:r.to])
		r.buf = grown
	}
}
