package api

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/pernode"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/topic"
)

// subscriptions has the operations about who has subscribed to what.
type subscriptions struct {
	*Operations
	filters *fanout.Request[filterQuery, *filterPart]
	of      *fanout.Request[subscriberQuery, []Subscriber]
}

type filterQuery struct {
	Paging
	pernode.Where
	Topic string `query:"topic" doc:"only filters that match this topic"`
	Whose
}

// Whose selects subscriptions by their kind of subscriber. It is exported so that inputs can embed
// it.
type Whose struct {
	ClientsOnly bool `query:"clients_only" json:",omitempty" doc:"leave out the broker's own, such as those of bridges, flows and streams"`
}

// SubscribedFilter is a filter with subscriptions.
type SubscribedFilter struct {
	Filter      string `json:"filter"`
	Subscribers int    `json:"subscribers"`
	Shared      bool   `json:"shared" doc:"only one of them gets each message"`
}

type filterPage struct {
	Body struct {
		Items         []SubscribedFilter `json:"items"`
		Next          string             `json:"next,omitempty"`
		Total         int                `json:"total" doc:"approximate in a cluster with thousands of filters"`
		Subscriptions int                `json:"subscriptions" doc:"the subscribers of all these filters, across all pages"`
		Missing       []string           `json:"missing,omitempty" doc:"cluster nodes that did not respond"`
	}
}

// filterPart is what one machine knows of a page: its first filters after the cursor.
type filterPart struct {
	Rows          []SubscribedFilter
	Later         int // filters after the cursor
	Total         int
	Subscriptions int    // of all filters
	Some          sketch // of all filters, in a cluster
}

// Subscriber is a client with one of its subscriptions.
type Subscriber struct {
	Client     string `json:"client"`
	Node       string `json:"node,omitempty" doc:"the cluster node that owns the session"`
	MountPoint string `json:"mount_point,omitempty"`
	Tenant     string `json:"tenant,omitempty"`
	Connected  bool   `json:"connected"`
	Queued     int    `json:"queued" doc:"queued messages"`
	Subscription
}

func (s *subscriptions) mount(a *admin.API) {
	const tag = "Subscriptions"
	s.filters = fanout.Add(s.Nodes, "filters", s.here)
	s.of = fanout.Add(s.Nodes, "subscribers", s.clientsHere)
	admin.Add(a, accounts.ReadClients, forTenants(http.MethodGet, "/subscriptions",
		"list-filters", tag, "List topic filters with their subscriber counts"),
		s.list)
	admin.Add(a, accounts.ReadClients, forTenants(http.MethodGet, "/subscriptions/clients",
		"list-subscribers", tag, "List the subscribers of a filter"), s.clients)
}

func (s *subscriptions) here(ctx context.Context, q filterQuery) (*filterPart, error) {
	best, err := newTop[SubscribedFilter](&q.Paging, false)
	if err != nil {
		return nil, err
	}
	out, text, inCluster := &filterPart{}, strings.ToLower(q.Q), len(s.Nodes.Peers()) > 0
	v := viewOf(ctx)
	if v != "" { // tenants take turns, because this looks at the filters of all
		leave, err := s.Operations.list.enter(ctx)
		if err != nil {
			return nil, err
		}
		defer leave()
	}
	var internal map[string]int
	if q.ClientsOnly && v == "" {
		internal = s.internalSubscriptions()
	}
	add := func(mounted string, n int) {
		filter, ok := v.unmountFilter(mounted)
		if !ok || !strings.Contains(strings.ToLower(filter), text) || v.hides(filter, q.Topic) {
			return
		}
		if v != "" {
			n = len(s.subscribers(v, mounted, q.Whose))
		} else {
			n -= internal[mounted]
		}
		if n <= 0 {
			return
		}
		out.Total++
		out.Subscriptions += n
		if inCluster {
			out.Some.add(filter)
		}
		k := key{Text: filter}
		if best.wants(&k) {
			out.Later++
		}
		_, _, shared := topic.SplitShare(filter)
		best.add(k, SubscribedFilter{filter, n, shared})
	}
	if q.Topic != "" {
		if err := topic.ValidName(q.Topic); err != nil {
			return nil, admin.Invalid("query.topic", err.Error())
		}
		for _, filter := range s.Broker.MatchingFilters(v.mount(q.Topic)) {
			add(filter, len(s.Broker.Subscribers(filter)))
		}
	} else {
		for filter, n := range s.Broker.Filters() {
			add(filter, n)
		}
	}
	out.Rows, _ = best.page(0, false)
	out.Some.finish()
	return out, nil
}

