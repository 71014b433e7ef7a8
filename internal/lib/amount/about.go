package amount

import (
	"fmt"
	"math"
	"time"
)

// About returns a duration in the largest unit of which it has at least two.
func About(d time.Duration) string {
	for _, unit := range []struct {
		length time.Duration
		name   string
	}{{24 * time.Hour, "days"}, {time.Hour, "hours"}, {time.Minute, "minutes"}} {
		if d >= 2*unit.length {
			return fmt.Sprintf("%d %s", d.Round(unit.length)/unit.length, unit.name)
		}
	}
	return fmt.Sprintf("%d seconds", max(d.Round(time.Second)/time.Second, 2))
}

// Rate returns a rate above zero as a whole number, and its unit "a second" or "an hour".
func Rate(perSecond float64) (count float64, unit string) {
	if perSecond < 1 {
		return max(math.Round(perSecond*time.Hour.Seconds()), 1), "an hour"
	}
	return math.Round(perSecond), "a second"
}

// TimeFor returns how long a number of things takes at a rate above zero, but at most a century.
func TimeFor(n int, perSecond float64) time.Duration {
	const century = 100 * 365 * 24 * time.Hour
	return time.Duration(min(float64(n)/perSecond, century.Seconds()) * float64(time.Second))
}
