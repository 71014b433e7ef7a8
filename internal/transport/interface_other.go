//go:build !linux

package transport

import (
	"errors"
	"syscall"
)

// bindTo returns a function that fails: only Linux can bind a socket to a network interface.
func bindTo(string) func(_, _ string, c syscall.RawConn) error {
	return func(_, _ string, _ syscall.RawConn) error {
		return errors.New("bind_interface is available on Linux alone")
	}
}
