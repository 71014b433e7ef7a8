package api

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/pernode"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/store"
)

// The machines of a cluster have different clients. What is about one client, the machine does that
// has it. Lists are made of what all machines know.

// wherever returns the handler of an operation on one client. It calls here on the machine that has
// the client.
func wherever[I, O any](
	s *Sources, name string, here func(context.Context, *I) (*O, error),
) func(context.Context, *I) (*O, error) {
	q := fanout.Add(s.Nodes, name, here)
	return func(ctx context.Context, in *I) (*O, error) {
		out, node, err := q.Find(ctx, in, unknownClient)
		if node != "" {
			admin.Note(ctx, slog.String("node", node))
		}
		return out, err
	}
}

// clientKeys is what one machine knows of a page of clients: where its first rows are in the order,
// but not the rows.
type clientKeys struct {
	Keys    []key
	Later   int // sessions after the cursor
	Total   int
	Gone    int      `json:",omitempty"`
	Missing []string `json:",omitempty"` // See clients.goneHere.
	Facets  map[string]map[string]int
	Refresh int
	// the shards whose sessions the machine has looked at: see broker.Broker.Shards
	Shards  store.ShardSet
	Version uint64
}

// clientRows are rows of one machine, and the version of its shards after it has made them.
type clientRows struct {
	Rows    []Client
	Version uint64
}

// clientsEverywhere has the questions for lists of the clients of all machines.
type clientsEverywhere struct {
	keys *fanout.Request[clientQuery, *clientKeys]
	rows *fanout.Request[[]Which, clientRows]
	top  *fanout.Request[struct{}, *TopClients]
	one  *fanout.Request[Which, *ClientDetail]

	departures *fanout.Request[[]Which, []departure]
}

func (l *clients) addQuestions() {
	l.all = clientsEverywhere{
		keys: fanout.Add(l.Nodes, "client-keys", l.keysHere),
		rows: fanout.Add(l.Nodes, "client-rows", l.rowsHere),
		top:  fanout.Add(l.Nodes, "top-clients", l.topHere),
		one:  fanout.Add(l.Nodes, "get-client", l.getHere),

		departures: fanout.Add(l.Nodes, "departures", l.departuresHere),
	}
}

// detail returns everything about a client, from the machine that has it.
func (l *clients) detail(ctx context.Context, w *Which) (*struct{ Body ClientDetail }, error) {
	c, node, err := l.all.one.Find(ctx, *w, unknownClient)
	if err != nil {
		return nil, err
	}
	c.Node = node
	if !c.Internal {
		l.addDepartures(ctx, nil, &c.Client)
	}
	viewOf(ctx).redactOne(&c.Client)
	return &struct{ Body ClientDetail }{*c}, nil
}

func (l *clients) keysHere(ctx context.Context, q clientQuery) (*clientKeys, error) {
	shards, version := l.Broker.Shards()
	p, refresh, err := l.look(ctx, &q)
	if err != nil {
		return nil, err
	}
	out := &clientKeys{
		Keys: make([]key, 0, len(p.best.rows)), Later: p.later, Total: p.total,
		Facets: p.facets(), Gone: p.gone, Missing: p.missing, Refresh: refresh, Version: version,
	}
	if _, now := l.Broker.Shards(); now == version {
		out.Shards = shards
	}
	for i := range p.best.rows {
		out.Keys = append(out.Keys, p.best.rows[i].key)
	}
	return out, nil
}

// rowsHere returns the rows of those sessions that are still here.
func (l *clients) rowsHere(_ context.Context, some []Which) (clientRows, error) {
	now, all := time.Now(), make([]Client, 0, len(some))
	for _, w := range some {
		if s, ok := l.Broker.Session(w.ID, w.MountPoint); ok {
			all = append(all, l.rowOf(l.candidateOf(s, now)))
		}
	}
	_, version := l.Broker.Shards()
	return clientRows{all, version}, nil
}

// place is where the row of a session comes from.
type place struct {
	node string
	Which
	gone bool
}

// list returns a page of the clients that the caller may see.
func (l *clients) list(ctx context.Context, q *clientQuery) (out *clientPage, err error) {
	if q.Tenant, err = admin.Within(ctx, q.Tenant, "query.tenant"); err != nil {
		return nil, err
	}
	if out, err = l.page(ctx, q); err != nil {
		return nil, err
	}
	rows := make([]*Client, len(out.Body.Items))
	for i := range rows {
		rows[i] = &out.Body.Items[i]
	}
	var responding []string
	if len(out.Body.Missing) > 0 {
		responding = slices.Collect(maps.Keys(out.Body.Facets["node"]))
	}
	l.addDepartures(ctx, responding, rows...)
	if v := viewOf(ctx); v != "" {
		v.redact(out.Body.Items)
		delete(out.Body.Facets, "node")
		delete(out.Body.Facets, "listener")
		out.Body.TookMs = 0
	}
	return out, nil
}

