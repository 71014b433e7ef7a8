package roster

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/observe/reason"
)

// A lost client is not always missing. A sensor may sleep without DISCONNECT, and a device may come
// back with another id. Both stay in the list of offline clients.

const (
	// awakeAtMost is how long a sensor stays connected that wakes up only to report.
	awakeAtMost = 30 * time.Second
	// habit is after how many brief connections the next absence counts as sleep.
	habit = 2
	// endless is the patience with an id that another one has succeeded.
	endless = math.MaxUint16
	// maxArrivals is how many of the latest new ids can succeed one whose loss is noticed later.
	maxArrivals = 512
	// maxLost is how many lost ids of one user and address wait for a successor.
	maxLost = 64
)

// learnPatience gives a client that connects only briefly twice the time of its last absence. Until
// that is a habit, it counts the brief connections, which are a patience of a second or two.
func (c *record) learnPatience(previous *record) {
	wasLost := outageCauses[previous.Cause()] == CauseLost
	switch {
	case c.IsConnect() && wasLost && previous.patience >= habit:
		absence := c.Time().Sub(previous.LastSeen())
		c.patience = uint16(min(max(2*absence.Seconds(), habit), endless-1))
	case c.IsConnect() && wasLost:
		c.patience = previous.patience
	case outageCauses[c.Cause()] == CauseLost && previous.IsConnect():
		if c.LastSeen().Sub(previous.Time()) < awakeAtMost {
			c.patience = max(previous.patience, min(previous.patience+1, habit))
		}
	}
}

// succession has the ids that have connected only once, until one is found to succeed another.
type succession struct {
	arrivals [maxArrivals]*record
	next     int                // is the oldest place in arrivals
	lost     map[hash][]*record // by seriesKey, the oldest first
	// predecessors has, by the key of each connected successor, the lost id as it was before.
	predecessors map[hash]*record
}

// IsSucceeded reports whether a lost client has come back with another id.
func (r *Roster) IsSucceeded(key Key) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.clients[key.hash()]
	return c != nil && c.patience == endless
}

// followSuccession pairs a lost id with a new one of the same device. Either may come first,
// because a loss is noticed late. The caller holds mu.
func (r *Roster) followSuccession(c *record) {
	s := &r.succession
	switch {
	case c.returning:
	case c.IsConnect():
		if !r.succeedLost(c) {
			s.arrivals[s.next], s.next = c, (s.next+1)%maxArrivals
		}
	case c.oneTime:
	case outageCauses[c.Cause()] == CauseLost, c.Cause() == reason.Crash.Cause,
		c.Cause() == reason.Shutdown.Cause:
		r.findSuccessor(c)
	}
}

// findSuccessor pairs a lost id with a new one that has come while it was silent, or lets it wait
// for one. The Roster must not have the record yet. The caller holds mu.
func (r *Roster) findSuccessor(lost *record) {
	s := &r.succession
	for i := 0; i < len(s.arrivals) && lost.Cause() == causeSilence; i++ {
		arrival := s.arrivals[i]
		if arrival == nil || !arrival.succeeds(lost) || arrival.isNeighbourOf(lost) {
			continue
		}
		s.arrivals[i] = nil
		if lost.wasBrief() || !wasVisitor(arrival, r.clients[arrival.key().hash()]) {
			r.noteSuccessor(arrival, new(*lost))
			lost.patience = endless
			return
		}
	}
	if s.lost == nil || len(s.lost) >= r.Limit() {
		s.lost = map[hash][]*record{}
	}
	earlier := s.lost[seriesKey(lost)]
	s.lost[seriesKey(lost)] = append(earlier[max(len(earlier)+1-maxLost, 0):], lost)
}

// wasBrief reports whether a lost client had been connected only briefly.
func (c *record) wasBrief() bool { return c.patience > 0 }

