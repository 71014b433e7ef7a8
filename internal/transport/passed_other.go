//go:build !linux

package transport

import "net"

// takesIPv4 returns false: only systemd passes sockets, and it exists only on Linux.
func takesIPv4(net.Listener) bool { return false }
