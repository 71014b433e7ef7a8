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
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/mqtt"
)

// heldTenant is a tenant that a login, a connection or a flow on this node keeps in memory. Its
// record is the stored form of its state, limits and rules. The Owner field of the embedded
// broker.Tenant points back to it.
type heldTenant struct {
	broker.Tenant
	// loadLock is a semaphore that is held while the record is read and applied.
	loadLock chan struct{}
	// current is the record that is in force. It is nil until the first read.
	current atomic.Pointer[compiledRecord]
	// loaded says that current follows the stored record. That ends with the last hold.
	loaded atomic.Bool

	// refCount is the number of connections and other users, such as flows, that keep the tenant in
	// memory. Tenants.mu guards it.
	refCount int
	// clients is the set of the tenant's clients that are connected to this node. Tenants.mu guards
	// it.
	clients map[*broker.Client]struct{}
	// meter measures the tenant's usage on this node. Tenants.mu guards it.
	meter usageMeter
}

// compiledRecord is the stored form of a tenant, its record, together with its parsed rules. It is
// not changed after it has been put in force.
type compiledRecord struct {
	record
	// digest is a hash of the stored record, by which a periodic check detects a change. Zero makes
	// that check apply the record again.
	digest sharded.Digest
	// rules are the parsed Limits and Rules of the record.
	rules *acl.TenantRules
}

// Rules implements acl.TenantOwner.
func (h *heldTenant) Rules() *acl.TenantRules { return h.current.Load().rules }

// heldTenantOf returns the heldTenant that owns t, or nil if t is nil or has another owner.
func heldTenantOf(t *broker.Tenant) *heldTenant {
	if t == nil {
		return nil
	}
	held, _ := t.Owner.(*heldTenant)
	return held
}

// Hold returns an active tenant, whose rules stay up to date until release is called. It may wait.
// An error other than ErrUnknown and ErrSuspended means that the tenant cannot be read now.
func (ts *Tenants) Hold(
	ctx context.Context, name string,
) (_ *broker.Tenant, release func(), _ error) {
	held, err := ts.hold(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	if err := held.current.Load().checkActive(); err != nil {
		ts.release(held)
		return nil, nil, err
	}
	return &held.Tenant, sync.OnceFunc(func() { ts.release(held) }), nil
}

// HoldForWill implements broker.Options.HoldTenant. For pollInterval after a failure it does not
// wait for the store, because the wills of a lost node are published one after another.
func (ts *Tenants) HoldForWill(ctx context.Context, name string) (*broker.Tenant, func()) {
	if failed := ts.willHoldFailedAt.Load(); failed != nil && time.Since(*failed) < pollInterval {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		cancel()
	}
	held, err := ts.hold(ctx, name)
	if err != nil {
		if !errors.Is(err, ErrUnknown) && ctx.Err() == nil {
			ts.willHoldFailedAt.Store(new(time.Now()))
			ts.opts.Log.Warn("Wills are published without the rules of their tenants: " + err.Error())
		}
		return nil, nil
	}
	return &held.Tenant, func() { ts.release(held) }
}

// Active reports whether a tenant that is held is neither suspended nor deleted. It does no I/O.
func (*Tenants) Active(t *broker.Tenant) bool {
	held := heldTenantOf(t)
	return held != nil && held.current.Load().State == stateActive
}

// hold returns a tenant in any state. The caller must release it.
func (ts *Tenants) hold(ctx context.Context, name string) (*heldTenant, error) {
	if !broker.ValidTenant(name) {
		return nil, ErrUnknown
	}
	ts.mu.Lock()
	held := ts.held[name]
	if held == nil {
		held = ts.released.take(name)
		held.clients = make(map[*broker.Client]struct{})
		ts.held[name] = held
	}
	held.refCount++
	ts.mu.Unlock()
	if held.loaded.Load() {
		return held, nil
	}
	err := ts.load(ctx, held, false)
	if err == nil {
		return held, nil
	}
	ts.release(held)
	if errors.Is(err, errRecordReplaced) {
		return ts.hold(ctx, name)
	}
	return nil, err
}

// release ends one hold on a tenant.
func (ts *Tenants) release(held *heldTenant) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.releaseLocked(held)
}

// releaseLocked ends one hold. After the last one, it records the tenant's usage and evicts the
// tenant. The caller holds mu.
func (ts *Tenants) releaseLocked(held *heldTenant) {
	held.refCount--
	if held.refCount > 0 {
		return
	}
	ts.recordUsage(held, clock.Now())
	held.loaded.Store(false)
	if ts.held[held.Name] == held && held.current.Load() != nil {
		ts.released.add(held)
	}
	ts.evict(held)
}

// evict removes a tenant from held, so that the next hold reads its record. The caller holds mu.
func (ts *Tenants) evict(held *heldTenant) {
	if ts.held[held.Name] == held {
		delete(ts.held, held.Name)
	}
}

// onConnected holds a client's tenant for as long as the client is connected.
func (ts *Tenants) onConnected(c *broker.Client) {
	// The login still holds the tenant, so it is in memory.
	if held := heldTenantOf(c.Tenant); held != nil {
		ts.mu.Lock()
		defer ts.mu.Unlock()
		held.refCount++
		held.clients[c] = struct{}{}
		held.meter.setConnections(len(held.clients), time.Now())
	}
}

// onDisconnected undoes onConnected.
func (ts *Tenants) onDisconnected(c *broker.Client) {
	if held := heldTenantOf(c.Tenant); held != nil {
		ts.mu.Lock()
		defer ts.mu.Unlock()
		if _, ok := held.clients[c]; ok {
			delete(held.clients, c)
			held.meter.setConnections(len(held.clients), time.Now())
			ts.releaseLocked(held)
		}
	}
}

