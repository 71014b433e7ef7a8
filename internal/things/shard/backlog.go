package shard

import (
	"fmt"
	"sync"
	"time"

	"github.com/uniomq/unio/store"
)

const (
	// tenantWaiting is how many requests of a tenant may wait in one mailbox.
	tenantWaiting = maxWaiting / 10
	// requestOverhead is about what a waiting request takes besides its texts.
	requestOverhead = 256
)

// backlog counts the requests of each tenant in the mailboxes of this node. A mailbox is shared and
// served in order, so a tenant is refused long before it is full. Requests from before a mailbox
// was opened do not count, so the numbers may be too low, but only until those are served.
type backlog struct {
	mu       sync.Mutex
	maxBytes int64 // of one tenant in all shards
	inShard  [store.Shards]map[string]waiting
	total    [store.Shards]int // requests of all tenants
	bytes    map[string]int64  // by tenant, in all shards
	refused  map[string]refusals
}

// refusals are those of one tenant.
type refusals struct {
	count int
	last  time.Time
}

// waiting has the requests of one tenant in one shard.
type waiting struct {
	requests int
	bytes    int64
}

func (b *backlog) setMaxBytes(bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.maxBytes = bytes
}

// admit reports whether a tenant has some of its share left, and counts a refusal if not. When many
// tenants fill a shard, each may have only as many requests as there is space left in one half.
func (b *backlog) admit(shard byte, tenant string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	limit := max(min(tenantWaiting, maxWaiting/2-b.total[shard]), 1)
	if b.inShard[shard][tenant].requests < limit && b.bytes[tenant] < b.maxBytes {
		return true
	}
	if b.refused == nil {
		b.refused = make(map[string]refusals)
	}
	b.refused[tenant] = refusals{b.refused[tenant].count + 1, time.Now()}
	return false
}

// Refused returns how many requests of a tenant Admit has refused, and an error that names the
// limits, if it has done so in the last 10 minutes.
func (s *Service) Refused(tenant string) (int, error) {
	b := &s.tenants.backlog
	b.mu.Lock()
	defer b.mu.Unlock()
	if time.Since(b.refused[tenant].last) > 10*time.Minute {
		return 0, nil
	}
	return b.refused[tenant].count, fmt.Errorf("at most %d requests of a tenant may wait in one "+
		"shard, and %d bytes in all", tenantWaiting, b.maxBytes)
}

func (b *backlog) forgetRefusals(tenant string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.refused, tenant)
}

// isFlooded reports whether a tenant has far more requests in a shard than admit allows. Other
// nodes of a cluster accept requests without knowing these counts.
func (b *backlog) isFlooded(shard byte, tenant string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.inShard[shard][tenant].requests > 2*tenantWaiting
}

// add counts a request that enters a mailbox.
func (b *backlog) add(shard byte, tenant string, m *store.Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.change(shard, tenant, 1, m.Size()+requestOverhead)
}

// remove counts a request that has left a mailbox.
func (b *backlog) remove(shard byte, tenant string, m *store.Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	counted := b.inShard[shard][tenant]
	if counted.requests > 1 {
		b.change(shard, tenant, -1, -min(m.Size()+requestOverhead, counted.bytes))
	} else {
		b.change(shard, tenant, -counted.requests, -counted.bytes)
	}
}

// reset forgets the requests in a shard, because its mailbox is empty or closed.
func (b *backlog) reset(shard byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for tenant, counted := range b.inShard[shard] {
		b.change(shard, tenant, -counted.requests, -counted.bytes)
	}
}

// change adds to the counts. mu is held.
func (b *backlog) change(shard byte, tenant string, requests int, bytes int64) {
	if b.inShard[shard] == nil {
		b.inShard[shard] = make(map[string]waiting)
	}
	if b.bytes == nil {
		b.bytes = make(map[string]int64)
	}
	before := b.inShard[shard][tenant]
	b.inShard[shard][tenant] = waiting{before.requests + requests, before.bytes + bytes}
	b.total[shard] += requests
	b.bytes[tenant] += bytes
	if before.requests+requests == 0 {
		delete(b.inShard[shard], tenant)
	}
	if b.bytes[tenant] == 0 {
		delete(b.bytes, tenant)
	}
}
