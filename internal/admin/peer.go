//go:build linux || darwin || freebsd

package admin

import (
	"errors"
	"net"
	"os"

	"github.com/uniomq/unio/internal/transport/httpserver"
)

func effectiveUser() int { return os.Geteuid() }

// peerUser returns the user id of the process that has connected.
func peerUser(c *httpserver.Conn) (uid int, err error) {
	nc, ok := c.Bottom().(*net.UnixConn)
	if !ok {
		return 0, errors.ErrUnsupported
	}
	raw, err := nc.SyscallConn()
	if err != nil {
		return 0, err
	}
	controlErr := raw.Control(func(fd uintptr) { uid, err = userBehind(int(fd)) })
	return uid, errors.Join(controlErr, err)
}
