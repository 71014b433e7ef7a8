package routing

import (
	"cmp"
	"slices"
	"time"

	wall "github.com/uniomq/unio/internal/lib/clock"
)

// Sessions and messages expire at dates that one node stores and another one reads. So all nodes
// use the cluster's date: the median of the clocks of the data nodes. While some of them are
// missing, the median is only known to lie in a range, and the date runs on within that range.
// A node whose own clock differs follows the cluster's date. See ADR 141.
//
// Each clock is given as a skew, which is what wall.OwnSkew would be if this machine had that
// clock. A skew stays the same while time passes, and if this machine's clock is set.

// A node's clock is wrong from a difference of wrongClock on, until it is below rightClock again.
// Both are above wall.Tolerance.
const (
	wrongClock = 3 * time.Second
	rightClock = 2500 * time.Millisecond
)

// dateSample has the clock of another node, and the cluster's date as that node knows it.
type dateSample struct {
	own, agreed time.Duration
	hasAgreed   bool
}

// newDateSample returns the sample of a pong that has just come. The other node has read its clock
// at some time during the round trip. Of these times, that one counts which best fits the last
// sample, or this node's clock if last is nil.
func newDateSample(last *dateSample, a pong, now time.Time, trip time.Duration) *dateSample {
	expected := wall.OwnSkew(now)
	least := expected + time.UnixMilli(int64(a.own)).Sub(wall.Own(now))
	if last != nil {
		expected = last.own
	}
	s := &dateSample{own: min(max(expected, least), least+trip+time.Millisecond)}
	if a.agreed != 0 {
		s.agreed = s.own + time.Duration(int64(a.agreed)-int64(a.own))*time.Millisecond
		s.hasAgreed = true
	}
	return s
}

// agreement is the cluster's date as this node knows it.
type agreement struct {
	exists  bool
	skew    time.Duration
	isWrong bool // This node's clock differs from it.
}

// agree updates the agreement, and makes the dates of the process follow it.
func (p *Pulse) agree() {
	a, own := &p.agreement, wall.OwnSkew(time.Now())
	if p.view.level < numbersLevel {
		return
	}
	if low, high, ok := medianRange(p.clocks(own), p.view.voterCount()); ok {
		if !a.exists {
			// Without a date of another node, the earliest one lets nothing expire too soon.
			a.skew, a.exists = p.agreedElsewhere(low), true
		}
		a.skew = min(max(a.skew, low), high)
	}
	if !a.exists {
		return
	}
	difference := (own - a.skew).Abs()
	a.isWrong = difference >= wrongClock || a.isWrong && difference >= rightClock
	if a.isWrong {
		wall.Agree(a.skew)
	} else {
		wall.Agree(own)
	}
}

// clocks returns those of the data nodes that are known. own is that of this node.
func (p *Pulse) clocks(own time.Duration) (all []time.Duration) {
	if p.view.isVoter(p.view.id) {
		all = append(all, own)
	}
	for node, l := range p.links {
		if l.date != nil && p.view.isVoter(node) {
			all = append(all, l.date.own)
		}
	}
	return all
}

// agreedElsewhere returns the earliest date of the cluster that another node knows, or otherwise.
func (p *Pulse) agreedElsewhere(otherwise time.Duration) time.Duration {
	var all []time.Duration
	for _, l := range p.links {
		if l.date != nil && l.date.hasAgreed {
			all = append(all, l.date.agreed)
		}
	}
	if len(all) == 0 {
		return otherwise
	}
	return slices.Min(all)
}

// medianRange returns between which values the median of count values lies, if some of them are
// known. That needs more than half of them. It sorts known.
func medianRange[T cmp.Ordered](known []T, count int) (low, high T, ok bool) {
	majority := max(count, len(known))/2 + 1
	if len(known) < majority {
		return low, high, false
	}
	slices.Sort(known)
	return known[len(known)-majority], known[majority-1], true
}

// KnowsDate reports whether this node has heard the clocks of most data nodes since its start, or
// has no way to ask for them.
func (p *Pulse) KnowsDate() (knows bool) {
	p.do(func() {
		p.agree()
		knows = p.agreement.exists || p.view.level < numbersLevel
	})
	return knows
}

// ClockError returns how far this node's clock is ahead of the cluster's date, or 0 if it is right.
func (p *Pulse) ClockError() (by time.Duration) {
	p.do(func() {
		if p.agreement.isWrong {
			by = wall.OwnSkew(time.Now()) - p.agreement.skew
		}
	})
	return by
}
