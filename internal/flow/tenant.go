package flow

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// The flows and connectors of tenants are in the Document, too, under qualified names. Each is read
// with an empty file, so it can name nothing of the broker. See ADR 107.

// Tenants is what flows need of package tenant.
type Tenants interface {
	Hold(ctx context.Context, name string) (t *broker.Tenant, release func(), _ error)
	Active(*broker.Tenant) bool
	OnDelete(func(ctx context.Context, name string) error)
}

// separator is in no name of a flow in flow_file, and in no name that the API accepts.
const separator = "+"

// Qualified returns the name by which Flows know a flow or a connector of a tenant, or of "".
func Qualified(tenant, name string) string {
	if tenant == "" {
		return name
	}
	return tenant + separator + name
}

// split is the reverse of Qualified.
func split(qualified string) (tenant, name string) {
	if tenant, name, ok := strings.Cut(qualified, separator); ok {
		return tenant, name
	}
	return "", qualified
}

// OfTenant reports whether a result of Qualified has a tenant.
func OfTenant(qualified string) bool { return ownerOf(qualified) != "" }

func ownerOf(qualified string) string {
	tenant, _ := split(qualified)
	return tenant
}

// tenantOfMailbox returns "" for any other client id.
func tenantOfMailbox(id string) string {
	rest, ok := strings.CutPrefix(id, mailboxIDs)
	if !ok {
		return ""
	}
	name, _, _ := strings.Cut(rest, "/")
	return ownerOf(name)
}

func shortName(qualified string) string {
	_, name := split(qualified)
	return name
}

// The limits of tenants.
const (
	tenantItems      = 10   // flows, and connectors
	allTenantsItems  = 1000 // flows and connectors together, which all nodes have in memory
	reservedItems    = 4    // that a tenant may have beyond that, up to twice as many in all
	tenantDefinition = 8 << 10
	tenantActions    = 4
	tenantWorkers    = 4
	tenantQueued     = 100_000
	tenantQueueBytes = 64 << 20
	tenantMemory     = 1 << 20 // for the messages of an action at QoS 0
	tenantLetters    = 1000
	tenantLetterSize = 16 << 20 // of all together
	tenantKeys       = 10_000
	tenantStateBytes = 16 << 20 // of all keys of a flow
)

// ErrInactive is the error of a change for a tenant that was suspended or deleted meanwhile.
var ErrInactive = errors.New("the tenant is not active")

// baseOf returns what the flows of a tenant, or of "", may use besides their connectors.
func (s *source) baseOf(tenant string) *source {
	if tenant == "" {
		return s
	}
	return &source{File: new(flowfile.File), tenant: tenant, mount: broker.TenantPrefix(tenant)}
}

// namesOf returns the qualified names of a tenant in a map; with allTenants, those of any.
func namesOf[T any](tenant string, all map[string]T) (names []string) {
	for name := range all {
		if owner := ownerOf(name); owner == tenant || owner != "" && tenant == allTenants {
			names = append(names, name)
		}
	}
	return names
}

func (m *managed) connectorsOf(tenant string) []string {
	all := append(namesOf(tenant, m.Connectors), namesOf(tenant, m.Sealed)...)
	slices.Sort(all)
	return slices.Compact(all)
}

// itemsOf returns how many flows and connectors a tenant has.
func (m *managed) itemsOf(tenant string) int {
	return len(namesOf(tenant, m.Flows)) + len(m.connectorsOf(tenant))
}

// set is edit for saving a flow or a connector. If that is a tenant's, change gets the tenant.
func (s *editor) set(
	name string, definition any, change func(m *managed, file *source, t *broker.Tenant) error,
) error {
	tenant := ownerOf(name)
	if err := checkDefinition(tenant, definition); err != nil {
		return err
	}
	if tenant == "" {
		return s.edit(func(m *managed, file *source) error { return change(m, file, nil) })
	}
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	t, release, err := s.o.Tenants.Hold(ctx, tenant)
	if err != nil {
		return err
	}
	defer release()
	if s.tenantChanges.Acquire(ctx, tenant) != nil {
		return Mistake{errors.New("a tenant saves one flow or connector at a time: try again")}
	}
	defer s.tenantChanges.Release(tenant)
	defer s.compiler.compiled.discard(tenant)
	// This fills the cache. Only the second call decides, because this node may lack a change.
	now := s.current.Load()
	_ = change(now.managed.draft(), now.base.baseOf(tenant), t)
	return s.editOf(name, func(m *managed, file *source) error {
		if !s.o.Tenants.Active(t) {
			return ErrInactive
		}
		items, actions := m.itemsOf(tenant), m.actionsOf(tenant)
		if err := change(m, file, t); err != nil {
			return err
		}
		if m.actionsOf(tenant) > max(actions, now.bounds.actions()) &&
			now.bounds.actions() < tenantActions*tenantItems {
			return Mistake{errTooManyActions(now.bounds)}
		}
		if m.itemsOf(tenant) > items {
			return m.checkItems(tenant)
		}
		return nil
	})
}

