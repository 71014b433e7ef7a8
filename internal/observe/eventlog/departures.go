package eventlog

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

// session identifies the session of a client.
type session struct{ clientID, mountPoint string }

// Departure returns the last disconnect of a client before the start of this broker, or nil. It
// takes no lock. The caller must not change the result.
func (l *Log) Departure(clientID, mountPoint string) *timeline.Event {
	return l.departures[session{clientID, mountPoint}]
}

// Client names the session of a client.
type Client struct {
	ID         string `json:"id"`
	MountPoint string `json:"mount_point,omitempty"`
}

// LastRun returns when the broker is last known to have run before this start, or the zero time. It
// also returns the clients that were connected if that run has crashed.
func (l *Log) LastRun() (lastAlive time.Time, connected []Client) {
	return l.lastAlive, l.interrupted
}

// clientsOf leaves out the ids that the broker has made up, because those never return, and the
// bridges, which have problems of their own.
func clientsOf(cfg *config.Config, ends []timeline.Event) (all []Client) {
	for i := range ends {
		e := &ends[i]
		isCounted := e.Listener != broker.LinkListener && !strings.HasPrefix(e.Client, "auto-")
		if isCounted && e.Cause == reason.Crash.Cause {
			all = append(all, Client{e.Client, MountPointOf(cfg, e)})
		}
	}
	return all
}

// MountPointOf returns the mount point of the client of an event.
func MountPointOf(cfg *config.Config, e *timeline.Event) string {
	return MountPoint(cfg, e.Tenant, e.Listener)
}

// MountPoint returns the mount point of a client with a tenant, which may be empty, at a listener.
func MountPoint(cfg *config.Config, tenant, listener string) string {
	if tenant != "" {
		return broker.TenantPrefix(tenant)
	}
	for i := range cfg.Listeners {
		if l := &cfg.Listeners[i]; l.MountPoint != "" && l.Name() == listener {
			return l.MountPoint
		}
	}
	return ""
}

// lastDepartures returns a copy of the last disconnect of each client in the lists, which are in
// the order of their events.
func lastDepartures(cfg *config.Config, lists ...[]timeline.Event) map[session]*timeline.Event {
	last := make(map[session]*timeline.Event)
	for _, events := range slices.Backward(lists) {
		for i := range slices.Backward(events) {
			e := &events[i]
			key := session{e.Client, MountPointOf(cfg, e)}
			if e.Event == reason.Disconnected && last[key] == nil {
				last[key] = new(*e)
			}
		}
	}
	return last
}

// missingDisconnects returns a disconnect for each connection that has no end in the records. Its
// time is the last one at which the broker is known to have run.
func missingDisconnects(records []record, lastAlive time.Time) []timeline.Event {
	if len(records) == 0 {
		return nil
	}
	last := &records[len(records)-1]
	why, when := &reason.Crash, last.Time
	if last.Event == stopped {
		// More clients have left at once than the timeline can hold.
		why = &reason.Shutdown
	} else if lastAlive.After(when) {
		when = lastAlive
	}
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
