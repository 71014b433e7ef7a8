package tenant

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/admin/sharded"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/mqtt"
)

// live is a tenant that something on this node holds. It is the Owner of its broker.Tenant.
type live struct {
	broker.Tenant
	turn   chan struct{}          // held while the record is read and applied
	loaded atomic.Pointer[loaded] // nil until the first read

	// Tenants.mu guards the fields below.
	holds   int
	clients map[*broker.Client]struct{}
	meter   meter
}

// loaded is a record that is in force.
type loaded struct {
	record
	digest sharded.Digest // 0: it must be applied again
	rules  *acl.TenantRules
}

// Rules implements acl.TenantOwner.
func (l *live) Rules() *acl.TenantRules { return l.loaded.Load().rules }

// liveOf may return nil.
func liveOf(t *broker.Tenant) *live {
	if t == nil {
		return nil
	}
	l, _ := t.Owner.(*live)
	return l
}

// Hold returns an active tenant, whose rules stay up to date until release is called. It may wait.
// An error other than ErrUnknown and ErrSuspended means that the tenant cannot be read now.
func (ts *Tenants) Hold(
	ctx context.Context, name string,
) (_ *broker.Tenant, release func(), _ error) {
	l, err := ts.hold(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	if err := l.loaded.Load().usable(); err != nil {
		ts.release(l)
		return nil, nil, err
	}
	return &l.Tenant, sync.OnceFunc(func() { ts.release(l) }), nil
}

// HoldForWill is broker.Options.HoldTenant. After a failure it gives up at once for a while, since
// the wills of a lost node wait for each other.
func (ts *Tenants) HoldForWill(ctx context.Context, name string) (*broker.Tenant, func()) {
	if failed := ts.unreadable.Load(); failed != nil && time.Since(*failed) < pollTime {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		cancel()
	}
	l, err := ts.hold(ctx, name)
	if err != nil {
		if !errors.Is(err, ErrUnknown) && ctx.Err() == nil {
			ts.unreadable.Store(new(time.Now()))
			ts.o.Log.Warn("Wills are published without the rules of their tenants: " + err.Error())
		}
		return nil, nil
	}
	return &l.Tenant, func() { ts.release(l) }
}

// Active reports whether a tenant that is held is neither suspended nor deleted. It does no I/O.
func (*Tenants) Active(t *broker.Tenant) bool {
	l := liveOf(t)
	return l != nil && l.loaded.Load().State == active
}

// hold returns a tenant in any state. The caller must release it.
func (ts *Tenants) hold(ctx context.Context, name string) (*live, error) {
	if !broker.ValidTenant(name) {
		return nil, ErrUnknown
	}
	ts.mu.Lock()
	l := ts.live[name]
	if l == nil {
		l = &live{turn: make(chan struct{}, 1), clients: make(map[*broker.Client]struct{})}
		l.Name, l.Owner = name, l
		ts.live[name] = l
	}
	l.holds++
	ts.mu.Unlock()
	if l.loaded.Load() == nil {
		if err := ts.load(ctx, l, false); err != nil {
			ts.release(l)
			return nil, err
		}
	}
	return l, nil
}

func (ts *Tenants) release(l *live) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.drop(l)
}

// drop is release while mu is held.
func (ts *Tenants) drop(l *live) {
	if l.holds--; l.holds == 0 {
		ts.account(l, clock.Now())
		ts.forget(l)
	}
}

// forget makes the next hold read the record. mu is held.
func (ts *Tenants) forget(l *live) {
	if ts.live[l.Name] == l {
		delete(ts.live, l.Name)
	}
}

func (ts *Tenants) connected(c *broker.Client) {
	if l := liveOf(c.Tenant); l != nil { // the login still holds it
		ts.mu.Lock()
		defer ts.mu.Unlock()
		l.holds++
		l.clients[c] = struct{}{}
		l.meter.set(len(l.clients), time.Now())
	}
}

func (ts *Tenants) disconnected(c *broker.Client) {
	if l := liveOf(c.Tenant); l != nil {
		ts.mu.Lock()
		defer ts.mu.Unlock()
		if _, ok := l.clients[c]; ok {
			delete(l.clients, c)
			l.meter.set(len(l.clients), time.Now())
			ts.drop(l)
		}
	}
}

func (ts *Tenants) clientsOf(l *live) []*broker.Client {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return slices.Collect(maps.Keys(l.clients))
}

// held returns the tenants in memory whose record was read.
func (ts *Tenants) held() []*live {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(ts.live)),
		func(l *live) bool { return l.loaded.Load() == nil })
}

