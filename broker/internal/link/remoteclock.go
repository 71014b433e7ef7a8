package link

import "time"

// RemoteClock is the clock of the other broker. It runs on from one reading by the monotonic clock,
// so it stays right if this machine's clock is set. The zero value is a clock that is not known.
type RemoteClock struct {
	date      int64     // This is the reading, in milliseconds since 1970.
	answered  time.Time // This is when the reading has arrived.
	tolerance time.Duration
}

// NewRemoteClock returns the clock that has shown date between the times asked and answered.
func NewRemoteClock(date int64, asked, answered time.Time) RemoteClock {
	return RemoteClock{date, answered, answered.Sub(asked) + time.Second}
}

// Lead returns by how many milliseconds the clock is ahead of this broker's, which shows ownDate
// now. It is 0 unless the two certainly differ, so that the dates of a right clock stay exact.
func (r RemoteClock) Lead(ownDate int64, now time.Time) int64 {
	if r.date == 0 {
		return 0
	}
	lead := r.date + now.Sub(r.answered).Milliseconds() - ownDate
	if max(lead, -lead) <= r.tolerance.Milliseconds() {
		return 0
	}
	return lead
}
