package api

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
)

// A client is gone if it has left, and no node has a session for it. The roster remembers it.

// The values of clientQuery.Include, and the state by which a query selects one-time clients.
const (
	includeGone  = "gone"
	includeAll   = "all"
	stateOneTime = "one_time"
)

// GoneClients counts the clients that have left, and have no session.
type GoneClients struct {
	Offline int      `json:"offline" doc:"those that are expected back"`
	OneTime int      `json:"one_time" doc:"those that are not, such as commands with random ids"`
	Limit   int      `json:"limit" doc:"how many a node keeps, besides a tenth as many one-time clients"`
	Full    bool     `json:"full" doc:"the limit has displaced some, so offline is too low"`
	Missing []string `json:"missing,omitempty" doc:"cluster nodes that did not respond"`
}

// ForgetRequest selects the gone clients to forget.
type ForgetRequest struct {
	ClientFilter
	All bool `json:"all,omitempty" doc:"is needed without ids, to forget all that the other fields select"`

	MountPoint string `json:"mount_point,omitempty" doc:"only clients with this mount point. Without it, ids finds only clients that have none"`
}

// selectsMountPoint reports whether the request is for the clients with a mount point.
func (r *ForgetRequest) selectsMountPoint(mountPoint string) bool {
	if r.MountPoint != "" {
		return mountPoint == r.MountPoint
	}
	return len(r.IDs) == 0 || mountPoint == broker.TenantPrefix(r.Tenant)
}

// ForgottenClients is the result of a ForgetRequest.
type ForgottenClients struct {
	Forgotten int      `json:"forgotten"`
	Missing   []string `json:"missing,omitempty" doc:"cluster nodes that did not respond, and still list their clients"`
}

// goneRequests are the requests to other nodes about gone clients.
type goneRequests struct {
	rows     *fanout.Request[[]Which, clientRows]
	count    *fanout.Request[struct{}, GoneClients]
	selected *fanout.Request[ClientFilter, []Which]
	forget   *fanout.Request[[]Which, struct{}]
	compare  *fanout.Request[[]sighting, []knownClient]
	adopt    *fanout.Request[[]roster.Entry, struct{}]

	attendances *fanout.Request[attendanceQuery, roster.Attendances]
}

func (l *clients) addGoneRequests() {
	l.gone = goneRequests{
		rows:     fanout.Add(l.Nodes, "gone-rows", l.goneRowsHere),
		count:    fanout.Add(l.Nodes, "count-gone", l.countGoneHere),
		selected: fanout.Add(l.Nodes, "select-gone", l.selectGoneHere),
		forget:   fanout.Add(l.Nodes, "forget-clients", l.forgetHere),
		compare:  fanout.AddInternal(l.Nodes, "compare-sightings", l.compareHere),
		adopt:    fanout.AddInternal(l.Nodes, "adopt-clients", l.adoptHere),

		attendances: fanout.AddInternal(l.Nodes, "attendances", l.attendancesHere),
	}
}

func (l *clients) mountGone(a *admin.API) {
	l.addGoneRequests()
	admin.Add(a, accounts.ReadClients, forTenants(http.MethodGet, "/clients/gone",
		"count-gone-clients", "Clients", "Count the clients that have left and have no session"),
		l.countGone)
	admin.Add(a, accounts.ActOnClients, forTenants(http.MethodPost, "/clients/forget",
		"forget-clients", "Clients", "Forget clients that have left and have no session"),
		l.forget)
}

// goneHere returns the gone clients that this node lists, as far as the caller may see them.
// missing has the nodes that may list some of them, too, but did not answer.
func (l *clients) goneHere(
	ctx context.Context,
) (gone []*roster.Client, missing []string, err error) {
	own := admin.TenantOf(ctx)
	var created time.Time // An earlier tenant may have had the same name.
	if own != "" {
		created, err = l.TenantCreated(ctx, own)
		if err != nil {
			return nil, nil, err
		}
	}
	elsewhere := l.listedElsewhere(ctx)
	for _, c := range l.EventLog.Roster.Clients() {
		isVisible := own == "" || c.Tenant == own && !c.Time.Before(created)
		if isVisible && !elsewhere.keys[c.Key] && !l.hasSession(c.Key) {
			gone = append(gone, c)
		}
	}
	return gone, missingFor(ctx, elsewhere.missing), nil
}

func (l *clients) hasSession(key roster.Key) bool {
	_, ok := l.Broker.Session(key.ID, key.MountPoint)
	return ok
}

// goneFor is goneHere for the clients that a query includes. It does not apply filters.
func (l *clients) goneFor(
	ctx context.Context, q *clientQuery,
) (gone []*roster.Client, missing []string, err error) {
	withOneTime := q.Include == includeAll || q.State == stateOneTime
	if q.Include != includeGone && !withOneTime {
		return nil, nil, nil
	}
	gone, missing, err = l.goneHere(ctx)
	ids := setOf(q.ID)
	return slices.DeleteFunc(gone, func(c *roster.Client) bool {
		isOther := len(ids) > 0 && (!ids[c.ID] || c.Tenant != q.Tenant)
		return isOther || c.OneTime && !withOneTime
	}), missing, err
}

