package api

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
	"github.com/uniomq/unio/internal/observe/eventlog/lastseen"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/store"
)

// What counts as a problem.
const (
	lately      = 10 * time.Minute
	flapping    = 5                // connections of one client in that time
	rapid       = 30 * time.Second // for three takeovers
	mostOfAKind = 20
	eventsToSee = 30_000
	// eventsOfTenant is how many of eventsToSee may be of one tenant.
	eventsOfTenant = 5000
	// roomAgain is how long after its last drop a full store counts as over.
	roomAgain = 30 * time.Second
)

// closedInHandshake explains a handshake that has ended with EOF.
const closedInHandshake = "the client closed the connection during the handshake: with TLS, it " +
	"may not trust the broker's certificate"

// deniedDrop is the cause of drops that are there as denials already.
var deniedDrop = reason.Word(broker.DropUnauthorized)

// isLog reports whether an id is that of a stream's or a queue's log. It is no client, and its
// feature reports what it loses.
func isLog(id string) bool { return strings.HasPrefix(id, broker.LogIDs) }

// unrest returns what the timeline has too much of, for each client and cause.
func (o *Operations) unrest() []Finding {
	newest := o.Timeline.Events(timeline.Filter{}, 1)
	if len(newest) == 0 || time.Since(newest[0].Time) >= lately {
		return nil // this spares an idle broker the copy of its timeline
	}
	// A fleet that has just connected is not copied. Three takeovers also make this many events.
	visits := o.recent(timeline.Filter{
		Events: []reason.Event{reason.Connected, reason.Disconnected}, MinOfClient: flapping,
	})
	all := o.flapping(visits[reason.Connected], visits[reason.Disconnected])
	repeats := []reason.Event{reason.Dropped, reason.Denied, reason.Limited, reason.Refused}
	recent := o.recent(timeline.Filter{Events: repeats})
	for _, event := range repeats {
		all = append(all, o.repeated(recent[event])...)
	}
	return all
}

// eventGroups has the events of each group, newest first.
type eventGroups map[eventGroup][]timeline.Event

// An eventGroup is what the events have in common that count towards one finding.
type eventGroup struct {
	tenant, client, cause, anonymousOrigin string
	// mountPoint is set only for connects and disconnects, because a problem does not name it.
	mountPoint string
}

func groupOf(cfg *config.Config, e *timeline.Event) eventGroup {
	group := eventGroup{
		tenant: e.Tenant, client: e.Client, cause: e.Cause, anonymousOrigin: anonymousOrigin(e),
	}
	if e.Event == reason.Connected || e.Event == reason.Disconnected {
		group.mountPoint = roster.KeyOf(cfg, e).MountPoint
	}
	return group
}

// recent returns the events of the last minutes that a filter selects.
func (o *Operations) recent(filter timeline.Filter) map[reason.Event]eventGroups {
	all := map[reason.Event]eventGroups{}
	for _, event := range filter.Events {
		all[event] = eventGroups{}
	}
	cfg := o.Config()
	filter.PerTenant = eventsOfTenant
	for _, e := range o.Timeline.Events(filter, eventsToSee) {
		if time.Since(e.Time) < lately && e.Cause != deniedDrop && !isLog(e.Client) {
			group := groupOf(cfg, &e)
			all[e.Event][group] = append(all[e.Event][group], e)
		}
	}
	return all
}

// anonymousOrigin returns the host and the listener of a connection that has no client id, such as
// one whose TLS handshake has failed. For any other it is empty.
func anonymousOrigin(e *timeline.Event) string {
	if e.Client != "" {
		return ""
	}
	return hostOf(e.Address) + " " + e.Listener
}

// hostOf returns an address without its port, which changes with each connection.
func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address) // the address of a Unix socket has no host
	return host
}

// findingOf returns who a group of events is about, and when they began and ended.
func findingOf(kind string, events []timeline.Event) Finding {
	e := &events[0]
	f := Finding{
		Kind: kind, Client: e.Client, Tenant: e.Tenant, User: e.User, Address: hostOf(e.Address),
		Cause: e.Cause, Since: e.First, Last: e.Time, Unit: UnitTimes,
		Subject: "events " + anonymousOrigin(e),
	}
	for i := range events {
		if events[i].First.Before(f.Since) {
			f.Since = events[i].First
		}
	}
	return f
}

func (o *Operations) repeated(groups eventGroups) (all []Finding) {
	for _, events := range groups {
		events = withoutProbes(events)
		e := &events[0]
		f := findingOf(string(e.Event), events)
		f.Severity = o.severityOf(e)
		if e.Event == reason.Dropped {
			f.Unit = UnitDropped
			f.over = e.Cause == reason.Word(broker.DropStoreFull) && time.Since(e.Time) > roomAgain
		}
		if e.Event == reason.Denied {
			f.Topic = e.Topic
		}
		for i := range events {
			f.Count += int(events[i].Count)
			f.Text = cmp.Or(f.Text, events[i].Reason) // denials that are counted together have none
		}
		if f.Cause == reason.Word(broker.RefuseHandshake) && strings.HasSuffix(f.Text, "EOF") {
			f.Summary, f.Detail = closedInHandshake, f.Text
		}
		if e.Client == "" && e.Listener != "" {
			where := " (listener " + e.Listener + ")"
			f.Text += where
			if f.Summary != "" {
				f.Summary += where
			}
		}
		all = append(all, f)
	}
	o.markLockedOut(all)
	return worst(all)
}