// load reads the record, and applies it to the clients. Without again it does so only once.
func (ts *Tenants) load(ctx context.Context, l *live, again bool) error {
	leave, err := sharded.Enter(ctx, l.turn)
	if err != nil {
		return fmt.Errorf("the record of the tenant: %w", sharded.ErrUnavailable)
	}
	defer leave()
	old := l.loaded.Load()
	if (old != nil) != again { // it is loaded, or the first load is still to come
		return nil
	}
	data, err := ts.o.Values.Get(ctx, format.TenantTable, l.Name)
	if err != nil {
		return err
	}
	next, err := compile(l.Name, data, old)
	if old != nil && (err != nil || next.ID != old.ID) { // it is gone, or cannot be understood
		next, err = &loaded{record: record{ID: old.ID, State: deleting}, rules: old.rules}, nil
		ts.mu.Lock()
		ts.forget(l)
		ts.mu.Unlock()
	}
	if err != nil {
		return err
	}
	if old == nil {
		l.ID = next.ID
	}
	if l.loaded.Store(next); old == nil {
		return nil
	}
	return ts.apply(ctx, l, old, next)
}

// compile keeps the rules of old, which may be nil, if their texts are the same.
func compile(name string, data []byte, old *loaded) (_ *loaded, err error) {
	next := &loaded{digest: sharded.DigestOf(data)}
	switch next.record, err = decodeRecord(name, data); {
	case err != nil:
	case old != nil && old.Limits == next.Limits && old.Rules == next.Rules:
		next.rules = old.rules
	default:
		next.rules, _, err = acl.ParseTenant(name, next.Limits, next.Rules)
	}
	return next, err
}

// The causes for which clients are disconnected.
var (
	errSuspends = fmt.Errorf("its tenant is suspended: %w", mqtt.AdministrativeAction)
	errDeletes  = fmt.Errorf("its tenant is deleted: %w", mqtt.AdministrativeAction)
	errRevoked  = fmt.Errorf("its credentials are no longer valid: %w", mqtt.NotAuthorized)
	errDenied   = fmt.Errorf("the rules no longer allow it to be connected: %w", mqtt.NotAuthorized)
)

// apply brings the clients in line with a changed record.
func (ts *Tenants) apply(ctx context.Context, l *live, old, next *loaded) error {
	b := ts.o.Broker
	if next.State == active && next.rules == old.rules && next.Revoked == old.Revoked {
		return nil
	}
	b.RecheckLogins()
	clients := ts.clientsOf(l)
	for _, c := range clients {
		switch {
		case next.State == suspended:
			b.DisconnectClient(c, errSuspends)
		case next.State != active:
			b.DisconnectClient(c, errDeletes)
		case next.rules != old.rules &&
			!ts.o.Authorizer.Authorize(broker.Access{Client: c, Action: broker.ActionConnect}):
			b.DisconnectClient(c, errDenied)
		}
	}
	if next.rules != old.rules {
		b.Recheck(func(c *broker.Client) bool { return c.Tenant == &l.Tenant })
		b.RecheckLimitsOf(func(s broker.Session) bool { return s.Tenant() == l.Name })
	}
	if next.State != active || next.Revoked == old.Revoked {
		return nil
	}
	err := ts.revoke(ctx, l, clients)
	if err != nil {
		retry := *next
		retry.digest, retry.Revoked = 0, old.Revoked
		l.loaded.Store(&retry)
	}
	return err
}

// refresh applies the present record of a tenant, if this node holds it.
func (ts *Tenants) refresh(ctx context.Context, name string) error {
	ts.mu.Lock()
	l := ts.live[name]
	ts.mu.Unlock()
	if l == nil {
		return nil
	}
	return ts.load(ctx, l, true)
}

// hear answers the announcement that a tenant has changed. It finishes even if the operator leaves.
func (ts *Tenants) hear(ctx context.Context, name string) (struct{}, error) {
	ctx = context.WithoutCancel(ctx)
	return struct{}{}, errors.Join(ts.refresh(ctx, name), ts.noteDeletion(ctx, name))
}

// poll finds the changes whose announcement this node has missed. After an error it is called
// again.
func (ts *Tenants) poll(ctx context.Context) {
	all := ts.held()
	names := make([]string, len(all))
	for i, l := range all {
		names[i] = l.Name
	}
	digests, _ := ts.o.Values.Digests(ctx, format.TenantTable, names)
	for i, digest := range digests {
		if digest != all[i].loaded.Load().digest {
			_ = ts.load(ctx, all[i], true)
		}
	}
}
