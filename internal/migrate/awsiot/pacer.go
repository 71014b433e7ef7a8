package awsiot

import (
	"sync"
	"time"
)

// The bounds of the time between two requests of an operation that was throttled. The longest is
// below the rate of AWS's lowest quotas.
const (
	minInterval = 2 * time.Millisecond
	maxInterval = 250 * time.Millisecond
)

// pacer finds the rate that the quota of one operation allows. Other users of the account share
// that quota, so it is not enough to repeat what was throttled.
type pacer struct {
	// mu guards the fields below.
	mu sync.Mutex
	// interval is the time between two requests. It is zero until one is throttled.
	interval time.Duration
	// next is the earliest time for the next request.
	next time.Time
	// slowedAt is when interval has last grown.
	slowedAt time.Time
}

// reserve takes the next turn, and returns how long to wait for it.
func (p *pacer) reserve(now time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	wait := max(p.next.Sub(now), 0)
	p.next = now.Add(wait + p.interval)
	return wait
}

// slowDown notes that a request was throttled. One that was sent before the last slowdown says
// nothing about the current rate.
func (p *pacer) slowDown(sent, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if sent.After(p.slowedAt) {
		p.interval = min(max(p.interval*5/4, minInterval), maxInterval)
		p.slowedAt = now
	}
}

// speedUp notes that a request was served.
func (p *pacer) speedUp() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.interval = p.interval * 97 / 100
}
