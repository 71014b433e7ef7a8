package shard

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/internal/lib/turns"
	"github.com/uniomq/unio/internal/things/iot"
)

// tenantLimits bound what the things of each tenant make this node hold and do. They do not apply
// to the things of the broker itself.
type tenantLimits struct {
	backlog backlog
	// responses has the bytes that MQTT requests have added to commits that are under way.
	responses turns.Shares
	serving   turns.Slots // for the MQTT requests that are being handled in the shards
	requests  turns.Slots // see Service.BeginRequest
	longWork  turns.Slots // see Service.BeginLongWork
	bodies    turns.Slots // see Service.BeginLargeBody
	pageSize  atomic.Int64
	records   recordMemory
}

// SetMemoryLimit derives the limits of tenants from memory_limit, which may be 0. persistent says
// that the store is on a disk.
func (s *Service) SetMemoryLimit(limit int64, persistent bool) {
	// scaled returns one unit for so many bytes of the limit, but from least to most.
	scaled := func(bytesPerUnit, least, most int64) int64 {
		if limit == 0 {
			return most
		}
		return min(max(limit/bytesPerUnit, least), most)
	}
	t, halfOfCores := &s.tenants, int64(max(runtime.GOMAXPROCS(0)/2, 1))
	t.backlog.setMaxBytes(scaled(64, 512<<10, 256<<20))
	t.responses.SetSize(limit / 16)
	t.serving.SetLimits(0, int(halfOfCores))
	t.requests.SetLimits(0, int(scaled(16<<20, 4, 64)))
	t.longWork.SetLimits(0, int(scaled(256<<20, 1, halfOfCores)))
	t.bodies.SetLimits(0, int(scaled(16<<20, 4, 1<<20)))
	t.pageSize.Store(scaled(8<<20, 8, scanPage))
	if persistent {
		t.records.limit.Store(0)
	} else {
		t.records.limit.Store(limit / 32)
	}
}

// Admit reports whether a tenant may queue another request in the mailbox of a shard.
func (s *Service) Admit(shard byte, tenant string) bool {
	return s.tenants.backlog.admit(shard, tenant)
}

// BeginRequest waits until a tenant may begin another request that has not come from a mailbox. The
// caller must call end unless there is an error, and must not nest calls.
func (s *Service) BeginRequest(c iot.Call) (end func(), _ error) {
	return acquire(c, &s.tenants.requests, c.Tenant, "requests of this tenant")
}

// BeginLongWork is BeginRequest for a part of a request that keeps a core busy.
func (s *Service) BeginLongWork(c iot.Call) (end func(), _ error) {
	return acquire(c, &s.tenants.longWork, c.Tenant, "lists, searches and new keys of this tenant")
}

// BeginLargeBody is BeginRequest for a request whose large body must be read before its tenant is
// known. It counts for the address of the caller.
func (s *Service) BeginLargeBody(ctx context.Context, address string) (end func(), _ error) {
	return acquire(ctx, &s.tenants.bodies, "from "+address, "large requests from this address")
}

func acquire(ctx context.Context, slots *turns.Slots, key, what string) (end func(), _ error) {
	if key == "" {
		return func() {}, nil
	}
	if slots.Acquire(ctx, key) != nil {
		return nil, iot.Throttling.Errorf("too many %s are under way: try again", what)
	}
	return func() { slots.Release(key) }, nil
}

// pageSize returns how many records of a tenant, or of "", are read at once.
func (s *Service) pageSize(tenant string) int {
	if tenant == "" {
		return scanPage
	}
	return int(s.tenants.pageSize.Load())
}

// recordMemory counts the records of each tenant while the store keeps them in memory. Such a store
// begins empty.
type recordMemory struct {
	limit atomic.Int64 // for one tenant; 0: nothing is counted

	mu   sync.Mutex
	used map[string]int64
}

// recordSize returns about how much memory a value takes in the store. data may be nil.
func recordSize(table, key string, data []byte) int64 {
	const overhead = 128
	if data == nil {
		return 0
	}
	return int64(len(table) + len(key) + len(data) + overhead)
}

// check returns an error if the records of a tenant may not grow by some bytes.
func (r *recordMemory) check(tenant string, growth int64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if limit := r.limit.Load(); r.used[tenant]+growth > limit {
		return iot.LimitExceeded.Errorf("without persistence, memory_limit leaves the things of a "+
			"tenant %d bytes", limit)
	}
	return nil
}

func (r *recordMemory) add(tenant string, growth int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.used == nil {
		r.used = make(map[string]int64)
	}
	r.used[tenant] += growth
	if r.used[tenant] <= 0 {
		delete(r.used, tenant)
	}
}

// ForgetTenant says that all records of a tenant were removed.
func (s *Service) ForgetTenant(tenant string) {
	s.tenants.backlog.forgetRefusals(tenant)
	r := &s.tenants.records
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.used, tenant)
}

// RecordsFull returns an error if the records of a tenant have about reached their limit in a store
// without persistence.
func (s *Service) RecordsFull(tenant string) error {
	const largeRecord = 64 << 10
	if s.tenants.records.limit.Load() == 0 {
		return nil
	}
	return s.tenants.records.check(tenant, largeRecord)
}