// checkItems returns an error if a tenant has too many flows or connectors. When those of all
// tenants reach their limit, the tenants that have many are refused, and the others are not.
func (m *managed) checkItems(tenant string) error {
	all := m.itemsOf(allTenants)
	switch {
	case max(len(namesOf(tenant, m.Flows)), len(m.connectorsOf(tenant))) > tenantItems:
		return Mistake{fmt.Errorf("a tenant has at most %d flows and %[1]d connectors",
			tenantItems)}
	case all > 2*allTenantsItems:
		return Mistake{fmt.Errorf("the broker has no room for more than %d flows and connectors "+
			"of tenants", 2*allTenantsItems)}
	case all > allTenantsItems && m.itemsOf(tenant) > reservedItems:
		return Mistake{fmt.Errorf("the tenants have %d flows and connectors together, so each "+
			"may now have only %d", allTenantsItems, reservedItems)}
	}
	return nil
}

// editOf is edit for a flow or a connector. Tenants take turns, so that they crowd out neither each
// other nor the broker's operators.
func (s *editor) editOf(name string, change func(m *managed, file *source) error) error {
	tenant := ownerOf(name)
	if tenant != "" {
		_ = s.tenantEdit.Acquire(context.Background(), tenant) // The context never ends.
		defer s.tenantEdit.Release(tenant)
	}
	return s.edit(func(m *managed, file *source) error { return change(m, file.baseOf(tenant)) })
}

// RemoveTenant removes the flows and connectors of a tenant that is not active.
func (s *Flows) RemoveTenant(tenant string) error {
	if s.current.Load().managed.itemsOf(tenant) == 0 {
		return nil
	}
	return s.editOf(Qualified(tenant, ""), func(m *managed, _ *source) error {
		for _, name := range append(namesOf(tenant, m.Flows), m.connectorsOf(tenant)...) {
			delete(m.Flows, name)
			delete(m.TopicRules, name)
			delete(m.Paused, name)
			delete(m.Connectors, name)
			delete(m.Sealed, name)
		}
		m.forgetCrashes(actionCrashPrefix + Qualified(tenant, ""))
		m.forgetCrashes(connectorCrashKey(Qualified(tenant, "")))
		return nil
	})
}

// ForgetTenant returns nil once this node has nothing of a tenant after RemoveTenant. It removes
// the queues that were between two nodes at that time.
func (s *Flows) ForgetTenant(tenant string) error {
	// A change that has begun before the deletion shows below. The context never ends.
	_ = s.tenantEdit.Acquire(context.Background(), tenant)
	defer s.tenantEdit.Release(tenant)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.started || s.current.Load().managed.itemsOf(tenant) > 0 {
		return errors.New("a node still has its flows")
	}
	ids, err := remembered(s.o.Broker.Store())
	for id := range ids {
		if strings.HasPrefix(id, mailboxIDs+Qualified(tenant, "")) {
			s.mailboxes.forget(id)
		}
	}
	s.mailboxes.discards.forget(tenant)
	s.births.birthWatches.stop(tenant)
	s.executor.events.lostByOwner.Delete(tenant)
	return err
}

// ofTenant returns a copy whose actions have the defaults of tenants.
func (d Definition) ofTenant() Definition {
	if d.HasMode() && d.MaxKeys == 0 {
		d.MaxKeys = tenantKeys
	}
	d.Actions = slices.Clone(d.Actions)
	for i, own := range d.Actions {
		d.Actions[i] = Keys{
			"max_queued_messages": tenantQueued, "max_queued_bytes": tenantQueueBytes,
		}
		maps.Copy(d.Actions[i], own)
	}
	return d
}

var actionName = lazyregexp.New(`^[A-Za-z0-9_-]{1,64}$`)

// checkForTenant returns what a flow asks for that only the broker's may. Refusing messages, and
// events about deliveries, slow down the messages of all clients. It lowers the default of workers.
func checkForTenant(f *flowfile.Flow) error {
	if len(f.Actions) > tenantActions {
		return fmt.Errorf("actions: expected at most %d", tenantActions)
	}
	if f.Mode != nil && f.Mode.MaxKeys > tenantKeys {
		return fmt.Errorf("max_keys: expected at most %d", tenantKeys)
	}
	for _, filter := range f.Statement.Topics() {
		if asked := eventsOf(filter); asked.has(delivered) || asked.has(acked) {
			return fmt.Errorf("sql: %s includes message/delivered or message/acked, which the "+
				"flows of a tenant cannot have", filter)
		}
	}
	for _, a := range f.Actions {
		if a.HasDefaultWorkers {
			a.Workers = min(a.Workers, tenantWorkers)
		}
		switch {
		case !actionName.MatchString(a.Name):
			return errors.New("name: expected at most 64 letters, digits, _ and -")
		case a.Workers > tenantWorkers:
			return fmt.Errorf("workers: expected at most %d", tenantWorkers)
		case a.MaxQueued == 0 || a.MaxQueued > tenantQueued:
			return fmt.Errorf("max_queued_messages: expected at most %d", tenantQueued)
		case a.MaxBytes == 0 || a.MaxBytes > tenantQueueBytes:
			return fmt.Errorf("max_queued_bytes: expected at most %d", tenantQueueBytes)
		case a.Refuse:
			return errors.New("queue_full: the flows of a tenant cannot refuse messages")
		}
	}
	return nil
}

// ownAddresses matches the addresses of this node and its resolver in the errors of package net.
var ownAddresses = lazyregexp.New(`\S+:\d+->| on \S+:\d+`)
