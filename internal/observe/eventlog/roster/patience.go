package roster

import (
	"math"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/observe/reason"
)

// A lost client is not always missing. A sensor may sleep without DISCONNECT, and a device may come
// back with another id. Both stay in the list of offline clients.

const (
	// awakeAtMost is how long a sensor stays connected that wakes up only to report.
	awakeAtMost = 30 * time.Second
	// together is how soon after the last packet of a client a new id must be another device.
	together = 10 * time.Second
	// endless is the patience with an id that another one has succeeded.
	endless = math.MaxUint16
	// maxArrivals is how many of the latest new ids can succeed one whose loss is noticed later.
	maxArrivals = 64
	// maxLost is how many lost ids of one user and address wait for a successor.
	maxLost = 16
)

// learnPatience gives a client that connects only briefly twice the time of its last absence. After
// its first brief connection it has one second, and after a long one none.
func (c *record) learnPatience(previous *record) {
	switch {
	case c.IsConnect() && previous.patience > 0 && outageCauses[previous.Cause()] == CauseLost:
		absence := c.Time().Sub(previous.LastSeen())
		c.patience = uint16(min(max(2*absence.Seconds(), 1), endless-1))
	case !c.IsConnect() && previous.IsConnect() && c.LastSeen().Sub(previous.Time()) < awakeAtMost:
		c.patience = max(previous.patience, 1)
	}
}

// succession has the ids that have connected only once, until one is found to succeed another.
type succession struct {
	arrivals [maxArrivals]*record
	next     int                // is the oldest place in arrivals
	lost     map[hash][]*record // by seriesKey, the oldest first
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
	case !c.oneTime && (outageCauses[c.Cause()] == CauseLost || c.Cause() == reason.Crash.Cause):
		for i, arrival := range s.arrivals {
			if arrival != nil && arrival.succeeds(c) {
				s.arrivals[i], c.patience = nil, endless
				return
			}
		}
		if s.lost == nil || len(s.lost) >= r.Limit() {
			s.lost = map[hash][]*record{}
		}
		earlier := s.lost[seriesKey(c)]
		s.lost[seriesKey(c)] = append(earlier[max(len(earlier)+1-maxLost, 0):], c)
	}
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
	wasTogether := c.Seq < lost.Seq && !c.Time().After(lost.LastSeen().Add(together))
	if wasTogether || c.Client() == lost.Client() {
		return false
	}
	return areSimilar(c.Client(), lost.Client()) ||
		c.oneTime && (lost.assigned || generatedID.MatchString(lost.Client()))
}
