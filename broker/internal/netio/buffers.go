package netio

import "sync"

// Buffers are buffers of ReadSize bytes, as *[]byte. Connections read into them, and join small
// parts of output in them. A connection holds one only while it reads or writes.
var Buffers = sync.Pool{New: func() any {
	p := make([]byte, ReadSize)
	return &p
}}

// ReadSize is the most bytes that one read returns, unless the packets are large.
const ReadSize = 16 << 10
