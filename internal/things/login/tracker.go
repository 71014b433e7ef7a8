package login

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shard"
)

const (
	// pollInterval is the time between two polls. A node notices within two intervals that it has
	// missed a change.
	pollInterval = 5 * time.Second
	// maxInlineReloads is the number of affected logins up to which they are reloaded before a
	// change returns.
	maxInlineReloads = 64
	// reloadWorkers is the number of goroutines that reload the logins of larger changes.
	reloadWorkers = 4
)

// In a cluster each change has a number, by which a node notices those that it has not heard of.
const (
	revisions   = shard.Table[revision]("revision")
	revisionKey = "last"
)

// revision is the stored counter that numbers the changes of the registry in a cluster, so that a
// node can tell whether it has missed one.
type revision struct {
	// Number is the number of the newest change.
	Number int64 `json:"number"`
}

// change announces a change in the registry to the nodes. It travels as JSON, so the names of its
// fields must stay.
type change struct {
	// Tenant is the tenant whose registry has changed. It is empty for the broker's own.
	Tenant string
	// Subject is what has changed: the key of a principal, or thing/NAME, thinggroup/NAME or
	// policy/NAME. If it is empty, the permissions of all clients of all tenants are read again.
	Subject string
	// Number is the change's number in the cluster. It is zero without a cluster.
	Number int64
}

// tracker keeps the permissions of this node's connected clients up to date with the registry. A
// login holds one client's permissions, and is reloaded after a change that affects it. In a
// cluster the changes are numbered, so that a node can tell whether it has missed one.
type tracker struct {
	// changeRequest announces a change to all nodes.
	changeRequest *fanout.Request[change, struct{}]
	// nextNumberOp increments the cluster's counter of changes, and returns the new number.
	nextNumberOp *shard.Op[struct{}, int64]
	// changeCount is the number of changes that this node has heard of.
	changeCount atomic.Int64
	// wake is signaled when a login is added to stale.
	wake chan struct{}

	// mu guards the fields below, and the links between logins.
	mu sync.Mutex
	// byPrincipal has the head of the list of connected logins, for each tenant and principal.
	byPrincipal map[[2]string]*login
	// stale is the set of logins that wait to be reloaded.
	stale map[*login]bool
	// lastErr is the error of the workers' last reload, or nil.
	lastErr error
	// heardNumbers has the numbers above checkedUpTo of the changes that this node has heard of.
	heardNumbers map[int64]bool
	// checkedUpTo is the number up to which a periodic check has made sure that no change was
	// missed.
	checkedUpTo int64
}

func (l *Logins) initTracker(m *fanout.Nodes) {
	l.byPrincipal = map[[2]string]*login{}
	l.stale = map[*login]bool{}
	l.heardNumbers = map[int64]bool{}
	l.wake = make(chan struct{}, reloadWorkers)
	l.changeRequest = fanout.AddInternal(m, "things-changed", l.onChangeAnnounced)
	l.nextNumberOp = shard.NewOp(l.shards, "count-change",
		func(tx *shard.Tx, _ struct{}) (int64, error) {
			r := cmp.Or(revisions.Get(tx), new(revision))
			r.Number++
			revisions.Put(tx, r)
			return r.Number, nil
		})
}

// Events returns the handlers for the broker's events.
func (l *Logins) Events() broker.Events {
	return broker.Events{Connected: l.onConnected, Disconnected: l.onDisconnected}
}

// key returns the tenant and the principal, which is the login's key in tracker.byPrincipal.
func (entry *login) key() [2]string { return [2]string{entry.client.TenantName(), entry.principal} }

