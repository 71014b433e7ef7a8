package shard

import (
	"context"
	"sync/atomic"

	"github.com/uniomq/unio/internal/lib/cores"
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
	"github.com/uniomq/unio/internal/things/iot"
)

// tenantLimits bound what the things of each tenant make this node hold and do. They do not apply
// to the things of the broker itself.
type tenantLimits struct {
	// backlog counts each tenant's MQTT requests, such as updates of shadows, that wait in the
	// queues of the shards.
	backlog backlog
	// responseBytes has the bytes that each tenant's MQTT requests have added to commits in
	// progress.
	responseBytes fairpool.Shares
	// handlerSlots bounds how many of a tenant's MQTT requests the workers handle at one time.
	handlerSlots fairpool.Slots
	// requestSlots bounds a tenant's concurrent requests that do not wait in the queue of a shard,
	// such as those by HTTP. See Service.BeginRequest.
	requestSlots fairpool.Slots
	// streamSlots bounds a tenant's concurrent MQTT requests for file streams. See
	// Service.BeginStreamRequest.
	streamSlots fairpool.Slots
	// s3Slots bounds a tenant's concurrent HTTP requests that read from the S3 store. See
	// Service.BeginS3Work.
	s3Slots fairpool.Slots
	// longWorkSlots bounds a tenant's concurrent lists, searches and key generations. See
	// Service.BeginLongWork.
	longWorkSlots fairpool.Slots
	// largeBodySlots bounds the large HTTP bodies that are read from one address at a time. See
	// Service.BeginLargeBody.
	largeBodySlots fairpool.Slots
	// pageSize is the number of a tenant's stored items, such as things, that a list reads at once.
	pageSize atomic.Int64
}

// SetMemoryLimit derives the limits of tenants from memory_limit, which is 0 if there is none.
// persistent is true if the store is on a disk.
func (s *Service) SetMemoryLimit(limit int64, persistent bool) {
	// scaled returns one unit for each bytesPerUnit of the limit, but from lowest to highest.
	scaled := func(bytesPerUnit, lowest, highest int64) int64 {
		if limit == 0 {
			return highest
		}
		return min(max(limit/bytesPerUnit, lowest), highest)
	}
	limits := &s.tenantLimits
	halfOfCores := int64(max(cores.Count()/2, 1))
	limits.backlog.setMaxBytes(scaled(64, 512<<10, 256<<20))
	limits.responseBytes.SetSize(limit / 16)
	limits.handlerSlots.SetLimits(0, int(halfOfCores))
	limits.requestSlots.SetLimits(0, int(scaled(16<<20, 4, 64)))
	limits.streamSlots.SetLimits(0, int(scaled(16<<20, 4, 64)))
	limits.s3Slots.SetLimits(0, int(scaled(64<<20, 2, 8)))
	limits.longWorkSlots.SetLimits(0, int(scaled(256<<20, 1, halfOfCores)))
	limits.largeBodySlots.SetLimits(0, int(scaled(16<<20, 4, 1<<20)))
	limits.pageSize.Store(scaled(8<<20, 8, maxScanPage))
	if persistent {
		s.space.memoryLimit.Store(0)
	} else {
		s.space.memoryLimit.Store(limit / 32)
	}
}

// Admit reports whether a tenant may queue another request in the mailbox of a shard.
func (s *Service) Admit(shard byte, tenant string) bool {
	return s.tenantLimits.backlog.admit(shard, tenant)
}

// BeginRequest waits until a tenant may begin another request that has not come from a mailbox. The
// caller must call end unless there is an error, and must not nest calls.
func (s *Service) BeginRequest(c iot.Call) (end func(), _ error) {
	return acquireSlot(c, &s.tenantLimits.requestSlots, c.Tenant, "requests of this tenant")
}

// BeginStreamRequest replaces BeginRequest for a request for a file stream. These have slots of
// their own, so that a slow S3 store delays no other requests.
func (s *Service) BeginStreamRequest(c iot.Call) (end func(), _ error) {
	return acquireSlot(c, &s.tenantLimits.streamSlots, c.Tenant,
		"requests of this tenant for file streams")
}

// PauseRequest gives up the slot that the caller has from BeginRequest, for a wait that is bounded
// in another way. The caller must call resume, which takes a slot again.
func (s *Service) PauseRequest(c iot.Call) (resume func()) {
	if c.Tenant == "" {
		return func() {}
	}
	slots := &s.tenantLimits.requestSlots
	slots.Release(c.Tenant)
	// The caller will release a request slot in any case, so this wait has no deadline.
	return func() { _ = slots.Acquire(context.Background(), c.Tenant) }
}

// BeginS3Work exchanges the slot that the caller has from BeginRequest for one in which it may wait
// for the S3 store. Unless there is an error, the caller must call end, which changes them back.
func (s *Service) BeginS3Work(c iot.Call) (end func(), _ error) {
	if c.Tenant == "" {
		return func() {}, nil
	}
	resume := s.PauseRequest(c)
	release, err := acquireSlot(c, &s.tenantLimits.s3Slots, c.Tenant, "reads of S3 by this tenant")
	if err != nil {
		resume()
		return nil, err
	}
	return func() {
		release()
		resume()
	}, nil
}

// BeginLongWork is BeginRequest for a part of a request that keeps a core busy.
func (s *Service) BeginLongWork(c iot.Call) (end func(), _ error) {
	return acquireSlot(c, &s.tenantLimits.longWorkSlots, c.Tenant,
		"lists, searches and new keys of this tenant")
}

// BeginLargeBody is BeginRequest for a request whose large body must be read before its tenant is
// known. It counts for the address of the caller.
func (s *Service) BeginLargeBody(ctx context.Context, address string) (end func(), _ error) {
	return acquireSlot(ctx, &s.tenantLimits.largeBodySlots, "from "+address,
		"large requests from this address")
}

// acquireSlot waits for one of the slots of a key, until ctx ends. The empty key has no limit. what
// names the slots in the error.
func acquireSlot(
	ctx context.Context, slots *fairpool.Slots, key, what string,
) (end func(), _ error) {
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
		return maxScanPage
	}
	return int(s.tenantLimits.pageSize.Load())
}

// ForgetTenant forgets the refused requests of a tenant that was deleted.
func (s *Service) ForgetTenant(tenant string) { s.tenantLimits.backlog.forgetRefusals(tenant) }
