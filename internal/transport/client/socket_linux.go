package client

import (
	"errors"
	"os"
	"syscall"
)

// Options of a socket that package syscall has no names for.
const (
	ipBindAddressNoPort = 24 // see ip(7)
	tcpUserTimeout      = 18 // see tcp(7)
)

// setOptions sets the options of a socket that package net does not offer.
func (d *Dialer) setOptions(_, _ string, c syscall.RawConn) error {
	var err error
	controlled := c.Control(func(fd uintptr) {
		if d.Bind != "" {
			// With this option bind(2) does not choose the local port, and connect(2) does. It can
			// choose a port that another connection uses, if that connection has a different peer.
			// Without the option, a local address can have only as many connections as there are
			// ephemeral ports. If this fails, there are only fewer ports.
			_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_IP, ipBindAddressNoPort, 1)
		}
		if d.UserTimeout > 0 {
			err = os.NewSyscallError("setsockopt TCP_USER_TIMEOUT", syscall.SetsockoptInt(int(fd),
				syscall.IPPROTO_TCP, tcpUserTimeout, int(d.UserTimeout.Milliseconds())))
		}
	})
	return errors.Join(controlled, err)
}