// withoutProbes keeps the health checks of a host from hiding its failed handshakes. If all events
// are probes, it returns them.
func withoutProbes(events []timeline.Event) []timeline.Event {
	isProbe := func(e timeline.Event) bool {
		return e.Event == reason.Refused && lastseen.IsProbe(&e)
	}
	if !slices.ContainsFunc(events, func(e timeline.Event) bool { return !isProbe(e) }) {
		return events
	}
	return slices.DeleteFunc(events, isProbe)
}

func (o *Operations) severityOf(e *timeline.Event) string {
	switch {
	case e.Cause == reason.Word(broker.DropQueueFull),
		e.Cause == reason.Word(broker.DropStoreFull):
		return SeverityError
	case e.Event == reason.Refused && (lastseen.IsProbe(e) || o.EventLog.LastSeen.Returned(e)):
		return SeverityInfo
	}
	return SeverityWarning
}

func (o *Operations) flapping(connects, disconnects eventGroups) []Finding {
	byClient := map[[2]string]Finding{}
	add := func(events []timeline.Event, text string) {
		f := findingOf("flapping", events)
		f.Text, f.Count = text, len(events)
		byClient[[2]string{f.Tenant, f.Client}] = f
	}
	ends := mostFrequentEnds(disconnects)
	for group, events := range connects {
		if keepsReconnecting(group, len(events), disconnects) && !o.isInternal(group.client) {
			text := fmt.Sprintf("%d connections in %.0f minutes", len(events), lately.Minutes())
			if end := ends[group]; len(end) > 0 {
				text += "; most frequent cause: " + end[0].Reason
			}
			add(events, text)
		}
	}
	for _, events := range disconnects {
		if events[0].Cause == reason.Word(broker.EndTakenOver) && sharesID(events) {
			add(events, fmt.Sprintf("two devices seem to share this client id, and disconnect "+
				"each other (%s, %s): give each its own", events[0].Address, events[1].Address))
		}
	}
	return worst(slices.Collect(maps.Values(byClient)))
}

// mostFrequentEnds returns for each client the disconnects with its most frequent cause, or with
// the latest of several such causes. The keys have no cause, like those of connects.
func mostFrequentEnds(disconnects eventGroups) eventGroups {
	all := eventGroups{}
	for group, events := range disconnects {
		if slices.Contains(blamelessEnds, group.cause) {
			continue
		}
		group.cause = ""
		most := all[group]
		if len(events) > len(most) || len(events) == len(most) && events[0].Seq > most[0].Seq {
			all[group] = events
		}
	}
	return all
}

// blamelessEnds are the causes of disconnects that show no trouble of the client: the broker has
// ended, or the client has sent DISCONNECT, as a device does that wakes up only to report.
var blamelessEnds = []string{
	reason.Shutdown.Cause, reason.Crash.Cause, reason.Word(broker.EndDisconnect),
}

// keepsReconnecting reports whether a client has too many connections without a blameless end.
func keepsReconnecting(group eventGroup, connects int, disconnects eventGroups) bool {
	for _, cause := range blamelessEnds {
		group.cause = cause
		connects -= len(disconnects[group])
	}
	return connects >= flapping
}

// sharesID reports whether takeovers, newest first, point to two devices: three are rapid, or two
// hosts take turns. One device on a bad network also takes over its old connection, but needs time
// to notice each loss.
func sharesID(takeovers []timeline.Event) bool {
	host := func(i int) string { return hostOf(takeovers[i].Address) }
	for i := 2; i < len(takeovers); i++ {
		if takeovers[i-2].Time.Sub(takeovers[i].Time) < rapid ||
			host(i) == host(i-2) && host(i) != host(i-1) {
			return true
		}
	}
	return false
}

func (o *Operations) isInternal(id string) bool {
	s, ok := o.Broker.Session(id, "")
	return ok && s.Internal()
}

// unsupported returns the clients that expect a feature of another broker.
func (o *Operations) unsupported() (all []Finding) {
	for _, u := range o.Unserved.List() {
		s, there := o.Broker.Session(u.Client, u.MountPoint)
		usesPrefix := func(sub store.Subscription) bool {
			return strings.HasPrefix(sub.Filter, u.MountPoint+u.Prefix)
		}
		subscribed := there && slices.ContainsFunc(s.Subscriptions(), usesPrefix)
		if time.Since(u.Last) < lately || subscribed {
			all = append(all, Finding{
				Kind: "unsupported", Client: u.Client, Text: u.Advice(), Count: u.Count,
				Last: u.Last, Tenant: u.Tenant, Unit: UnitTimes,
			})
		}
	}
	return worst(all)
}

// worst returns the findings of one kind that are listed. Tenants share the places. Among
// findings of one severity, the important ones come first, and each device gets a place before one
// with random ids gets a second.
func worst(all []Finding) []Finding {
	slices.SortFunc(all, func(a, b Finding) int {
		return cmp.Or(b.Count-a.Count, cmp.Compare(a.Client, b.Client), cmp.Compare(a.Text, b.Text),
			cmp.Compare(a.Address, b.Address))
	})
	all = firstOfEachDeviceFirst(all)
	rank(all)
	return fairbuf.First(all, mostOfAKind,
		func(f *Finding) string { return reason.Owner(reason.Event(f.Kind), f.Tenant) })
}
