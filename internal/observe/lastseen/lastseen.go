// Package lastseen keeps the last refusal or disconnect of each client, also across restarts. It
// reads them from the timeline when it is asked and before it saves, so clients pay nothing.
package lastseen

import (
	"cmp"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/fair"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/internal/part"
)

// limits has how many clients are kept, by their last event. Strangers can cause only refusals.
var limits = map[reason.Event]int{reason.Refused: 1024, reason.Disconnected: 4096}

// maxOfTenant is how many clients of one tenant are kept.
const maxOfTenant = 1024

// Log is a part of a server.
type Log struct {
	log      *slog.Logger
	timeline *timeline.Timeline
	path     string // empty: nothing is saved
	started  bool
	saving   part.Periodic
	saved    *timeline.Event // the start of the slice of events that the file has

	mu     sync.Mutex
	events []timeline.Event        // the newest first; replaced, never changed
	read   map[reason.Event]uint64 // the last Seq from the timeline
}

// New returns an empty Log.
func New(log *slog.Logger, t *timeline.Timeline) *Log {
	return &Log{log: log, timeline: t, read: map[reason.Event]uint64{}}
}

// Find returns the last events of the clients whose id, user name or address contains a text, the
// newest first. Clients that have connected again are left out.
func (l *Log) Find(text string, limit int) (found []timeline.Event) {
	text = strings.ToLower(text)
	has := func(s string) bool { return strings.Contains(strings.ToLower(s), text) }
	for _, e := range l.update() {
		matches := has(e.Client) || has(e.User) || has(addressOf(&e))
		if matches && len(found) < limit && !l.Returned(&e) {
			found = append(found, e)
		}
	}
	return found
}

// Returned reports whether the client of an event was accepted after it.
func (l *Log) Returned(e *timeline.Event) bool {
	f := timeline.Filter{
		Client: e.Client, Tenant: e.Tenant, Events: []reason.Event{reason.Connected}, After: e.Seq,
	}
	return e.Client != "" && len(l.timeline.Events(f, 1)) > 0
}

// IsProbe reports whether a refused connection looks like a health check or a port scan.
// A refused login is one only from this machine, where 'unio health' connects anonymously.
func IsProbe(e *timeline.Event) bool {
	if hasOwnID(e) || e.User != "" {
		return false
	}
	if e.Cause == reason.Word(broker.RefuseCredentials) {
		ip := net.ParseIP(addressOf(e))
		return ip == nil || ip.IsLoopback()
	}
	return e.Cause == reason.Word(broker.RefuseClosed) ||
		e.Cause == reason.Word(broker.RefuseTimeout)
}

func hasOwnID(e *timeline.Event) bool {
	return e.Client != "" && !strings.HasPrefix(e.Client, "auto-")
}

func addressOf(e *timeline.Event) string {
	ip, _, _ := net.SplitHostPort(e.Address)
	return ip
}

// update adds what the timeline has got meanwhile, and returns all.
func (l *Log) update() []timeline.Event {
	l.mu.Lock()
	defer l.mu.Unlock()
	var fresh []timeline.Event
	for event, limit := range limits {
		f := timeline.Filter{
			Events: []reason.Event{event}, After: l.read[event], PerTenant: 4 * maxOfTenant,
		}
		// one client may have many of the events
		if found := l.timeline.Events(f, 4*limit); len(found) > 0 {
			fresh, l.read[event] = append(fresh, found...), found[0].Seq
		}
	}
	if len(fresh) > 0 {
		slices.SortFunc(fresh, func(a, b timeline.Event) int { return cmp.Compare(b.Seq, a.Seq) })
		l.events = Latest(append(fresh, l.events...))
	}
	return l.events
}

// Latest returns the first event of each client, within the limits. A client without an id of its
// own counts by its user name and address. The tenant with the most clients loses its last ones.
func Latest(all []timeline.Event) (latest []timeline.Event) {
	seen, ofOwner := map[[4]string]bool{}, map[string]int{}
	candidates := map[reason.Event][]int{} // indexes in all
	for i, e := range all {
		key := [4]string{e.Tenant, e.Client}
		if !hasOwnID(&e) {
			key = [4]string{e.Tenant, "", e.User, addressOf(&e)}
		}
		if !seen[key] && (e.Owner() == "" || ofOwner[e.Owner()] < maxOfTenant) {
			candidates[e.Event] = append(candidates[e.Event], i)
			ofOwner[e.Owner()]++
		}
		seen[key] = true
	}
	var kept []int
	ownerOf := func(i *int) string { return all[*i].Owner() }
	for event, limit := range limits {
		kept = append(kept, fair.First(candidates[event], limit, ownerOf)...)
	}
	slices.Sort(kept)
	for _, i := range kept {
		latest = append(latest, all[i])
	}
	return latest
}
