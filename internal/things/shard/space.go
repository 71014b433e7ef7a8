package shard

import (
	"context"
	"maps"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/store"
)

// StoredLimit is the limit on the bytes that a tenant stores in the whole cluster.
type StoredLimit interface {
	// TakeStored returns an error, and counts a refusal, if a tenant may not store more bytes.
	TakeStored(ctx context.Context, tenant string, bytes int64) error
	// CheckStored is TakeStored without counting a refusal.
	CheckStored(ctx context.Context, tenant string, bytes int64) error
}

// recordSpace counts the bytes of each tenant's records, its stored things, shadows, jobs and so
// on, in the shards that this node owns.
type recordSpace struct {
	// memoryLimit is the number of bytes for the records of one tenant in a store without
	// persistence. Zero means no limit.
	memoryLimit atomic.Int64
	// storedLimit is nil until Service.SetStoredLimit is called.
	storedLimit StoredLimit

	// mu guards the fields below.
	mu sync.Mutex
	// byShard has the bytes of each tenant in each shard, as recordSize estimates them.
	byShard [store.Shards]map[string]int64
	// total has the sums of byShard.
	total map[string]int64
}

// recordSize returns about how much space a value takes in the store. size is that of its data, and
// zero if there is no such value.
func recordSize(table, key string, size int) int64 {
	const overhead = 128
	if size == 0 {
		return 0
	}
	return int64(len(table) + len(key) + size + overhead)
}

// tenantOfTable returns the tenant that a table of the store belongs to. It returns "" for the
// broker's own tables, and for those that are shared by all tenants.
func tenantOfTable(table string) string {
	rest, isOfThings := strings.CutPrefix(table, format.ThingTables)
	tenant, _, _ := strings.Cut(rest, "/")
	if !isOfThings || strings.HasPrefix(tenant, "$") {
		return ""
	}
	return tenant
}

// add changes the count of a tenant in a shard.
func (r *recordSpace) add(shard byte, tenant string, growth int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	addTo(&r.byShard[shard], tenant, growth)
	addTo(&r.total, tenant, growth)
}

// replace replaces the counts of a shard.
func (r *recordSpace) replace(shard byte, counts map[string]int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for tenant, bytes := range r.byShard[shard] {
		addTo(&r.total, tenant, -bytes)
	}
	r.byShard[shard] = counts
	for tenant, bytes := range counts {
		addTo(&r.total, tenant, bytes)
	}
}

// addTo changes a count, and removes it if it becomes zero.
func addTo(counts *map[string]int64, tenant string, growth int64) {
	if *counts == nil {
		*counts = make(map[string]int64)
	}
	(*counts)[tenant] += growth
	if (*counts)[tenant] == 0 {
		delete(*counts, tenant)
	}
}

// shardReader is a store that keeps its values across restarts. Any other store begins empty, and
// has no other owners, so its counts are never read from it.
type shardReader interface {
	ValueSizes(
		shard byte, wanted func(table string) bool, fn func(table, key string, size int),
	) error
}

// recount reads the counts of a shard from the store. Its worker calls it before any transaction.
func (s *Service) recount(shard byte) error {
	reader, ok := s.broker.Store().(shardReader)
	if !ok {
		return nil
	}
	counts := make(map[string]int64)
	isOfTenant := func(table string) bool { return tenantOfTable(table) != "" }
	err := reader.ValueSizes(shard, isOfTenant, func(table, key string, size int) {
		counts[tenantOfTable(table)] += recordSize(table, key, size)
	})
	s.space.replace(shard, counts)
	return err
}

// SetStoredLimit makes a limit apply to the records of tenants. Call it before Start.
func (s *Service) SetStoredLimit(limit StoredLimit) { s.space.storedLimit = limit }

// StoredBy returns the bytes of a tenant's records in the shards that this node owns.
func (s *Service) StoredBy(tenant string) int64 {
	s.space.mu.Lock()
	defer s.space.mu.Unlock()
	return s.space.total[tenant]
}

// StoredByTenant returns StoredBy for each tenant that has records.
func (s *Service) StoredByTenant() map[string]int64 {
	s.space.mu.Lock()
	defer s.space.mu.Unlock()
	return maps.Clone(s.space.total)
}

// takeRecordSpace returns an error if the records of a tenant may not grow by some bytes.
func (s *Service) takeRecordSpace(c iot.Call, growth int64) error {
	if err := s.checkRecordMemory(c.Tenant, growth); err != nil || s.space.storedLimit == nil {
		return err
	}
	return storedError(s.space.storedLimit.TakeStored(c, c.Tenant, growth))
}

// CheckRecordSpace returns an error if the records of a tenant have about reached a limit.
func (s *Service) CheckRecordSpace(c iot.Call) error {
	const largeRecord = 64 << 10
	if s.StoredBy(c.Tenant) == 0 {
		return nil
	}
	if err := s.checkRecordMemory(c.Tenant, largeRecord); err != nil || s.space.storedLimit == nil {
		return err
	}
	return storedError(s.space.storedLimit.CheckStored(c, c.Tenant, largeRecord))
}

// checkRecordMemory applies the limit for a store without persistence.
func (s *Service) checkRecordMemory(tenant string, growth int64) error {
	limit := s.space.memoryLimit.Load()
	if limit > 0 && s.StoredBy(tenant)+growth > limit {
		return iot.LimitExceeded.Errorf("without persistence, memory_limit leaves the things of a "+
			"tenant %d bytes", limit)
	}
	return nil
}

// storedError converts an error of a StoredLimit, which may be nil.
func storedError(err error) error {
	if err == nil {
		return nil
	}
	return iot.LimitExceeded.Errorf("%v: delete something, or raise the limit", err)
}

// addRemoval adds the Op by which Table.Remove deletes the records of tenants. Its argument is the
// name of the table in the store.
func (s *Service) addRemoval() {
	s.removeOp = NewChange(s, "remove", func(tx *Tx, table string) error {
		tx.store(table, tx.Key, nil)
		return nil
	})
}
