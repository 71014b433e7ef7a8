//go:build !windows

package namedpipe

import (
	"context"
	"errors"
	"net"
)

// UsualPaths returns none, because this system has no named pipes.
func UsualPaths() []string { return nil }

// Listen fails, because this system has no named pipes.
func Listen(string) (net.Listener, error) { return nil, errors.ErrUnsupported }

// Dial fails, because this system has no named pipes.
func Dial(context.Context, string) (net.Conn, error) { return nil, errors.ErrUnsupported }

// UserOf returns false, because this system has no named pipes.
func UserOf(net.Conn) (name string, isPipe bool) { return "", false }
