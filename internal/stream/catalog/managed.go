package catalog

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/amount"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/stream/logspec"
)

// managed is the content of the document. The keys of its maps are qualified names.
type managed struct {
	Generation uint64                   `json:"generation"` // This is the highest one ever given.
	Streams    map[string]managedStream `json:"streams"`
	Queues     map[string]managedQueue  `json:"queues"`
}

type managedStream struct {
	logspec.StreamDefinition
	Generation uint64 `json:"generation"`
}

type managedQueue struct {
	logspec.QueueDefinition
	Generation uint64 `json:"generation"`
}

var managedJSON = state.JSON[managed]{
	Version: format.Streams,
	Empty: func() *managed {
		return &managed{
			Streams: make(map[string]managedStream),
			Queues:  make(map[string]managedQueue),
		}
	},
}

// The errors of changes. A mistake in a definition is a *logspec.KeyError.
var (
	ErrUnknown       = state.ErrUnknown
	ErrInFile        = state.ErrInFile
	ErrInactive      = errors.New("the tenant is not active")
	ErrNoPersistence = errors.New("streams and queues need the option persistence true")
	// ErrLimit is wrapped by the errors about the limits of tenants.
	ErrLimit = errors.New("a limit is reached")
)

// PartitionsError says that a stream has this number of partitions, which cannot be changed.
type PartitionsError int

func (e PartitionsError) Error() string {
	return fmt.Sprintf("expected %d, because the number cannot be changed: create a stream with "+
		"another name instead", int(e))
}

// The limits of the definitions that all nodes have in memory, and of a tenant's history.
const (
	maxTenantLogs   = 1000 // This is for all tenants together.
	maxBrokerLogs   = 1000
	maxTenantTopics = 10_000
)

// Unavailable returns why a tenant, or the broker for nil, cannot have streams and queues.
func (c *Catalog) Unavailable(t *broker.Tenant) error {
	if !c.current.Load().persistence {
		return ErrNoPersistence
	}
	if t == nil {
		return nil
	}
	if streams, bytes := c.LimitsOf(t); streams <= 0 || bytes <= 0 {
		return fmt.Errorf("%w: the tenant may have no streams or queues until the broker's "+
			"operator sets its limit stream_bytes", ErrLimit)
	}
	return nil
}

// LimitsOf returns how many streams and queues a tenant may have, and the sum of their max_bytes.
func (c *Catalog) LimitsOf(t *broker.Tenant) (streams int, bytes int64) {
	if c.Limits == nil {
		return 0, 0
	}
	return c.Limits(t)
}

// SetStream creates a stream, or changes one, which keeps its messages.
func (c *Catalog) SetStream(
	ctx context.Context, tenant, name string, d logspec.StreamDefinition,
) error {
	if tenant != "" && d.StoreFull == "" {
		d.StoreFull = logspec.Drop
	}
	keepsPartitions := d.Partitions == 0
	if wrong := d.Complete(); len(wrong) > 0 {
		return wrong[0]
	}
	if err := checkForTenant(tenant, &d); err != nil {
		return err
	}
	qualified := Qualified(tenant, name)
	return c.set(ctx, tenant, name, func(m *managed, file logspec.Logs) error {
		before, exists := m.Streams[qualified]
		_, inFile := file.Streams[qualified]
		switch {
		case !exists && inFile:
			return ErrInFile
		case !exists:
			m.Generation++
			before.Generation = m.Generation
		case keepsPartitions:
			d.Partitions = before.Partitions
		case d.Partitions != before.Partitions:
			return &logspec.KeyError{Key: "partitions", Err: PartitionsError(before.Partitions)}
		}
		m.Streams[qualified] = managedStream{d, before.Generation}
		return nil
	})
}

// checkForTenant returns what a stream asks for that only those of the broker may.
func checkForTenant(tenant string, d *logspec.StreamDefinition) error {
	switch {
	case tenant == "":
		return nil
	case d.StoreFull != logspec.Drop:
		return &logspec.KeyError{
			Key: "store_full", Err: errors.New("expected drop for the stream of a tenant"),
		}
	case d.MaxTopics > maxTenantTopics:
		return &logspec.KeyError{
			Key: "max_topics", Err: fmt.Errorf("expected at most %d for a tenant", maxTenantTopics),
		}
	}
	return nil
}

// SetQueue creates a queue, or changes one, which keeps its messages.
func (c *Catalog) SetQueue(
	ctx context.Context, tenant, name string, d logspec.QueueDefinition,
) error {
	if wrong := d.Complete(); len(wrong) > 0 {
		return wrong[0]
	}
	qualified := Qualified(tenant, name)
	return c.set(ctx, tenant, name, func(m *managed, file logspec.Logs) error {
		before, exists := m.Queues[qualified]
		if _, inFile := file.Queues[qualified]; inFile && !exists {
			return ErrInFile
		}
		if !exists {
			m.Generation++
			before.Generation = m.Generation
		}
		m.Queues[qualified] = managedQueue{d, before.Generation}
		return nil
	})
}