// wasVisitor reports whether a connection was brief, and has ended with DISCONNECT. That is rather
// a monitor, so it succeeds only an id whose connection was brief, too. Either record may be nil.
func wasVisitor(connect, end *record) bool {
	return connect != nil && end != nil && end.Cause() == causeGoodbye &&
		end.Time().Sub(connect.Time()) < awakeAtMost
}

// noteSuccessor remembers whom a new id stands for, in case that it is a visitor. The caller holds
// mu.
func (r *Roster) noteSuccessor(c, lost *record) {
	s := &r.succession
	if s.predecessors == nil || len(s.predecessors) >= r.Limit() {
		s.predecessors = map[hash]*record{}
	}
	s.predecessors[c.key().hash()] = lost
}

// reviewSuccessor misses a lost id again if the next record of its successor shows a visitor. The
// caller holds mu.
func (r *Roster) reviewSuccessor(c, previous *record) {
	if len(r.succession.predecessors) == 0 {
		return
	}
	key := c.key().hash()
	lost := r.succession.predecessors[key]
	delete(r.succession.predecessors, key)
	if lost != nil && !lost.wasBrief() && wasVisitor(previous, c) {
		r.missAgain(lost)
	}
}

// dismissSuccessor is called for an id that is new only to this node. It succeeds no other one. The
// caller holds mu.
func (r *Roster) dismissSuccessor(key Key) {
	s := &r.succession
	for i, arrival := range s.arrivals {
		if arrival != nil && arrival.key() == key {
			s.arrivals[i] = nil
		}
	}
	if lost := s.predecessors[key.hash()]; lost != nil {
		delete(s.predecessors, key.hash())
		r.missAgain(lost)
	}
}

// missAgain takes back that a lost id was succeeded, unless it has a newer record. The caller holds
// mu.
func (r *Roster) missAgain(lost *record) {
	if listed := r.clients[lost.key().hash()]; listed != nil && listed.Seq == lost.Seq {
		missed := *listed
		missed.patience = lost.patience
		r.findSuccessor(&missed)
		r.put(&missed)
	}
}

// isNeighbourOf reports whether a connect is rather that of another device, which was connected
// together with a client that has fallen silent. Numbered devices come within seconds.
func (c *record) isNeighbourOf(silent *record) bool {
	const digits = "0123456789"
	within := time.Second / 2
	if strings.TrimRight(c.Client(), digits) == strings.TrimRight(silent.Client(), digits) {
		within = 10 * time.Second
	}
	return c.Time().Before(silent.LastSeen().Add(within))
}

// succeedLost reports whether a new id succeeds a lost one, and notes that. The caller holds mu.
func (r *Roster) succeedLost(c *record) bool {
	if len(r.succession.lost) == 0 {
		return false
	}
	key := seriesKey(c)
	lost := r.succession.lost[key]
	for i, earlier := range slices.Backward(lost) {
		listed := r.clients[earlier.key().hash()]
		if listed == nil || listed.Seq != earlier.Seq || !c.succeeds(earlier) {
			continue
		}
		c.learnPatience(listed)
		r.noteSuccessor(c, listed)
		succeeded := *listed
		succeeded.patience = endless
		r.put(&succeeded)
		r.succession.lost[key] = slices.Delete(lost, i, i+1)
		return true
	}
	return false
}

// succeeds reports whether a connect may be that of a lost device with a new id.
func (c *record) succeeds(lost *record) bool {
	if c.IP() != lost.IP() || c.User() != lost.User() || c.mountPoint != lost.mountPoint {
		return false
	}
	if c.Client() == lost.Client() {
		return false
	}
	return areSimilar(c.Client(), lost.Client()) ||
		c.oneTime && (lost.assigned || generatedID.MatchString(lost.Client()))
}

// areSimilar reports whether two ids begin alike for half of their length.
func areSimilar(a, b string) bool {
	half := max(len(a), len(b)) / 2
	return min(len(a), len(b)) >= half && a[:half] == b[:half]
}