// page returns a page of clients. No machine has the sessions of a shard while it moves, so page
// waits for that, as long as for a machine.
func (l *clients) page(ctx context.Context, q *clientQuery) (*clientPage, error) {
	if q.Node == "" && len(l.Nodes.Peers()) == 0 {
		return l.here(ctx, q)
	}
	for began := time.Now(); ; {
		out, whole, err := l.gather(ctx, q)
		if err != nil {
			return nil, err
		}
		took := time.Since(began)
		// without most of the machines, no shard finds an owner
		hopeless := 2*len(out.Body.Missing) >= len(l.Nodes.Peers())
		if whole || q.Node != "" || hopeless || took > fanout.Timeout {
			out.Body.TookMs = float64(took.Microseconds()) / 1000
			return out, nil
		}
		select {
		case <-time.After(200 * time.Millisecond):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// gather makes a page of the clients of a cluster. Each machine first says where its rows are
// in the order. Then only the rows of the page travel, however far down it is. whole says that the
// machines had all shards, and that none has moved meanwhile.
func (l *clients) gather(
	ctx context.Context, q *clientQuery,
) (out *clientPage, whole bool, err error) {
	found, err := l.all.keys.Send(ctx, *q, q.Node)
	if err != nil {
		return nil, false, err
	}
	best, err := newTop[place](&q.Paging, strings.HasPrefix(q.Sort, "-"))
	if err != nil {
		return nil, false, err
	}
	out, later := &clientPage{}, 0
	unseen, versions := store.AllShards, map[string]uint64{}
	b := &out.Body
	b.Facets = map[string]map[string]int{"node": {}}
	for _, a := range found.All {
		for _, k := range a.Value.Keys {
			best.add(k, place{a.Node, Which{k.ID, k.Mount}, k.Gone})
		}
		later += a.Value.Later
		b.Total += a.Value.Total
		b.Gone += a.Value.Gone
		b.Missing = fanout.Join(b.Missing, a.Value.Missing)
		b.Refresh = max(b.Refresh, a.Value.Refresh)
		b.Facets["node"][a.Node] = a.Value.Total
		addFacets(b.Facets, a.Value.Facets)
		versions[a.Node] = a.Value.Version
		for shard := range a.Value.Shards.All {
			unseen.Remove(shard)
		}
	}
	places, next := best.page(q.Offset, later > best.most)
	rows, err := l.rowsAt(ctx, places)
	if err != nil {
		return nil, false, err
	}
	b.Items, b.Next = inOrder(places, rows), next
	b.Missing = fanout.Join(b.Missing, found.Missing, rows.Missing)
	whole = unseen.Empty() && len(rows.Missing) == 0
	for _, a := range rows.All {
		whole = whole && a.Value.Version == versions[a.Node]
	}
	return out, whole, nil
}

// rowsAt fetches the rows of some places from their nodes.
func (l *clients) rowsAt(ctx context.Context, places []place) (*fanout.Answers[clientRows], error) {
	sessions, gone := map[string][]Which{}, map[string][]Which{}
	for _, p := range places {
		if p.gone {
			gone[p.node] = append(gone[p.node], p.Which)
		} else {
			sessions[p.node] = append(sessions[p.node], p.Which)
		}
	}
	rows, err := l.all.rows.SendEach(ctx, sessions)
	if err != nil || len(gone) == 0 {
		return rows, err
	}
	goneRows, err := l.gone.rows.SendEach(ctx, gone)
	if err != nil {
		return nil, err
	}
	rows.All = append(rows.All, goneRows.All...)
	rows.Missing = fanout.Join(rows.Missing, goneRows.Missing)
	return rows, nil
}

func addFacets(to, from map[string]map[string]int) {
	for name, counts := range from {
		if to[name] == nil {
			to[name] = map[string]int{}
		}
		for value, n := range counts {
			to[name][value] += n
		}
	}
}

// inOrder returns the rows that the machines have sent, in the order of their places.
func inOrder(places []place, found *fanout.Answers[clientRows]) []Client {
	known := make(map[place]*Client, len(places))
	for _, a := range found.All {
		for i := range a.Value.Rows {
			c := &a.Value.Rows[i]
			c.Node = a.Node
			known[place{a.Node, Which{c.ID, c.MountPoint}, c.Gone}] = c
		}
	}
	rows, at := make([]Client, 0, len(places)), make(map[Which]int, len(places))
	for _, p := range places {
		c := known[p]
		if c == nil {
			continue // it has gone meanwhile
		}
		i, twice := at[p.Which]
		switch {
		case !twice:
			at[p.Which] = len(rows)
			rows = append(rows, *c)
		case c.Gone && (!rows[i].Gone || rows[i].Since.After(c.Since)): // another node knows more
		case rows[i].State != "connected": // the session moves to another machine just now
			rows[i] = *c
		}
	}
	return rows
}

// top returns the first clients of all machines in several orders.
func (l *clients) top(ctx context.Context, in *pernode.Where) (*struct{ Body TopClients }, error) {
	found, err := l.all.top.Send(ctx, struct{}{}, in.Node)
	if err != nil {
		return nil, err
	}
	out := &struct{ Body TopClients }{}
	out.Body.Missing = found.Missing
	for _, r := range rankings {
		all := []Client{}
		for _, a := range found.All {
			some := *r.field(a.Value)
			for i := range some {
				some[i].Node = a.Node
			}
			all = append(all, some...)
		}
		slices.SortStableFunc(all,
			func(a, b Client) int { return cmp.Compare(r.number(&b), r.number(&a)) })
		viewOf(ctx).redact(all)
		*r.field(&out.Body) = all[:min(len(all), mostTop)]
	}
	return out, nil
}