// onConnected starts to track a client's login. It schedules a reload if a change has arrived since
// the login read the registry.
func (l *Logins) onConnected(c *broker.Client) {
	entry := loginOf(c)
	if entry == nil || entry == anonymous {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	entry.next = l.byPrincipal[entry.key()]
	if entry.next != nil {
		entry.next.prev = entry
	}
	l.byPrincipal[entry.key()] = entry
	if entry.changeCountAtRead != l.changeCount.Load() {
		l.scheduleReload(entry)
	}
}

// onDisconnected stops tracking a client's login.
func (l *Logins) onDisconnected(c *broker.Client, _ error) {
	entry := loginOf(c)
	if entry == nil || entry == anonymous {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.stale, entry)
	switch {
	case !l.isTracked(entry):
		return
	case entry.prev != nil:
		entry.prev.next = entry.next
	case entry.next != nil:
		l.byPrincipal[entry.key()] = entry.next
	default:
		delete(l.byPrincipal, entry.key())
	}
	if entry.next != nil {
		entry.next.prev = entry.prev
	}
	entry.prev = nil
	entry.next = nil
}

// isTracked reports whether a login's client is connected. The caller holds mu.
func (l *Logins) isTracked(entry *login) bool {
	return entry.prev != nil || l.byPrincipal[entry.key()] == entry
}

// scheduleReload hands logins to the workers. The caller holds mu.
func (l *Logins) scheduleReload(all ...*login) {
	for _, entry := range all {
		if l.isTracked(entry) {
			l.stale[entry] = true
		}
		select {
		case l.wake <- struct{}{}:
		default:
		}
	}
}

// announce implements registry.Hooks.Changed. The clients of a thing's exclusive principals may
// have any client id, so a change of the thing is also announced as one of those principals.
func (l *Logins) announce(c iot.Call, subject string) error {
	var failure iot.FirstError
	failure.Add(l.announceToNodes(c, subject))
	name, isThing := strings.CutPrefix(subject, "thing/")
	if !isThing {
		return failure.Err()
	}
	thing, err := registry.Things.Read(l.shards, c, name)
	failure.Add(err)
	if thing != nil {
		for _, principal := range thing.ExclusivePrincipals {
			failure.Add(l.announceToNodes(c, principal))
		}
	}
	return failure.Err()
}

// announceToNodes tells all nodes about a change. It finishes even if the request that made the
// change is canceled.
func (l *Logins) announceToNodes(c iot.Call, subject string) (err error) {
	ctx := context.WithoutCancel(c)
	ch := change{Tenant: c.Tenant, Subject: subject}
	if l.broker.InCluster() {
		ch.Number, err = l.nextNumberOp.Do(iot.Call{Context: ctx}, revisionKey, struct{}{})
	}
	// The error is ignored, because a node that misses the announcement finds out in poll.
	_, _ = l.changeRequest.Send(ctx, ch, "")
	return err
}

// onChangeAnnounced reloads the logins that a change affects, or hands them to the workers if they
// are many.
func (l *Logins) onChangeAnnounced(ctx context.Context, ch change) (struct{}, error) {
	l.changeCount.Add(1)
	all := l.affectedLogins(ch)
	for len(all) > 0 && len(all) <= maxInlineReloads && l.reload(ctx, all[0]) == nil {
		all = all[1:]
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.scheduleReload(all...)
	if ch.Number > l.checkedUpTo {
		l.heardNumbers[ch.Number] = true
	}
	return struct{}{}, nil
}

// affectedLogins returns the logins whose permissions a change may alter.
func (l *Logins) affectedLogins(ch change) (all []*login) {
	kind, name, _ := strings.Cut(ch.Subject, "/")
	l.mu.Lock()
	defer l.mu.Unlock()
	heads := []*login{l.byPrincipal[[2]string{ch.Tenant, ch.Subject}]}
	switch kind {
	case "thing":
		if session, ok := l.broker.Session(name, broker.TenantPrefix(ch.Tenant)); ok {
			entry := loginOf(cmp.Or(session.Client(), new(broker.Client)))
			if entry != nil && entry != anonymous {
				return []*login{entry}
			}
		}
	case "", "policy", "thinggroup":
		heads = slices.Collect(maps.Values(l.byPrincipal))
	}
	for _, head := range heads {
		// All logins of one list have the same tenant.
		if head == nil || kind != "" && head.client.TenantName() != ch.Tenant {
			continue
		}
		for entry := head; entry != nil; entry = entry.next {
			perms := entry.permissions.Load()
			if (kind != "policy" || slices.Contains(perms.Policies, name)) &&
				(kind != "thinggroup" || slices.Contains(perms.Groups, name)) {
				all = append(all, entry)
			}
		}
	}
	return all
}

// Run reloads logins until ctx ends.
func (l *Logins) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for range reloadWorkers {
		running.Go(func() { l.reloadStale(ctx) })
	}
	if l.broker.InCluster() {
		for last := int64(0); clock.Sleep(ctx, pollInterval); {
			last = l.poll(ctx, last)
		}
	}
}

// reloadStale reloads stale logins, one at a time, until ctx ends.
func (l *Logins) reloadStale(ctx context.Context) {
	for ctx.Err() == nil {
		var entry *login
		l.mu.Lock()
		for entry = range l.stale {
			delete(l.stale, entry)
			break
		}
		l.mu.Unlock()
		if entry == nil {
			select {
			case <-l.wake:
			case <-ctx.Done():
			}
			continue
		}
		err := l.reload(ctx, entry)
		l.mu.Lock()
		l.lastErr = err
		if err != nil {
			l.scheduleReload(entry)
		}
		l.mu.Unlock()
		if err != nil {
			clock.Sleep(ctx, time.Second)
		}
	}
}

// poll reloads all logins if this node has missed a change with a number up to last. last comes
// from the previous poll, so those announcements have had time to arrive. poll returns the number
// of the newest change.
func (l *Logins) poll(ctx context.Context, last int64) int64 {
	l.mu.Lock()
	n := len(l.heardNumbers)
	maps.DeleteFunc(l.heardNumbers, func(number int64, _ bool) bool { return number <= last })
	missed := int64(n-len(l.heardNumbers)) < last-l.checkedUpTo
	l.checkedUpTo = last
	l.mu.Unlock()
	if missed {
		_, _ = l.onChangeAnnounced(ctx, change{})
	}
	// After an error, the next poll tries again.
	if r, _ := revisions.Read(l.shards, iot.Call{Context: ctx}, revisionKey); r != nil {
		return r.Number
	}
	return last
}

// Stale returns how many clients keep their old rights because the registry cannot be read.
func (l *Logins) Stale() (n int, why error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lastErr == nil || len(l.stale) == 0 {
		return 0, nil
	}
	return len(l.stale), l.lastErr
}