func setOf[T comparable](all []T) map[T]bool {
	set := make(map[T]bool, len(all))
	for _, one := range all {
		set[one] = true
	}
	return set
}

// goneRow returns the row of a gone client.
func goneRow(c *roster.Client) Client {
	row := Client{
		ID: c.ID, MountPoint: c.MountPoint, Tenant: c.Tenant, State: "offline", Since: c.Time,
		Gone: true, OneTime: c.OneTime, User: c.User, Address: c.Address, Listener: c.Listener,
		Cause: c.Cause, By: c.By, Reason: c.Reason,
	}
	row.setLastSeen(new(c.Event()))
	return row
}

func (l *clients) goneRowsHere(_ context.Context, some []Which) (out clientRows, _ error) {
	keys := make([]roster.Key, len(some))
	for i, w := range some {
		keys[i] = roster.Key(w)
	}
	for _, c := range l.EventLog.Roster.Find(keys) {
		out.Rows = append(out.Rows, goneRow(c))
	}
	_, out.Version = l.Broker.Shards()
	return out, nil
}

func (l *clients) countGoneHere(ctx context.Context, _ struct{}) (GoneClients, error) {
	gone, missing, err := l.goneHere(ctx)
	count := GoneClients{
		Limit: l.EventLog.Roster.Limit(), Missing: missing,
		Full: l.EventLog.Roster.IsFull(admin.TenantOf(ctx)),
	}
	for _, c := range gone {
		if c.OneTime {
			count.OneTime++
		} else {
			count.Offline++
		}
	}
	return count, err
}

func (l *clients) countGone(ctx context.Context, _ *struct{}) (*struct{ Body GoneClients }, error) {
	found, err := l.gone.count.Send(ctx, struct{}{}, "")
	if err != nil {
		return nil, err
	}
	sum := GoneClients{Missing: found.Missing}
	for _, a := range found.All {
		sum.Offline += a.Value.Offline
		sum.OneTime += a.Value.OneTime
		sum.Missing = fanout.Join(sum.Missing, a.Value.Missing)
		sum.Limit, sum.Full = max(sum.Limit, a.Value.Limit), sum.Full || a.Value.Full
	}
	return &struct{ Body GoneClients }{sum}, nil
}

func (l *clients) selectGoneHere(ctx context.Context, by ClientFilter) (keys []Which, _ error) {
	q := by.query()
	q.Include = includeAll
	f, err := q.filter()
	if err != nil {
		return nil, err
	}
	gone, _, err := l.goneFor(ctx, &q)
	c := l.candidateAt(time.Now())
	for _, one := range gone {
		c.lookAtGone(one)
		if f.accepts(c, nil) {
			keys = append(keys, Which(one.Key))
		}
	}
	return keys, err
}

func (l *clients) forgetHere(_ context.Context, keys []Which) (struct{}, error) {
	wanted := setOf(keys)
	err := l.EventLog.Forget(func(c *roster.Client) bool {
		return wanted[Which(c.Key)] && !l.hasSession(c.Key)
	})
	return struct{}{}, err
}

// forget has each node select its clients, and then has all nodes forget all of them. Otherwise a
// node with an older record of a client would list it next.
func (l *clients) forget(
	ctx context.Context, in *struct{ Body ForgetRequest },
) (_ *struct{ Body ForgottenClients }, err error) {
	request := in.Body
	by := &request.ClientFilter
	if len(by.IDs) == 0 && !request.All {
		return nil, admin.Invalid("body.ids", "expected client ids, or all with the value true")
	}
	if viewOf(ctx) != "" && by.Node+by.Listener != "" {
		return nil, admin.Invalid("body", "a tenant cannot select clients by node or listener")
	}
	by.Tenant, err = admin.Within(ctx, by.Tenant, "body.tenant")
	if err != nil {
		return nil, err
	}
	admin.Note(ctx, slog.Any("selection", request))
	selected, err := l.gone.selected.Send(ctx, *by, by.Node)
	if err != nil {
		return nil, err
	}
	var keys []Which
	for _, a := range selected.All {
		keys = append(keys, a.Value...)
	}
	keys = slices.DeleteFunc(keys,
		func(w Which) bool { return !request.selectsMountPoint(w.MountPoint) })
	done, err := l.gone.forget.Send(ctx, keys, "")
	if err != nil {
		return nil, err
	}
	result := ForgottenClients{len(setOf(keys)), fanout.Join(selected.Missing, done.Missing)}
	admin.Note(ctx, slog.Int("forgotten", result.Forgotten))
	return &struct{ Body ForgottenClients }{result}, nil
}

// forgetRemoved forgets the client of a session that an operator has deleted, which would otherwise
// stay in the list as gone.
func (l *clients) forgetRemoved(ctx context.Context, s broker.Session) {
	id, mountPoint := s.Key()
	ctx, cancel := context.WithTimeout(ctx, nestedTimeout)
	defer cancel()
	// The session is deleted either way. A node that does not answer still lists the client.
	_, _ = l.gone.forget.Send(ctx, []Which{{id, mountPoint}}, "")
}
