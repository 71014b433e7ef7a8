package shard

import (
	"fmt"
	"sync"
	"time"

	"github.com/uniomq/unio/store"
)

const (
	// maxTenantWaiting is how many requests of a tenant may wait in one mailbox.
	maxTenantWaiting = maxWaiting / 10
	// requestOverhead is about what a waiting request takes besides its texts.
	requestOverhead = 256
)

// backlog counts the waiting requests of each tenant on this node. The MQTT requests of devices
// wait in one queue for each shard, its mailbox. All tenants share it and it is served in order, so
// a tenant is refused long before it is full. Requests from before a mailbox was opened do not
// count, so the numbers may be too low, but only until those are served.
type backlog struct {
	// mu guards all fields.
	mu sync.Mutex
	// maxBytes is the size that the waiting requests of one tenant may have in all shards together.
	maxBytes int64
	// byShard has the waiting requests of each tenant, for each shard.
	byShard [store.Shards]map[string]waitingRequests
	// requestsByShard is the number of waiting requests of all tenants, for each shard.
	requestsByShard [store.Shards]int
	// bytesByTenant is the size of each tenant's waiting requests in all shards together.
	bytesByTenant map[string]int64
	// refusalsByTenant has an entry for each tenant whose requests were refused because too many
	// were waiting.
	refusalsByTenant map[string]refusals
}

// refusals counts the MQTT requests of one tenant that were refused because too many were waiting.
type refusals struct {
	// count is the number of refusals since this node started.
	count int
	// last is the time of the last refusal.
	last time.Time
}

// waitingRequests counts the MQTT requests of one tenant that wait in the queue of one shard.
type waitingRequests struct {
	// requests is the number of the requests.
	requests int
	// bytes is the size of the requests, including a fixed overhead for each.
	bytes int64
}

func (b *backlog) setMaxBytes(bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.maxBytes = bytes
}

// admit reports whether a tenant may queue another request, and counts a refusal if not. When many
// tenants fill a shard, a tenant may have only as many requests as still fit into half of the
// mailbox.
func (b *backlog) admit(shard byte, tenant string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	limit := max(min(maxTenantWaiting, maxWaiting/2-b.requestsByShard[shard]), 1)
	if b.byShard[shard][tenant].requests < limit && b.bytesByTenant[tenant] < b.maxBytes {
		return true
	}
	if b.refusalsByTenant == nil {
		b.refusalsByTenant = make(map[string]refusals)
	}
	b.refusalsByTenant[tenant] = refusals{b.refusalsByTenant[tenant].count + 1, time.Now()}
	return false
}

// Refused returns how many requests of a tenant Admit has refused, and an error that names the
// limits, if it has done so in the last 10 minutes.
func (s *Service) Refused(tenant string) (int, error) {
	b := &s.tenantLimits.backlog
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.refusalsByTenant[tenant].last) > 10*time.Minute {
		return 0, nil
	}
	return b.refusalsByTenant[tenant].count, fmt.Errorf("at most %d requests of a tenant may wait in one "+
		"shard, and %d bytes in all", maxTenantWaiting, b.maxBytes)
}

func (b *backlog) forgetRefusals(tenant string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.refusalsByTenant, tenant)
}

// isFlooded reports whether a tenant has far more requests in a shard than admit allows. Other
// nodes of a cluster accept requests without knowing these counts.
func (b *backlog) isFlooded(shard byte, tenant string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.byShard[shard][tenant].requests > 2*maxTenantWaiting
}

// add counts a request that enters a mailbox.
func (b *backlog) add(shard byte, tenant string, m *store.Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.adjust(shard, tenant, 1, m.Size()+requestOverhead)
}

// remove counts a request that has left a mailbox.
func (b *backlog) remove(shard byte, tenant string, m *store.Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	counted := b.byShard[shard][tenant]
	if counted.requests > 1 {
		b.adjust(shard, tenant, -1, -min(m.Size()+requestOverhead, counted.bytes))
	} else {
		b.adjust(shard, tenant, -counted.requests, -counted.bytes)
	}
}

// reset forgets the requests in a shard, because its mailbox is empty or closed.
func (b *backlog) reset(shard byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for tenant, counted := range b.byShard[shard] {
		b.adjust(shard, tenant, -counted.requests, -counted.bytes)
	}
}

// adjust adds to the counts of a tenant in a shard. The caller holds mu.
func (b *backlog) adjust(shard byte, tenant string, requests int, bytes int64) {
	if b.byShard[shard] == nil {
		b.byShard[shard] = make(map[string]waitingRequests)
	}
	if b.bytesByTenant == nil {
		b.bytesByTenant = make(map[string]int64)
	}
	before := b.byShard[shard][tenant]
	b.byShard[shard][tenant] = waitingRequests{before.requests + requests, before.bytes + bytes}
	b.requestsByShard[shard] += requests
	b.bytesByTenant[tenant] += bytes
	if before.requests+requests == 0 {
		delete(b.byShard[shard], tenant)
	}
	if b.bytesByTenant[tenant] == 0 {
		delete(b.bytesByTenant, tenant)
	}
}
