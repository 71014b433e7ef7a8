//go:build !linux

package netio

import "time"

func sinceArrival(uintptr) time.Duration { return 0 }
