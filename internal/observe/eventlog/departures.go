package eventlog

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

// Departure returns the last disconnect of a client before the start of this broker, or nil. It
// takes no lock. The caller must not change the result.
func (l *Log) Departure(clientID, mountPoint string) *timeline.Event {
	return l.departures[roster.Key{ID: clientID, MountPoint: mountPoint}]
}

// LastRun returns when the broker is last known to have run before this start, or the zero time. It
// also returns the clients that were connected if that run has crashed, and are expected back. Call
// it after BeginSaving.
func (l *Log) LastRun() (lastAlive time.Time, connected []roster.Key) {
	return l.lastAlive, slices.DeleteFunc(slices.Clone(l.interrupted), l.Roster.IsOneTime)
}

// LastAlive is the first result of LastRun, and may be called after Start.
func (l *Log) LastAlive() time.Time { return l.lastAlive }

// clientsOf leaves out the ids that the broker has made up, because those never return, and the
// bridges, which have problems of their own.
func clientsOf(cfg *config.Config, ends []timeline.Event) (all []roster.Key) {
	for i := range ends {
		e := &ends[i]
		isCounted := e.Listener != broker.LinkListener && !strings.HasPrefix(e.Client, "auto-")
		if isCounted && e.Cause == reason.Crash.Cause {
			all = append(all, roster.KeyOf(cfg, e))
		}
	}
	return all
}

// lastDepartures returns a copy of the last disconnect of each client in the lists, which are in
// the order of their events.
func lastDepartures(
	cfg *config.Config, lists ...[]timeline.Event,
) map[roster.Key]*timeline.Event {
	last := make(map[roster.Key]*timeline.Event)
	for _, events := range slices.Backward(lists) {
		for i := range slices.Backward(events) {
			e := &events[i]
			key := roster.KeyOf(cfg, e)
			if e.Event == reason.Disconnected && last[key] == nil {
				last[key] = new(*e)
			}
		}
	}
	return last
}

// missingDisconnects returns a disconnect for each connection that has no end in the records, which
// are in the order of their events.
func missingDisconnects(records []record, why *reason.Reason, when time.Time) []timeline.Event {
	open := make(map[string]*record)
	for i := range records {
		r := &records[i]
		switch r.Event {
		case reason.Connected:
			open[r.connection()] = r
		case reason.Disconnected:
			delete(open, r.connection())
		default:
		}
	}
	ends := make([]timeline.Event, 0, len(open))
	for _, r := range open {
		ends = append(ends, timeline.Event{
			Event: why.Event, Time: when, First: when, Count: 1, Client: r.Client, Tenant: r.Tenant,
			User: r.User, Address: r.Address, Listener: r.Listener, Cause: why.Cause, By: why.By,
			Reason: why.Text, Code: why.Code,
		})
	}
	slices.SortFunc(ends, func(a, b timeline.Event) int { return cmp.Compare(b.Client, a.Client) })
	return ends
}
