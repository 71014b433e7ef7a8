package session

import "time"

const (
	// widePeriod is how much time's worth of messages a wide window holds.
	widePeriod = time.Second
	// wideBytes is the payload in flight from which only the usual window is open.
	wideBytes = 1 << 20
)

// wideWindow adds to the usual window as many messages as the other side has acknowledged in a
// second. On a fast link it so doubles with each round trip. On a slow one, other packets wait
// behind only a second of messages more, and a receiver that acknowledges nothing gains nothing.
type wideWindow struct {
	most int // This bounds the sum of both windows.

	began             time.Time // This is the beginning of the current period.
	current, previous int       // So many messages were acknowledged in it, and in the one before.
}

// size returns how many messages may be in flight now.
func (o *Outbound) size() int {
	u := o.used
	if u == nil || u.wide == nil || u.bytes >= wideBytes {
		return int(o.window)
	}
	return min(int(o.window)+max(u.wide.current, u.wide.previous), u.wide.most)
}

// widestSize returns the most that size can return.
func (o *Outbound) widestSize() int {
	if u := o.used; u != nil && u.wide != nil {
		return u.wide.most
	}
	return int(o.window)
}

// NoteDone is called for each Outcome with Done, so that a wide window follows their rate.
func (o *Outbound) NoteDone(now time.Time) {
	w := o.used.wide
	if w == nil {
		return
	}
	switch passed := now.Sub(w.began); {
	case passed >= 2*widePeriod:
		w.began, w.previous, w.current = now, 0, 0
	case passed >= widePeriod:
		w.began, w.previous, w.current = now, w.current, 0
	}
	w.current++
}
