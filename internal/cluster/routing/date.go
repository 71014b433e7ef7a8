package routing

import (
	"cmp"
	"slices"
	"time"

	wall "github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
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
	exists bool
	skew   time.Duration
	// uncertainty is how much later the date may be. It is 0 unless the date is a guess.
	uncertainty time.Duration
	isWrong     bool // This node's clock differs from it.
}

// updateDate updates the agreement, and makes the dates of the process follow it.
func (p *Pulse) updateDate() {
	now := time.Now()
	a, own := &p.agreement, wall.OwnSkew(now)
	if !p.view.supports(clusterlevel.Numbers) {
		if p.view.level > 0 {
			p.view.clock.settle(now)
		}
		return
	}
	if low, high, ok := medianRange(p.clocks(own), p.view.voterCount()); ok {
		a.narrow(low, high, p.agreedElsewhere())
	}
	if !a.exists {
		return
	}
	p.view.clock.settle(now.Add(a.skew - own))
	difference := (own - a.skew).Abs()
	a.isWrong = difference >= wrongClock || a.isWrong && difference >= rightClock
	p.uncertainty.Store(int64(a.uncertainty))
	if a.isWrong {
		wall.Agree(a.skew)
	} else {
		wall.Agree(own)
	}
}

// narrow keeps the date within the range in which the median lies. A node that has no date takes
// one from elsewhere. Without that it guesses the earliest one, which lets nothing expire too soon.
func (a *agreement) narrow(low, high time.Duration, elsewhere []time.Duration) {
	isGuess := !a.exists || a.uncertainty > 0
	switch {
	case !isGuess:
	case len(elsewhere) > 0:
		a.skew, isGuess = slices.Min(elsewhere), false
	case wall.IsUnset(low) && !wall.IsUnset(high):
		a.skew = high
	default:
		a.skew = low
	}
	a.exists, a.skew, a.uncertainty = true, min(max(a.skew, low), high), 0
	if isGuess && high-a.skew >= wrongClock {
		a.uncertainty = high - a.skew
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

// agreedElsewhere returns the cluster's date as each other node knows it for sure.
func (p *Pulse) agreedElsewhere() (all []time.Duration) {
	for _, l := range p.links {
		if l.date != nil && l.date.hasAgreed {
			all = append(all, l.date.agreed)
		}
	}
	return all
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
		p.updateDate()
		knows = p.agreement.exists || !p.view.supports(clusterlevel.Numbers)
	})
	return knows
}

// DateDoubt returns how much later than the dates of this node the cluster's date may turn out to
// be. It implements an optional method of broker.Cluster.
func (n numbering) DateDoubt() time.Duration {
	return time.Duration(n.node.pulse.uncertainty.Load())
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
