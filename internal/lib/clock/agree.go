package clock

import "time"

// Agree says what OwnSkew would be if the machine's clock showed the time on which a cluster
// agrees. While that clock differs from this time by Tolerance or more, all dates of this package
// follow this time instead. So they do not jump if somebody sets only this machine's clock.
func Agree(skew time.Duration) { agreedSkew().Store(int64(skew) | 1) }

// IsUnset reports whether a clock with an OwnSkew shows a date so early that it was never set.
func IsUnset(skew time.Duration) bool {
	now := time.Now()
	return Own(now).Add(skew-OwnSkew(now)).UnixMilli() < unset
}

// Leave ends the effect of Agree.
func Leave() { agreedSkew().Store(0) }

// correction returns what Agree adds to the clock of the machine at an instant.
func correction(now time.Time) time.Duration {
	agreed := agreedSkew().Load()
	if agreed == 0 {
		return 0
	}
	if by := time.Duration(agreed) - OwnSkew(now); by.Abs() >= Tolerance {
		return by
	}
	return 0
}