// clientsOf returns the tenant's clients that are connected to this node.
func (ts *Tenants) clientsOf(held *heldTenant) []*broker.Client {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return slices.Collect(maps.Keys(held.clients))
}

// loadedTenants returns the held tenants whose records have been read.
func (ts *Tenants) loadedTenants() []*heldTenant {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(ts.held)),
		func(held *heldTenant) bool { return !held.loaded.Load() })
}

// errRecordReplaced says that a released tenant cannot be reused.
var errRecordReplaced = errors.New("the record of the tenant is gone or replaced")

// load reads a tenant's record and puts it in force. Without reload, it does nothing if the tenant
// is loaded. With reload, it does nothing if it is not.
func (ts *Tenants) load(ctx context.Context, held *heldTenant, reload bool) error {
	unlock, err := sharded.Enter(ctx, held.loadLock)
	if err != nil {
		return fmt.Errorf("the record of the tenant: %w", sharded.ErrUnavailable)
	}
	defer unlock()
	old := held.current.Load()
	if held.loaded.Load() != reload {
		return nil
	}
	data, err := ts.opts.Values.Get(ctx, format.TenantTable, held.Name)
	if err != nil {
		return err
	}
	next, err := compileRecord(held.Name, data, old)
	// If the record is gone, replaced or unreadable, the held tenant counts as deleted.
	if old != nil && (err != nil || next.ID != old.ID) {
		next = &compiledRecord{record: record{ID: old.ID, State: stateDeleting}, rules: old.rules}
		err = nil
		ts.mu.Lock()
		ts.evict(held)
		ts.mu.Unlock()
		if !reload {
			return errRecordReplaced
		}
	}
	if err != nil {
		return err
	}
	if old == nil {
		held.ID = next.ID
	}
	held.current.Store(next)
	if old != nil && old.rules != next.rules {
		old.rules.Retire()
	}
	if !reload {
		held.loaded.Store(true)
		return nil
	}
	return ts.applyChange(ctx, held, old, next)
}

// compileRecord decodes a stored record and parses its rules. It reuses the rules of old, which may
// be nil, if their texts are the same.
func compileRecord(name string, data []byte, old *compiledRecord) (_ *compiledRecord, err error) {
	next := &compiledRecord{digest: sharded.DigestOf(data)}
	next.record, err = decodeRecord(name, data)
	switch {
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
	errTenantSuspended    = fmt.Errorf("its tenant is suspended: %w", mqtt.AdministrativeAction)
	errTenantDeleted      = fmt.Errorf("its tenant is deleted: %w", mqtt.AdministrativeAction)
	errCredentialsRevoked = fmt.Errorf("its credentials are no longer valid: %w",
		mqtt.NotAuthorized)
	errConnectDenied = fmt.Errorf("the rules no longer allow it to be connected: %w", mqtt.NotAuthorized)
)

// applyChange disconnects the clients that a changed record no longer allows, and makes the broker
// check the subscriptions and limits of the others again.
func (ts *Tenants) applyChange(
	ctx context.Context, held *heldTenant, old, next *compiledRecord,
) error {
	b := ts.opts.Broker
	if next.State == stateActive && next.rules == old.rules && next.Revocations == old.Revocations {
		return nil
	}
	b.RecheckLogins()
	clients := ts.clientsOf(held)
	for _, c := range clients {
		switch {
		case next.State == stateSuspended:
			b.DisconnectClient(c, errTenantSuspended)
		case next.State != stateActive:
			b.DisconnectClient(c, errTenantDeleted)
		case next.rules != old.rules &&
			!ts.opts.Authorizer.Authorize(broker.Access{Client: c, Action: broker.ActionConnect}):
			b.DisconnectClient(c, errConnectDenied)
		}
	}
	if next.rules != old.rules {
		b.Recheck(func(c *broker.Client) bool { return c.Tenant == &held.Tenant })
		b.RecheckLimitsOf(func(s broker.Session) bool { return s.Tenant() == held.Name })
	}
	if next.State != stateActive || next.Revocations == old.Revocations {
		return nil
	}
	err := ts.disconnectRevoked(ctx, held, clients)
	if err != nil {
		retry := *next
		retry.digest = 0
		retry.Revocations = old.Revocations
		held.current.Store(&retry)
	}
	return err
}

// reloadIfHeld applies the present record of a tenant, if this node holds it.
func (ts *Tenants) reloadIfHeld(ctx context.Context, name string) error {
	ts.mu.Lock()
	held := ts.held[name]
	ts.mu.Unlock()
	if held == nil {
		return nil
	}
	return ts.load(ctx, held, true)
}

// onChangeAnnounced handles the announcement that a tenant has changed. It finishes even if the
// request that made the change is canceled.
func (ts *Tenants) onChangeAnnounced(ctx context.Context, name string) (struct{}, error) {
	ctx = context.WithoutCancel(ctx)
	return struct{}{}, errors.Join(ts.reloadIfHeld(ctx, name), ts.beginDeletionIfDue(ctx, name))
}

// poll finds the changes whose announcement this node has missed. It ignores errors, because the
// next call tries again.
func (ts *Tenants) poll(ctx context.Context) {
	all := ts.loadedTenants()
	names := make([]string, len(all))
	for i, held := range all {
		names[i] = held.Name
	}
	digests, _ := ts.opts.Values.Digests(ctx, format.TenantTable, names)
	for i, digest := range digests {
		if digest != all[i].current.Load().digest {
			_ = ts.load(ctx, all[i], true)
		}
	}
}
