//go:build !linux && !darwin && !freebsd

package admin

import (
	"errors"

	"github.com/uniomq/unio/internal/transport/httpserver"
)

func effectiveUser() int { return -1 }

func peerUser(*httpserver.Conn) (int, error) { return 0, errors.ErrUnsupported }
