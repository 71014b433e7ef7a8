package api

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/pernode"
	"github.com/uniomq/unio/internal/part"
)

// clientQuery has the parameters of the list of clients.
type clientQuery struct {
	Paging
	pernode.Where
	Sort string   `query:"sort" default:"id" pattern:"^-?[a-z_]+$" doc:"id, user, address, since, last_seen, cause, rate_in, rate_out, received, sent, dropped, queued, in_flight or subscriptions; a leading - sorts in descending order"`
	ID   []string `query:"id,explode" maxItems:"200" doc:"only these client ids, for refreshing rows"`

	Include string `query:"include" json:",omitempty" enum:"gone,all" doc:"gone: also the offline clients without a session. all: also the one-time clients, such as commands with random ids"`

	Tenant   string `query:"tenant" json:",omitempty" maxLength:"63" doc:"only the clients of this tenant. Without it, id finds only clients that have none"`
	State    string `query:"state" enum:"connected,offline,one_time" doc:"offline has only persistent sessions, unless include is set, and never one-time clients"`
	User     string `query:"user" doc:"the username"`
	Listener string `query:"listener" doc:"the name of the listener, such as 0.0.0.0:1883"`
	Address  string `query:"address" doc:"an IP address, or a network such as 10.1.0.0/16"`
	Version  string `query:"version" enum:"3.1,3.1.1,5.0" doc:"the MQTT version"`
	Cause    string `query:"cause" doc:"why the client disconnected, such as keep_alive"`
	SinceLt  int    `query:"since_lt" minimum:"0" doc:"connected or offline for less than this many seconds"`
	SinceGt  int    `query:"since_gt" minimum:"0" doc:"connected or offline for more than this many seconds"`
	QueuedGt int    `query:"queued_gt" minimum:"0" doc:"more than this many queued messages"`
}

// clientPage is one page of the list.
type clientPage struct {
	Body struct {
		Items []Client `json:"items"`
		Next  string   `json:"next,omitempty" doc:"the cursor for the next page"`
		Total int      `json:"total" doc:"across all pages"`
		Gone  int      `json:"gone,omitempty" doc:"how many of the total have no session"`
		// Facets count the values that other filters leave. A facet ignores its own filter.
		Facets  map[string]map[string]int `json:"facets"`
		TookMs  float64                   `json:"took_ms"`
		Refresh int                       `json:"refresh_after_ms" doc:"when to fetch the whole list again; until then, refresh rows by id"`
		Missing []string                  `json:"missing,omitempty" doc:"cluster nodes that did not respond"`
	}
}

// sorts are the orders of the list. Each function returns the number or the text that counts.
var sorts = map[string]func(c *candidate) key{
	"id":        func(*candidate) key { return key{} },
	"user":      func(c *candidate) key { return key{Text: c.user()} },
	"address":   func(c *candidate) key { return key{Text: string(c.address().AsSlice())} },
	"since":     func(c *candidate) key { return key{Number: float64(c.since().Unix())} },
	"last_seen": (*candidate).lastSeen,
	"cause":     func(c *candidate) key { return key{Text: c.cause()} },
	"rate_in":   func(c *candidate) key { return key{Number: c.Traffic(c.now).ReceivedRate} },
	"rate_out": func(c *candidate) key {
		return key{Number: c.Traffic(c.now).SentRate}
	},
	"received": func(c *candidate) key { return key{Number: float64(c.Traffic(c.now).Received)} },
	"sent":     func(c *candidate) key { return key{Number: float64(c.Traffic(c.now).Sent)} },
	"dropped":  func(c *candidate) key { return key{Number: float64(c.Traffic(c.now).Dropped)} },
	"queued":   func(c *candidate) key { return key{Number: float64(c.queue().Messages)} },
	"in_flight": func(c *candidate) key {
		return key{Number: float64(c.queue().InFlight)}
	},
	"subscriptions": func(c *candidate) key {
		all, _ := c.CountSubscriptions()
		return key{Number: float64(all)}
	},
}

// facets are the filters whose values the answer counts.
var facets = [...]struct {
	name  string
	value func(c *candidate) string
}{
	{"state", (*candidate).state},
	{"listener", (*candidate).listener},
	{"version", (*candidate).version},
	{"cause", (*candidate).cause},
}

// filter selects clients.
type filter struct {
	facets [len(facets)]string // the values that are asked for; "": any
	others []func(c *candidate) bool
}