// internalSubscriptions counts the broker's own subscriptions by their filters.
func (s *subscriptions) internalSubscriptions() map[string]int {
	counts := make(map[string]int)
	for session := range s.Broker.Sessions() {
		if !session.Internal() {
			continue
		}
		for _, sub := range session.Subscriptions() {
			counts[sub.Filter]++
		}
	}
	return counts
}

// subscribers returns those within a view. A client of the broker may use a tenant's filter, too.
func (s *subscriptions) subscribers(v view, filter string, whose Whose) []broker.Subscriber {
	return slices.DeleteFunc(s.Broker.Subscribers(filter), func(one broker.Subscriber) bool {
		return !v.has(one.Session) || whose.ClientsOnly && one.Session.Internal()
	})
}

// list adds up the subscribers on all machines. A filter that is among the first ones of the whole
// is so on each machine that has it, so nothing is missing in a sum.
func (s *subscriptions) list(ctx context.Context, q *filterQuery) (*filterPage, error) {
	found, err := s.filters.Send(ctx, *q, q.Node)
	if err != nil {
		return nil, err
	}
	best, err := newTop[*SubscribedFilter](&q.Paging, false)
	if err != nil {
		return nil, err
	}
	sums, later := map[string]*SubscribedFilter{}, 0
	for _, a := range found.All {
		later = max(later, a.Value.Later)
		for i := range a.Value.Rows {
			f := &a.Value.Rows[i]
			if sum := sums[f.Filter]; sum != nil {
				sum.Subscribers += f.Subscribers
				continue
			}
			sums[f.Filter] = f
		}
	}
	for filter, f := range sums {
		best.add(key{Text: filter}, f)
	}
	out := &filterPage{}
	b := &out.Body
	more := max(later, len(sums)) > best.most
	rows, next := best.page(q.Offset, more)
	b.Items, b.Next, b.Missing = make([]SubscribedFilter, 0, len(rows)), next, found.Missing
	for _, a := range found.All {
		b.Subscriptions += a.Value.Subscriptions
	}
	for _, f := range rows {
		b.Items = append(b.Items, *f)
	}
	switch {
	case len(found.All) == 1:
		b.Total = found.All[0].Value.Total
	case !more && q.Cursor == "" && len(rows) > 0:
		b.Total = q.Offset + len(rows)
	default:
		b.Total = distinct(found.All)
	}
	return out, nil
}

type subscriberQuery struct {
	pernode.Where
	Whose
	Filter string `query:"filter" required:"true" doc:"as in the list of filters"`
	Limit  int    `query:"limit" default:"100" minimum:"1" maximum:"500"`
}

func (s *subscriptions) clientsHere(ctx context.Context, q subscriberQuery) ([]Subscriber, error) {
	var all []Subscriber
	v := viewOf(ctx)
	for _, found := range s.subscribers(v, v.mountFilter(q.Filter), q.Whose) {
		found.Subscription.Filter = q.Filter
		if len(all) == q.Limit {
			break
		}
		queue, err := found.Session.Queue()
		if err != nil {
			return nil, err
		}
		all = append(all, Subscriber{
			Client: found.Session.ID(), MountPoint: v.detail(found.Session.MountPoint()),
			Connected: found.Session.Client() != nil, Queued: queue.Messages,
			Subscription: subscriptionOf(found.Subscription), Tenant: found.Session.Tenant(),
		})
	}
	return all, nil
}

func (s *subscriptions) clients(
	ctx context.Context, q *subscriberQuery,
) (*admin.Items[Subscriber], error) {
	found, err := s.of.Send(ctx, *q, q.Node)
	if err != nil {
		return nil, err
	}
	all := pernode.Merge(found,
		func(s *Subscriber, node string) { s.Node = viewOf(ctx).detail(node) })
	all.Body.Items = all.Body.Items[:min(len(all.Body.Items), q.Limit)]
	return all, nil
}
