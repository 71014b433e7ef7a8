//go:build !linux

package main

import (
	"context"
	"errors"
	"time"
)

func (*lab) syncFloor(context.Context, int, int) (time.Duration, error) {
	return 0, errors.ErrUnsupported
}
