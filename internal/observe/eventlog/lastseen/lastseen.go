// Package lastseen keeps the last refusal or disconnect of each client. It is an index of the
// timeline, which it reads when it is asked and every few minutes, so clients pay nothing.
package lastseen

import (
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

// limits has how many clients are kept, by their last event. Strangers can cause only refusals.
var limits = map[reason.Event]int{reason.Refused: 1024, reason.Disconnected: 4096}

// maxOfTenant is how many clients of one tenant are kept.
const maxOfTenant = 1024

// An Index has the last events. Any number of goroutines may use it.
type Index struct {
	timeline *timeline.Timeline

	mu     sync.Mutex
	events []timeline.Event // the newest first; replaced, never changed
	read   uint64           // the last Seq from the timeline
}

// New returns an empty Index.
func New(t *timeline.Timeline) *Index {
	return &Index{timeline: t}
}

// Update reads the timeline. Call it every few minutes, since the timeline forgets events.
func (l *Index) Update() { l.update() }

// Find returns the last events of the clients whose id, user name or address contains a text, the
// newest first. Clients that have connected again are left out, and so are the events that accept
// rejects, unless it is nil.
func (l *Index) Find(
	text string, limit int, accept func(*timeline.Event) bool,
) (found []timeline.Event) {
	text = strings.ToLower(text)
	has := func(s string) bool { return strings.Contains(strings.ToLower(s), text) }
	for _, e := range l.update() {
		if len(found) == limit {
			break
		}
		matches := has(e.Client) || has(e.User) || has(addressOf(&e))
		if matches && (accept == nil || accept(&e)) && !l.Returned(&e) {
			found = append(found, e)
		}
	}
	return found
}

// Returned reports whether the client of an event was accepted after it.
func (l *Index) Returned(e *timeline.Event) bool {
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
	if e.Cause == reason.Word(broker.RefuseHandshake) {
		return strings.Contains(e.Reason, reason.NothingSent)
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
func (l *Index) update() []timeline.Event {
	l.mu.Lock()
	defer l.mu.Unlock()
	seq := l.timeline.Seq()
	f := timeline.Filter{
		Events: []reason.Event{reason.Refused, reason.Disconnected}, After: l.read, Before: seq + 1,
	}
	var fresh []timeline.Event
	for page := range l.timeline.Pages(f) {
		fresh = Latest(append(fresh, page...))
	}
	if len(fresh) > 0 {
		l.events = Latest(append(fresh, l.events...))
	}
	l.read = seq
	return l.events
}

// Latest returns the first event of each client, within the limits. A client without an id of its
// own counts by its user name and address. The tenant with the most clients loses its last ones.
// Among the broker's own clients, the address with the most does.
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
	addressAt := func(i *int) string { return addressOf(&all[*i]) }
	for event, limit := range limits {
		ownRoom := 0
		for _, i := range fairbuf.First(candidates[event], limit, ownerOf) {
			if ownerOf(&i) == "" {
				ownRoom++
			} else {
				kept = append(kept, i)
			}
		}
		own := slices.DeleteFunc(candidates[event], func(i int) bool { return ownerOf(&i) != "" })
		kept = append(kept, fairbuf.First(own, ownRoom, addressAt)...)
	}
	slices.Sort(kept)
	for _, i := range kept {
		latest = append(latest, all[i])
	}
	return latest
}
