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
//
// wall.OwnSkew is how far this machine's clock was set since the process began, and wall.Own is the
// date that it shows. A voter is a data node. A pong, the answer to a ping, has two dates in
// milliseconds since 1970: by the sender's clock, and the cluster's if the sender is sure of it.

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

// newDateSample returns the clock of another node, as a skew, from its answer to a ping. That node
// has read its clock at some time during the round trip, so the skew lies between least and
// least+trip. The value in that range counts that is closest to the last sample, or to this node's
// own clock if last is nil. So jitter does not move it.
func newDateSample(last *dateSample, a pong, now time.Time, trip time.Duration) *dateSample {
	expected := wall.OwnSkew(now)
	// a.own is the other node's date. If it was read just now, the skew is least.
	least := expected + time.UnixMilli(int64(a.own)).Sub(wall.Own(now))
	if last != nil {
		expected = last.own
	}
	// The added millisecond makes up for a.own being rounded down to one.
	s := &dateSample{own: min(max(expected, least), least+trip+time.Millisecond)}
	// The node is sure of the cluster's date, which becomes a skew by its distance from a.own.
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

// updateDate sets the cluster's date to the median of the voters' clocks, as far as these are
// known. If this node's clock differs from it by too much, all dates of the process follow the
// cluster's from now on. The first date also starts the clock that numbers connections.
func (p *Pulse) updateDate() {
	// Until the members are known, this machine's clock would pass for a majority.
	if p.view.members == 0 {
		return
	}
	now := time.Now()
	a, own := &p.agreement, wall.OwnSkew(now)
	if low, high, ok := medianRange(p.clocks(own), p.view.voterCount()); ok {
		a.narrow(low, high, p.agreedElsewhere())
	}
	// Without the clocks of most voters there is no date yet.
	if !a.exists {
		return
	}
	// Only the first call of settle has an effect.
	p.view.clock.settle(now.Add(a.skew - own))
	difference := (own - a.skew).Abs()
	// The two thresholds keep the state from flapping.
	a.isWrong = difference >= wrongClock || a.isWrong && difference >= rightClock
	// DateDoubt reads this without a lock.
	p.uncertainty.Store(int64(a.uncertainty))
	// wall.Agree sets the clock that all dates of the process follow. With own, it corrects
	// nothing.
	if a.isWrong {
		wall.Agree(a.skew)
	} else {
		wall.Agree(own)
	}
}

// narrow moves the date into the range from low to high, in which the median of the clocks lies. A
// node that has no certain date takes the earliest of elsewhere, which are the certain ones of
// other nodes. Without any it guesses the earliest date of the range, which lets nothing expire too
// soon, and notes how much later the true one may be.
func (a *agreement) narrow(low, high time.Duration, elsewhere []time.Duration) {
	isGuess := !a.exists || a.uncertainty > 0
	switch {
	// A certain date stays, and is only clamped to the range below.
	case !isGuess:
	case len(elsewhere) > 0:
		a.skew, isGuess = slices.Min(elsewhere), false
	case wall.IsUnset(low) && !wall.IsUnset(high): // A clock that was never set is no candidate.
		a.skew = high
	default:
		a.skew = low
	}
	a.exists, a.skew, a.uncertainty = true, min(max(a.skew, low), high), 0
	// A range that is narrower than wrongClock counts as certain.
	if isGuess && high-a.skew >= wrongClock {
		a.uncertainty = high - a.skew
	}
}

// clocks returns the clocks, as skews, of the voters that have answered a ping on their present
// link. own is that of this node, which counts if it is a voter.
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

// medianRange returns between which values the median of count values lies, if only some of them
// are known. That needs more than half of them. The bounds are the medians if all unknown values
// are lower, or all higher. It sorts known.
func medianRange[T cmp.Ordered](known []T, count int) (low, high T, ok bool) {
	majority := max(count, len(known))/2 + 1
	if len(known) < majority {
		return low, high, false
	}
	slices.Sort(known)
	return known[len(known)-majority], known[majority-1], true
}

// KnowsDate reports whether this node has heard the clocks of most data nodes since its start.
func (p *Pulse) KnowsDate() (knows bool) {
	p.locked(func() {
		p.updateDate()
		knows = p.agreement.exists
	})
	return knows
}

// DateDoubt returns how much later than the dates of this node the cluster's date may turn out to
// be.
func (n numbering) DateDoubt() time.Duration {
	return time.Duration(n.node.pulse.uncertainty.Load())
}

// ClockError returns how far this node's clock is ahead of the cluster's date, or 0 if it is right.
func (p *Pulse) ClockError() (by time.Duration) {
	p.locked(func() {
		if p.agreement.isWrong {
			by = wall.OwnSkew(time.Now()) - p.agreement.skew
		}
	})
	return by
}
