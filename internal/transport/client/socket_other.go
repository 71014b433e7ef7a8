//go:build !linux

package client

import (
	"errors"
	"syscall"
)

// setOptions sets the options of a socket that package net does not offer.
func (d *Dialer) setOptions(string, string, syscall.RawConn) error {
	if d.UserTimeout > 0 {
		return errors.New("a user timeout of TCP (TCP_USER_TIMEOUT) is only available on Linux")
	}
	return nil
}
