//go:build !unix

package websocket

import "io"

// socket returns nil: this system cannot write to a socket without waiting.
func (c *Conn) socket() io.Writer { return nil }
