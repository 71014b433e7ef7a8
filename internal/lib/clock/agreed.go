//go:build !simulation

package clock

import "sync/atomic"

var agreed atomic.Int64

// agreedSkew has what Agree has got, with the lowest bit set. It is 0 without an agreement.
func agreedSkew() *atomic.Int64 { return &agreed }
