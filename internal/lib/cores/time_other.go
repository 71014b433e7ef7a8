//go:build !linux

package cores

import "time"

func cpuTime() (used time.Duration, isKnown bool) { return 0, false }
