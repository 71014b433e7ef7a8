//go:build !linux

package netio

import "time"

func sinceArrival(uintptr) (age time.Duration, ok bool) { return 0, false }