// set saves a definition that change adds or replaces, within the limits of its tenant.
func (c *Catalog) set(
	ctx context.Context, tenant, name string, change func(m *managed, file logspec.Logs) error,
) error {
	if err := logspec.CheckLogName(name); err != nil {
		return &logspec.KeyError{Key: "name", Err: err}
	}
	var t *broker.Tenant
	if tenant != "" {
		held, release, err := c.Tenants.Hold(ctx, tenant)
		if err != nil {
			return err
		}
		defer release()
		t = held
	}
	if err := c.Unavailable(t); err != nil {
		return err
	}
	return c.edit(ctx, tenant, func(m *managed, file logspec.Logs) error {
		if t != nil && !c.Tenants.Active(t) {
			return ErrInactive
		}
		before := m.usageOf(tenant)
		if err := change(m, file); err != nil {
			return err
		}
		return c.checkUsage(t, before, m.usageOf(tenant))
	})
}

// usage is what the definitions of a tenant, or of the broker, count against limits.
type usage struct {
	streams int   // Each partition and each queue counts as one.
	bytes   int64 // This is the sum of max_bytes.
	// logs is the number of logs of all tenants, or for the broker that of its own.
	logs int
}

func (m *managed) usageOf(tenant string) (u usage) {
	add := func(qualified string, size amount.Size, streams, logs int) {
		owner, _ := split(qualified)
		if (owner == "") == (tenant == "") {
			u.logs += logs
		}
		if owner == tenant && tenant != "" {
			bytes, _ := size.Bytes() // It was checked when it was saved.
			u.streams, u.bytes = u.streams+streams, u.bytes+bytes
		}
	}
	for name, d := range m.Streams {
		add(name, d.MaxBytes, d.Partitions, d.Partitions)
	}
	for name, d := range m.Queues {
		add(name, d.MaxBytes, 1, 2)
	}
	return u
}

// checkUsage refuses a change that goes beyond a limit, unless it needs no more than before.
func (c *Catalog) checkUsage(t *broker.Tenant, before, after usage) error {
	if t == nil {
		if after.logs > max(before.logs, maxBrokerLogs) {
			return fmt.Errorf("%w: the API can create %d logs; each partition needs one, and each "+
				"queue two", ErrLimit, maxBrokerLogs)
		}
		return nil
	}
	streams, bytes := c.LimitsOf(t)
	switch {
	case after.streams > max(before.streams, streams):
		return fmt.Errorf("%w: the tenant may have %d streams and queues (the limit streams), and "+
			"each partition counts as one", ErrLimit, streams)
	case after.bytes > max(before.bytes, bytes):
		return fmt.Errorf("%w: max_bytes of the tenant's streams and queues would add up to %d MB, "+
			"but stream_bytes allows %d MB", ErrLimit, after.bytes/1e6, bytes/1e6)
	case after.logs > max(before.logs, maxTenantLogs):
		return fmt.Errorf("%w: the broker has no room for more streams and queues of tenants",
			ErrLimit)
	}
	return nil
}

// DeleteStream deletes a stream with its messages.
func (c *Catalog) DeleteStream(ctx context.Context, tenant, name string) error {
	return c.edit(ctx, tenant, func(m *managed, file logspec.Logs) error {
		return remove(m.Streams, file.Streams, tenant, name)
	})
}

// DeleteQueue deletes a queue with its messages and dead letters.
func (c *Catalog) DeleteQueue(ctx context.Context, tenant, name string) error {
	return c.edit(ctx, tenant, func(m *managed, file logspec.Logs) error {
		return remove(m.Queues, file.Queues, tenant, name)
	})
}

func remove[M, F any](managed map[string]M, file map[string]F, tenant, name string) error {
	if logspec.CheckLogName(name) != nil {
		return ErrUnknown
	}
	qualified := Qualified(tenant, name)
	_, inFile := file[qualified]
	return state.Remove(managed, qualified, inFile)
}

// RemoveTenant deletes the streams and queues of a tenant that is not active.
func (c *Catalog) RemoveTenant(ctx context.Context, tenant string) error {
	// A change that began before the deletion of the tenant has its turn first.
	if err := c.edits.Acquire(ctx, tenant); err != nil {
		return err
	}
	defer c.edits.Release(tenant)
	if len(c.StreamsOf(tenant))+len(c.QueuesOf(tenant)) == 0 {
		return nil
	}
	isOwn := func(qualified string) bool {
		owner, _ := split(qualified)
		return owner == tenant
	}
	return c.save(func(m *managed, _ logspec.Logs) error {
		maps.DeleteFunc(m.Streams, func(name string, _ managedStream) bool { return isOwn(name) })
		maps.DeleteFunc(m.Queues, func(name string, _ managedQueue) bool { return isOwn(name) })
		return nil
	})
}

// edit is save in the turn of a tenant.
func (c *Catalog) edit(
	ctx context.Context, tenant string, change func(m *managed, file logspec.Logs) error,
) error {
	if tenant != "" {
		if err := c.edits.Acquire(ctx, tenant); err != nil {
			return err
		}
		defer c.edits.Release(tenant)
	}
	return c.save(change)
}

// save changes the document, and puts it in force.
func (c *Catalog) save(change func(m *managed, file logspec.Logs) error) error {
	return state.Edit(c.document, &c.codec, func(m *managed) error {
		return change(m, c.current.Load().file)
	})
}
