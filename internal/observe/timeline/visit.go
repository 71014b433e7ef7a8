package timeline

import (
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/observe/reason"
)

// A Visit is a connect or a disconnect. It shares its texts with the timeline, so it is much
// cheaper to get and to keep than an Event.
type Visit struct {
	Seq  uint64
	time int64 // Unix time in nanoseconds
	who  *who
	why  *reason.Reason
}

// Visits returns the connects and disconnects that are newer than the Seq after and not newer than
// upTo, the oldest first.
func (t *Timeline) Visits(after, upTo uint64) (visits []Visit) {
	s := t.selects(Filter{
		Events: []reason.Event{reason.Connected, reason.Disconnected},
		After:  after, Before: upTo + 1,
	})
	visits = make([]Visit, 0, min(upTo-after, maxEvents))
	var found []entry
	for at, more := (place{}), true; more; {
		found, at, more = t.some(&s, found[:0], math.MaxInt, at)
		for i := range found {
			e := &found[i]
			visits = append(visits, Visit{Seq: e.seq, time: e.last, who: e.who, why: e.why})
		}
	}
	slices.Reverse(visits)
	return visits
}

// VisitOf is the reverse of Visit.Event.
func VisitOf(e *Event) Visit {
	return Visit{Seq: e.Seq, time: e.Time.UnixNano(), who: new(whoOf(e)), why: new(reasonOf(e))}
}

// Event describes the visit.
func (v *Visit) Event() Event {
	e := entry{seq: v.Seq, id: v.Seq, first: v.time, last: v.time, count: 1, who: v.who, why: v.why}
	return e.event()
}

// Ended returns the disconnect that follows a connect. It keeps the Seq, and its time is not before
// that of the connect.
func (v *Visit) Ended(why *reason.Reason, at time.Time) Visit {
	end := *v
	end.why = why
	if at.After(v.Time()) {
		end.time = at.UnixNano()
	}
	return end
}

// Time returns when the client came or left.
func (v *Visit) Time() time.Time { return time.Unix(0, v.time) }

// IsConnect reports whether the client came.
func (v *Visit) IsConnect() bool { return v.why.Event == reason.Connected }

// Cause returns that of Event.
func (v *Visit) Cause() string { return v.why.Cause }

// Client returns that of Event.
func (v *Visit) Client() string { return v.who.id }

// User returns that of Event.
func (v *Visit) User() string { return v.who.user }

// LastSeen returns that of Event.
func (v *Visit) LastSeen() time.Time {
	e := Event{Time: v.Time(), Cause: v.Cause(), KeepAlive: v.who.keepAlive}
	return e.LastSeen()
}

// KeepAlive returns the client's keep alive, or 0 if that is not known.
func (v *Visit) KeepAlive() time.Duration { return time.Duration(v.who.keepAlive) * time.Second }

// Tenant returns that of Event.
func (v *Visit) Tenant() string { return v.who.tenant }

// Listener returns that of Event.
func (v *Visit) Listener() string { return v.who.listener }

// IP returns the client's address. It is not valid for a Unix socket.
func (v *Visit) IP() netip.Addr { return v.who.ip.Unmap() }