// filter returns the filter of a query.
func (q *clientQuery) filter() (*filter, error) {
	f := &filter{facets: [len(facets)]string{q.State, q.Listener, q.Version, q.Cause}}
	add := func(on bool, accepts func(c *candidate) bool) {
		if on {
			f.others = append(f.others, accepts)
		}
	}
	add(q.Tenant != "", func(c *candidate) bool { return c.Tenant() == q.Tenant })
	text := strings.ToLower(q.Q)
	add(text != "", func(c *candidate) bool {
		return strings.Contains(strings.ToLower(c.ID()), text) ||
			strings.Contains(strings.ToLower(c.user()), text) ||
			c.gone != nil && strings.Contains(c.gone.Host(), text)
	})
	add(q.User != "", func(c *candidate) bool { return c.user() == q.User })
	if q.Address != "" {
		network, err := parseNetwork(q.Address)
		if err != nil {
			return nil, admin.Invalid("query.address", "expected an IP address or a network")
		}
		add(true, func(c *candidate) bool { return network.Contains(c.address()) })
	}
	age := func(c *candidate) time.Duration { return c.now.Sub(c.since()) }
	add(q.SinceLt > 0, func(c *candidate) bool {
		return age(c) < time.Duration(q.SinceLt)*time.Second
	})
	add(q.SinceGt > 0, func(c *candidate) bool {
		return age(c) > time.Duration(q.SinceGt)*time.Second
	})
	add(q.QueuedGt > 0, func(c *candidate) bool { return c.queue().Messages > q.QueuedGt })
	return f, nil
}

func parseNetwork(text string) (netip.Prefix, error) {
	if a, err := netip.ParseAddr(text); err == nil {
		return a.Unmap().Prefix(a.Unmap().BitLen())
	}
	return netip.ParsePrefix(text)
}

// counter counts values of which there are few. It is faster than a map for them.
type counter []struct {
	value string
	n     int
}

// maxValues is how many values a counter tells apart.
const maxValues = 100

func (c *counter) add(value string, n int) {
	for i := range *c {
		if e := &(*c)[i]; e.value == value {
			e.n += n
			return
		}
	}
	if len(*c) < maxValues {
		*c = append(*c, struct {
			value string
			n     int
		}{value, n})
	}
}

func (c counter) all() map[string]int {
	all := make(map[string]int, len(c))
	for _, e := range c {
		all[e.value] = e.n
	}
	return all
}

// accepts reports whether c belongs to the list, and counts its facets, unless count is nil.
func (f *filter) accepts(c *candidate, count *[len(facets)]counter) bool {
	for _, accepts := range f.others {
		if !accepts(c) {
			return false
		}
	}
	var values [len(facets)]string
	wrong, at := 0, 0
	for i := range facets {
		values[i] = facets[i].value(c)
		if f.facets[i] != "" && f.facets[i] != values[i] {
			wrong, at = wrong+1, i
		}
	}
	for i, value := range values {
		if count != nil && value != "" && (wrong == 0 || wrong == 1 && at == i) {
			count[i].add(value, 1)
		}
	}
	return wrong == 0
}

