//go:build !linux

package netio

import "time"

func sinceArrival(uintptr) (last, first time.Duration, ok bool) { return 0, 0, false }
