// Package network opens the TCP sockets of a server: its listeners, the links of a cluster, and the
// connections of bridges and flows. The simulator gives each server a network of its own.
package network

import (
	"context"
	"net"
)

// Stack opens sockets in place of the operating system. It gets the options that package net would
// have used.
type Stack interface {
	Listen(ctx context.Context, c *net.ListenConfig, network, address string) (net.Listener, error)
	Dial(ctx context.Context, d *net.Dialer, network, address string) (net.Conn, error)
}

// Network opens sockets. The zero value uses the operating system.
type Network struct {
	Stack Stack
}

// Listen is c.Listen on this network.
func (n Network) Listen(
	ctx context.Context, c *net.ListenConfig, network, address string,
) (net.Listener, error) {
	if n.Stack == nil {
		return c.Listen(ctx, network, address)
	}
	return n.Stack.Listen(ctx, c, network, address)
}

// Dial is d.DialContext on this network.
func (n Network) Dial(
	ctx context.Context, d *net.Dialer, network, address string,
) (net.Conn, error) {
	if n.Stack == nil {
		return d.DialContext(ctx, network, address)
	}
	return n.Stack.Dial(ctx, d, network, address)
}
