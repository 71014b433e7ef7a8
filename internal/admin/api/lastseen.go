package api

import (
	"context"
	"net/http"
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/fanout"
	"github.com/uniomq/unio/internal/observe/lastseen"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

// LastSeen is the last event of a client that was refused or has left.
type LastSeen struct {
	timeline.Event
	Advice string `json:"advice,omitempty" doc:"what to do about a refusal"`
}

type lastSeenQuery struct {
	Q     string `query:"q" maxLength:"1000" doc:"a part of the client id, the user name or the IP address"`
	Limit int    `query:"limit" default:"20" minimum:"1" maximum:"200"`
}

// maxLastSeen is how many events each node contributes.
const maxLastSeen = 200

func (o *Operations) mountLastSeen(a *admin.API) {
	q := fanout.Add(o.Machines, "last-seen",
		func(_ context.Context, text string) ([]timeline.Event, error) {
			return o.LastSeen.Find(text, maxLastSeen), nil
		})
	admin.Add(a, accounts.ReadClients, admin.Describe(http.MethodGet, "/last-seen",
		"list-last-seen", "Why", "Find clients that were refused or have left, unless the list "+
			"of clients has the reason, newest first"),
		func(ctx context.Context, in *lastSeenQuery) (*admin.Items[LastSeen], error) {
			found, err := q.Ask(ctx, in.Q, "")
			if err != nil {
				return nil, err
			}
			all := fanout.Merge(found, func(e *timeline.Event, node string) { e.Node = node }).Body
			slices.SortStableFunc(all.Items,
				func(a, b timeline.Event) int { return b.Time.Compare(a.Time) })
			rows, err := o.notListed(ctx, lastseen.Latest(all.Items))
			out := admin.ItemsOf(rows[:min(len(rows), in.Limit)])
			out.Body.Missing = all.Missing
			return out, err
		})
}

// notListed leaves out the events about which a session, on any node, says the same or more.
func (o *Operations) notListed(ctx context.Context, all []timeline.Event) ([]LastSeen, error) {
	if all = all[:min(len(all), maxLastSeen)]; len(all) == 0 {
		return nil, nil
	}
	var wanted []Which
	for _, e := range all {
		wanted = append(wanted, Which{e.Client, broker.TenantPrefix(e.Tenant)})
	}
	found, err := o.list.all.rows.Ask(ctx, wanted, "")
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
		if o.isInternal(e.Client) || slices.ContainsFunc(sessions, func(c Client) bool {
			explains := c.State == "connected" || c.Cause != ""
			return c.ID == e.Client && c.Tenant == e.Tenant && explains &&
				(!refused || c.Since.After(e.Time))
		}) {
			continue
		}
		row := LastSeen{Event: e}
		if refused {
			row.Advice = reason.AdviceForRefusal(e.Cause)
		}
		rows = append(rows, row)
	}
	return rows, nil
}
