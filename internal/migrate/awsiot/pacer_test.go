package awsiot

import (
	"testing"
	"time"

	"golang.org/x/time/rate"
)

func TestAPacerFindsTheRateOfAQuota(t *testing.T) {
	t.Parallel()
	const requests = 5000
	for _, quota := range []int{10, 100, 4000} {
		var p pacer
		server := rate.NewLimiter(rate.Limit(quota), quota/10)
		began := time.Unix(0, 0)
		now, served := began, 0
		for range requests {
			const latency = 100 * time.Microsecond
			now = now.Add(max(p.reserve(now), latency))
			if server.AllowN(now, 1) {
				served++
				p.speedUp()
			} else {
				p.slowDown(now, now)
			}
		}
		got := float64(served) / now.Sub(began).Seconds()
		if served < requests*8/10 || got < 0.7*float64(quota) {
			t.Errorf("a quota of %d: %d requests are served, %.0f a second", quota, served, got)
		}
	}
}