// enter waits until no other list is made. The caller calls leave after its own.
func (l *clients) enter(ctx context.Context) (leave func(), err error) {
	select {
	case l.turn <- struct{}{}:
		return func() { <-l.turn }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// look finds the first sessions of a list among those of this machine. refresh says in how many
// milliseconds the next look is due.
func (l *clients) look(ctx context.Context, q *clientQuery) (found *pass, refresh int, err error) {
	name, down := strings.CutPrefix(q.Sort, "-")
	order := sorts[name]
	if order == nil {
		return nil, 0, admin.Invalid("query.sort",
			fmt.Sprintf("cannot sort by %q", name))
	}
	f, err := q.filter()
	if err != nil {
		return nil, 0, err
	}
	gone, missing, err := l.goneFor(ctx, q) // It may ask other nodes, so it comes before the turn.
	if err != nil {
		return nil, 0, err
	}
	leave, err := l.enter(ctx)
	if err != nil {
		return nil, 0, err
	}
	defer leave()
	began := time.Now()
	parts := l.parts(ctx, q)
	all := make([]pass, len(parts))
	for i := range all {
		all[i] = pass{ctx: ctx, filter: f, order: order, candidate: l.candidateAt(began)}
		all[i].best, err = newTop[listed](&q.Paging, down)
		if err != nil {
			return nil, 0, err
		}
	}
	all[0].runGone(gone)
	all[0].missing = missing
	err = runAll(all, parts)
	return &all[0], max(1000, int(time.Since(began).Milliseconds())*share*len(parts)), err
}

// facets returns how many sessions have which values.
func (p *pass) facets() map[string]map[string]int {
	all := make(map[string]map[string]int, len(facets))
	for i := range facets {
		all[facets[i].name] = p.count[i].all()
	}
	return all
}

// here returns a page of the clients of this machine.
func (l *clients) here(ctx context.Context, q *clientQuery) (*clientPage, error) {
	began := time.Now()
	found, refresh, err := l.look(ctx, q)
	if err != nil {
		return nil, err
	}
	c, out := l.candidateAt(began), &clientPage{}
	rows, next := found.best.page(q.Offset, found.later > found.best.most)
	out.Body.Items = make([]Client, 0, len(rows))
	for _, row := range rows {
		if row.gone != nil {
			out.Body.Items = append(out.Body.Items, goneRow(row.gone))
			continue
		}
		c.look(row.session)
		out.Body.Items = append(out.Body.Items, l.rowOf(c))
	}
	out.Body.Next, out.Body.Total, out.Body.Facets = next, found.total, found.facets()
	out.Body.Gone = found.gone
	out.Body.TookMs, out.Body.Refresh = float64(time.Since(began).Microseconds())/1000, refresh
	return out, nil
}

// TopClients has the first clients in several orders.
type TopClients struct {
	RateIn  []Client `json:"rate_in"`
	RateOut []Client `json:"rate_out"`
	Queued  []Client `json:"queued"`
	Dropped []Client `json:"dropped"`
	Missing []string `json:"missing,omitempty" doc:"cluster nodes that did not respond"`
}

// mostTop is how many clients each list of TopClients has.
const mostTop = 10

// rankings are the orders of TopClients, where their clients go, and the number that counts.
var rankings = [...]struct {
	order  string
	field  func(t *TopClients) *[]Client
	number func(c *Client) float64
}{
	{
		"rate_in", func(t *TopClients) *[]Client { return &t.RateIn },
		func(c *Client) float64 { return c.Traffic.ReceivedRate },
	},
	{
		"rate_out", func(t *TopClients) *[]Client { return &t.RateOut },
		func(c *Client) float64 { return c.Traffic.SentRate },
	},
	{
		"queued", func(t *TopClients) *[]Client { return &t.Queued },
		func(c *Client) float64 { return float64(c.Queued) },
	},
	{
		"dropped", func(t *TopClients) *[]Client { return &t.Dropped },
		func(c *Client) float64 { return float64(c.Traffic.Dropped) },
	},
}

// topHere returns the first clients of this machine in several orders, from one pass.
func (l *clients) topHere(ctx context.Context, _ struct{}) (*TopClients, error) {
	var best [len(rankings)]*top[broker.Session]
	for i := range best {
		best[i] = &top[broker.Session]{most: mostTop, down: true}
	}
	leave, err := l.enter(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	c, v := l.candidateAt(time.Now()), viewOf(ctx)
	for s := range ahead(l.Broker.Sessions()) {
		c.look(s)
		if part.IsMailbox(s) || !v.has(s) {
			continue
		}
		for i, r := range rankings {
			if k := sorts[r.order](c); k.Number > 0 && !best[i].hopeless(&k) {
				k.ID, k.Mount = s.Key()
				best[i].add(k, s)
			}
		}
	}
	out := &TopClients{}
	for i, r := range rankings {
		rows, _ := best[i].page(0, false)
		all := make([]Client, 0, len(rows))
		for _, s := range rows {
			c.look(s)
			all = append(all, l.rowOf(c))
		}
		*r.field(out) = all
	}
	return out, nil
}

// share is 100 for passes that may take 1 % of a processor.
const share = 100

// rowOf returns the row of a client.
func (l *clients) rowOf(c *candidate) Client {
	t, q := c.Traffic(c.now), c.queue()
	all, shared := c.CountSubscriptions()
	out := Client{
		ID: c.ID(), MountPoint: c.MountPoint(), State: c.state(), Stored: c.Stored(),
		Since: c.since().UTC(), User: c.user(), Listener: c.listener(), Version: c.version(),
		Tenant: c.Tenant(), Subscriptions: all, SharedSubscriptions: shared,
		Traffic: Traffic{
			Received: t.Received, Sent: t.Sent, ReceivedBytes: t.ReceivedBytes,
			SentBytes: t.SentBytes, ReceivedRate: t.ReceivedRate, SentRate: t.SentRate,
			Refused: t.Refused, Dropped: t.Dropped,
		},
		Queued: q.Messages, QueuedBytes: q.Bytes, InFlight: q.InFlight, Buffered: q.Buffered,
	}
	if c.client != nil {
		out.Address = cmp.Or(addressOf(c.client.RemoteAddr), "unix")
		out.KeepAlive = c.client.KeepAlive
		if t := c.client.Transport; t != nil && t.Certificate != nil {
			out.CertificateIssuer = t.Certificate.Issuer
			out.CertificateExpires = t.Certificate.Expires.UTC()
		}
		return out
	}
	out.Expires = c.away.Expires.UTC()
	if c.departure != nil {
		out.setDeparture(c.departure)
	} else if c.cause() != "" && !c.Internal() {
		why := l.Reasons.OfEnd(c.away.Cause)
		out.Cause, out.By, out.Reason = why.Cause, why.By, why.Text
	}
	if disconnect, ok := c.lastDisconnect(); ok {
		out.setLastSeen(&disconnect)
	}
	return out
}

func addressOf(a net.Addr) string {
	if a == nil || a.Network() == "unix" {
		return ""
	}
	return a.String()
}
