package api

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/pernode"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/observe/eventlog/lastseen"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

// LastSeen is the last event of a client that was refused or has left.
type LastSeen struct {
	timeline.Event
	Advice string `json:"advice,omitempty" doc:"what to do about a refusal"`
}

type lastSeenQuery struct {
	Q      string `query:"q" maxLength:"1000" doc:"a part of the client id, the user name or the IP address"`
	Client string `query:"client" doc:"only the client with this id"`
	Tenant string `query:"tenant" maxLength:"63" doc:"only the clients of this tenant, and those that have named it"`
	Cause  string `query:"cause" maxLength:"100" doc:"such as keep_alive or credentials"`
	Probes bool   `query:"probes" default:"true" doc:"include connections that look like health checks or port scans"`
	Event  string `query:"event" enum:"refused,disconnected" doc:"only clients whose last event is of this kind"`
	Limit  int    `query:"limit" default:"20" minimum:"1" maximum:"200"`
}

// lastSeenFilter is a lastSeenQuery as the nodes get it.
type lastSeenFilter struct {
	Text, Client, Tenant, Cause string
	SkipProbes                  bool
	Event                       reason.Event `json:",omitempty"`
	// Since hides what has happened before the caller's tenant was created, possibly to an earlier
	// tenant with its name.
	Since time.Time
}

func (f *lastSeenFilter) accepts(e *timeline.Event) bool {
	isProbe := e.Event == reason.Refused && lastseen.IsProbe(e)
	return (f.Client == "" || e.Client == f.Client) && (f.Tenant == "" || e.Tenant == f.Tenant) &&
		(f.Cause == "" || e.Cause == f.Cause) && (!f.SkipProbes || !isProbe) &&
		(f.Event == "" || e.Event == f.Event) && !e.First.Before(f.Since)
}

// maxLastSeen is how many events each node contributes.
const maxLastSeen = 200

// lastSeen has the operation that finds clients which were refused or have left.
type lastSeen struct {
	*Operations
	byFilter *fanout.Request[lastSeenFilter, []timeline.Event]
}

func (o *Operations) mountLastSeen(a *admin.API) {
	l := &lastSeen{Operations: o}
	l.byFilter = fanout.Add(o.Nodes, "last-seen-filtered", l.here)
	// A node of release 0.6.0 asks this question if its filter has only a text.
	fanout.Add(o.Nodes, "last-seen",
		func(ctx context.Context, text string) ([]timeline.Event, error) {
			return l.here(ctx, lastSeenFilter{Text: text})
		})
	admin.Add(a, accounts.ReadClients, forTenants(http.MethodGet, "/last-seen",
		"list-last-seen", "Why", "Find clients that were refused or have left, unless the list "+
			"of clients has the reason, newest first"), l.find)
}

// here returns the events of this node, as the caller may see them.
func (l *lastSeen) here(ctx context.Context, f lastSeenFilter) ([]timeline.Event, error) {
	own := admin.TenantOf(ctx)
	f.Tenant = cmp.Or(own, f.Tenant)
	found := l.EventLog.LastSeen.Find(f.Text, maxLastSeen, func(e *timeline.Event) bool {
		return f.accepts(e) && !l.hasOfflineSession(e)
	})
	if own != "" {
		for i := range found {
			found[i] = forTenant(&found[i])
		}
	}
	return found, nil
}

// hasOfflineSession reports whether the list of clients has a disconnect already. Such events must
// not use up maxLastSeen.
func (l *lastSeen) hasOfflineSession(e *timeline.Event) bool {
	if e.Event != reason.Disconnected {
		return false
	}
	s, ok := l.Broker.Session(e.Client, roster.KeyOf(l.Config(), e).MountPoint)
	return ok && l.candidateOf(s, time.Now()).cause() != ""
}

// forTenant returns what the operators of a tenant may see of an event. The other fields are about
// the broker, or count the events of everybody.
func forTenant(e *timeline.Event) timeline.Event {
	return timeline.Event{
		Event: e.Event, Time: e.Time, First: e.First, Count: e.Count, Client: e.Client,
		Tenant: e.Tenant, User: e.User, Address: e.Address, Cause: e.Cause, By: e.By, Code: e.Code,
		Reason: cmp.Or(e.ForTenant.Text, reason.Plain(e.Event, e.Cause)),
	}
}

func (l *lastSeen) find(ctx context.Context, in *lastSeenQuery) (*admin.Items[LastSeen], error) {
	found, err := l.ask(ctx, in)
	if err != nil {
		return nil, err
	}
	v := viewOf(ctx)
	setNode := func(e *timeline.Event, node string) { e.Node = v.detail(node) }
	all := pernode.Merge(found, setNode).Body
	slices.SortStableFunc(all.Items,
		func(a, b timeline.Event) int { return b.Time.Compare(a.Time) })
	rows, err := l.notListed(ctx, lastseen.Latest(all.Items))
	out := admin.ItemsOf(rows[:min(len(rows), in.Limit)])
	out.Body.Missing = all.Missing
	return out, err
}

func (l *lastSeen) ask(
	ctx context.Context, in *lastSeenQuery,
) (*fanout.Answers[[]timeline.Event], error) {
	tenant, err := admin.Within(ctx, in.Tenant, "query.tenant")
	if err != nil {
		return nil, err
	}
	f := lastSeenFilter{
		Text: in.Q, Client: in.Client, Tenant: tenant, Cause: in.Cause, SkipProbes: !in.Probes,
		Event: reason.Event(in.Event),
	}
	if admin.TenantOf(ctx) != "" {
		if f.Since, err = l.TenantCreated(ctx, tenant); err != nil {
			return nil, err
		}
	}
	return l.byFilter.Send(ctx, f, "")
}

// notListed leaves out the events about which a session, on any node, says the same or more.
func (o *Operations) notListed(ctx context.Context, all []timeline.Event) ([]LastSeen, error) {
	if all = all[:min(len(all), maxLastSeen)]; len(all) == 0 {
		return nil, nil
	}
	var wanted []Which
	for _, e := range all {
		wanted = append(wanted, Which(roster.KeyOf(o.Config(), &e)))
	}
	found, err := o.list.all.rows.Send(ctx, wanted, "")
	if err != nil {
		return nil, err
	}
	var sessions []Client
	for _, a := range found.All {
		sessions = append(sessions, a.Value.Rows...)
	}
	var rows []LastSeen
	for _, e := range all {
		refused := e.Event == reason.Refused
		isInternal := e.Tenant == "" && o.isInternal(e.Client)
		if isInternal || slices.ContainsFunc(sessions, func(c Client) bool {
			return c.ID == e.Client && c.Tenant == e.Tenant && (!refused || c.Since.After(e.Time))
		}) {
			continue
		}
		row := LastSeen{Event: e}
		if refused {
			row.Advice = reason.AdviceForRefusal(e.Cause)
		}
		if refused && viewOf(ctx) != "" {
			row.Advice = reason.AdviceForTenant(e.Cause)
		}
		rows = append(rows, row)
	}
	return rows, nil
}
