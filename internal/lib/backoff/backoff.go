// Package backoff computes the pauses of exponential backoff.
package backoff

import "time"

// Delay returns first, doubled a number of times, but at most longest. A number below 1 gives
// first, and no number is too large. Callers add jitter where many would retry at the same time.
func Delay(first, longest time.Duration, doublings int) time.Duration {
	doublings = max(doublings, 0)
	if first > longest>>doublings {
		return longest
	}
	return first << doublings
}
