//go:build !linux

package transport

import "net"

func deferAccept(*net.TCPListener) {}
