package redis

import (
	"bytes"
	"errors"
	"net"
	"strconv"
)

// bounded is a connection that fails if the answers to some commands would need too much memory.
// The library takes as much as the server announces.
type bounded struct {
	net.Conn
	line  []byte // what has come of a line
	text  int64  // bytes of a text that are still to come
	spent int64  // since the last command
}

const (
	maxAnswers = 16 << 20 // bytes
	itemSize   = 256      // what the library needs for an item of an array, with its stack
)

var errLong = errors.New("the answer of the server is too long")

func (c *bounded) Write(p []byte) (int, error) {
	c.spent = 0
	return c.Conn.Write(p)
}

func (c *bounded) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	for _, b := range p[:n] {
		if c.text > 0 {
			c.text--
			continue
		}
		if c.line, c.spent = append(c.line, b), c.spent+1; b == '\n' {
			// a number that is too large becomes the largest one
			size, _ := strconv.ParseInt(string(bytes.TrimSpace(c.line[1:])), 10, 32)
			switch size = max(size, 0); c.line[0] {
			case '$':
				c.text, c.spent = size, c.spent+size
			case '*':
				c.spent += size * itemSize
			}
			c.line = c.line[:0]
		}
		if c.spent > maxAnswers {
			return 0, errLong
		}
	}
	return n, err
}
