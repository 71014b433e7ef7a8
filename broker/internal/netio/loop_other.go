//go:build !linux

package netio

import (
	"net"
	"syscall"
)

// loops is empty: only Linux has event loops, see loop_linux.go. On this system each connection has
// a goroutine that reads.
type loops struct{}

func (*Engine) claim(net.Conn, *Conn) pollable        { return nil }
func (*Engine) adopt(syscall.RawConn, *Conn) pollable { return nil }
func needsLoop(syscall.RawConn) bool                  { return false }

// Close does nothing: there are no event loops.
func (*Engine) Close() {}

// Listen returns l, because only Linux needs its own listener.
func Listen(
	l *net.TCPListener, _ func() bool, _ func(local, remote net.Addr) Addressed,
) (net.Listener, error) {
	return l, nil
}

// Accepted returns nil, because Listen accepts nothing itself.
func Accepted(net.Conn) Addressed { return nil }
