package link

import "time"

// A Pace spreads messages over time, so that no second has more than a number of them.
type Pace struct {
	// PerSecond is that number. If it is not positive, there is no limit.
	PerSecond int
	nextDue   time.Time
}

// spacing returns the time between two messages, and how much earlier a message may leave, to make
// up for timers that are late.
func (p *Pace) spacing() (interval, early time.Duration) {
	burst := p.PerSecond / 25
	interval = time.Second / time.Duration(p.PerSecond-burst)
	return interval, time.Duration(burst) * interval
}

// Wait returns how long the next message must wait. It may leave now unless that is positive.
func (p *Pace) Wait() time.Duration {
	if p.PerSecond <= 0 {
		return 0
	}
	_, early := p.spacing()
	return time.Until(p.nextDue.Add(-early))
}

// Count notes a message that has left.
func (p *Pace) Count() {
	if p.PerSecond <= 0 {
		return
	}
	if now := time.Now(); p.nextDue.Before(now) {
		p.nextDue = now
	}
	interval, _ := p.spacing()
	p.nextDue = p.nextDue.Add(interval)
}
