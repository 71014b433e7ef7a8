package routing

import (
	"slices"
	"sync/atomic"
	"time"

	wall "github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store/wire"
)

// Pulse pings the linked nodes. The answers tell their round trips, behind all other frames, and
// their dates (date.go). Its exported methods take the locks themselves.
type Pulse struct {
	guard
	links       map[uint64]*pulseLink // There is one for each link to another node.
	lastPing    time.Time
	agreement   agreement
	uncertainty atomic.Int64 // It has agreement.uncertainty, for those without the lock.

	handling atomic.Int64 // It counts the nanoseconds spent on frames since lastPing.
	isBusy   bool         // That took much of the time before lastPing.
}

// pulseLink is what the pings over one link have shown.
type pulseLink struct {
	unanswered []time.Time
	trips      []time.Duration // These are the last ones.
	isBusy     bool
	date       *dateSample // It is nil until the first answer.
}

const (
	pingEvery = 500 * time.Millisecond
	// lastingTrips is how many round trips must be long until that counts.
	lastingTrips = 3
	// maxUnanswered is how many pings may be on their way over one link.
	maxUnanswered = 64
	// A node is busy if it handles frames for more than one in busyShare parts of the time.
	busyShare = 3
)

// RoundTrip is how long the last pings to a node have all waited for their answers.
type RoundTrip struct {
	Time time.Duration
	// Least is Time, but also has a value for a new link, with fewer answers or none yet. HasAnswer
	// says that there is one.
	Least     time.Duration
	HasAnswer bool
	// IsBusy says that one of the two nodes is busy with frames, so the network may be fast.
	IsBusy bool
}

func newPulse(v *view) *Pulse {
	return &Pulse{guard: guard{view: v}, links: make(map[uint64]*pulseLink), lastPing: time.Now()}
}

// Pulse returns what the node knows of the round trips and the clocks of the others.
func (n *Node) Pulse() *Pulse { return n.pulse }

// RoundTrips returns the round trip to each linked node. It is 0 until it is known.
func (p *Pulse) RoundTrips() map[uint64]RoundTrip {
	all := make(map[uint64]RoundTrip)
	p.locked(func() {
		for node, l := range p.links {
			all[node] = RoundTrip{
				Time: l.roundTrip(), Least: l.leastTrip(), HasAnswer: len(l.trips) > 0,
				IsBusy: l.isBusy || p.isBusy,
			}
		}
	})
	return all
}

// roundTrip returns how long each of the last few pings has taken at least, so that one slow answer
// does not count. Pings without an answer count with their age.
func (l *pulseLink) roundTrip() (trip time.Duration) {
	if len(l.trips) == lastingTrips {
		trip = slices.Min(l.trips)
	}
	if len(l.unanswered) >= lastingTrips {
		trip = max(trip, time.Since(l.unanswered[lastingTrips-1]))
	}
	return trip
}

func (l *pulseLink) leastTrip() time.Duration {
	switch {
	case len(l.trips) > 0:
		return max(slices.Min(l.trips), l.roundTrip())
	case len(l.unanswered) > 0:
		return time.Since(l.unanswered[0])
	}
	return 0
}

// noteHandling notes that the node has handled frames since a time. It needs no lock.
func (p *Pulse) noteHandling(since time.Time) { p.handling.Add(int64(time.Since(since))) }

func (p *Pulse) linkUp(to uint64) {
	p.links[to] = new(pulseLink)
	p.ping(to)
}

func (p *Pulse) linkDown(to uint64) { delete(p.links, to) }

// hasAnswered reports whether a node has got what was sent when its present link came up.
func (p *Pulse) hasAnswered(node uint64) bool {
	l := p.links[node]
	return l != nil && len(l.trips) > 0
}

// ping also says whether this node is busy. Its answers say so too, but they are late just then,
// because the pings of the others wait behind the frames that it has yet to handle.
func (p *Pulse) ping(to uint64) {
	l := p.links[to]
	if len(l.unanswered) >= maxUnanswered {
		return
	}
	kind := byte(framePing)
	if p.isBusy {
		kind = frameBusyPing
	}
	l.unanswered = append(l.unanswered, time.Now())
	p.view.send(to, []byte{kind})
}

func (p *Pulse) tick(now time.Time) {
	if passed := now.Sub(p.lastPing); passed >= pingEvery {
		p.lastPing, p.isBusy = now, busyShare*time.Duration(p.handling.Swap(0)) > passed
		for to := range p.links {
			p.ping(to)
		}
	}
	p.updateDate()
}

// pong answers a ping. Its dates are milliseconds since 1970.
type pong struct {
	own    uint64 // It is the date by the sender's own clock.
	agreed uint64 // It is the cluster's date if the sender knows it for sure, or 0.
	isBusy bool
}

func (a pong) frame() []byte {
	return appendBool(appendNumbers([]byte{framePong}, a.own, a.agreed), a.isBusy)
}

func readPong(d *wire.Decoder) pong { return pong{d.Uint(), d.Uint(), d.Byte() != 0} }

func (p *Pulse) learnPing(from uint64, isBusy bool) {
	if l := p.links[from]; l != nil {
		l.isBusy = isBusy
	}
	now := time.Now()
	own := wall.Own(now)
	a := pong{own: uint64(max(own.UnixMilli(), 0)), isBusy: p.isBusy}
	if p.agreement.exists && p.agreement.uncertainty == 0 {
		a.agreed = uint64(max(own.Add(p.agreement.skew-wall.OwnSkew(now)).UnixMilli(), 0))
	}
	p.view.send(from, a.frame())
}

// learnPong handles the answer to the oldest open ping of a link. It keeps the last few round
// trips, takes a sample of the other node's clock, and updates the cluster's date.
func (p *Pulse) learnPong(from uint64, a pong) {
	l := p.links[from]
	if l == nil || len(l.unanswered) == 0 {
		return
	}
	now := time.Now()
	trip := now.Sub(l.unanswered[0])
	l.unanswered = slices.Delete(l.unanswered, 0, 1)
	if len(l.trips) == lastingTrips {
		l.trips = slices.Delete(l.trips, 0, 1)
	}
	// isBusy tells RoundTrips that a long trip may be due to load, and not to the network.
	l.trips, l.isBusy = append(l.trips, trip), a.isBusy
	// The last sample is passed in, so that the jitter of round trips does not move the clock's
	// value.
	l.date = newDateSample(l.date, a, now, trip)
	p.updateDate()
}
