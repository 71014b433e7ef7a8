//go:build !unix

package websocket

// echoParked is the same as echo: this system cannot read from a socket without waiting.
func echoParked(c *Conn) error { return echo(c) }
