package registry

import (
	"crypto/sha256"
	"sync"

	"github.com/uniomq/unio/internal/lib/lru"
	"github.com/uniomq/unio/internal/things/policy"
)

const (
	// maxCachedPolicies is the number of policies in a policyCache.
	maxCachedPolicies = 1024
	// maxCachedPerTenant is the number of one tenant's policies in a policyCache.
	maxCachedPerTenant = 64
)

// policyCache lets the clients of a policy share its parsed form. When the cache is full, the
// tenant with the most policies in it loses the one that it has not used for the longest time.
type policyCache struct {
	// mu guards the fields below.
	mu sync.Mutex
	// byTenant has each tenant's policies. The broker's own are under "".
	byTenant map[string]*cachedPolicies
	// count is the number of policies of all tenants together.
	count int
}

// cachedPolicies has policies by a hash of their name and document.
type cachedPolicies = lru.Cache[[sha256.Size]byte, *policy.Policy]

// get returns the parsed form of a policy, and parses it if it is not cached.
func (p *policyCache) get(tenant, name, document string) (*policy.Policy, error) {
	key := sha256.Sum256([]byte(name + "\x00" + document))
	p.mu.Lock()
	found := p.find(tenant, key)
	p.mu.Unlock()
	if found != nil {
		return found, nil
	}
	parsed, err := policy.Parse(name, document)
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if found := p.find(tenant, key); found != nil {
		return found, nil
	}
	p.add(tenant, key, parsed)
	return parsed, nil
}

// find returns a cached policy, or nil. The caller holds mu.
func (p *policyCache) find(tenant string, key [sha256.Size]byte) *policy.Policy {
	own := p.byTenant[tenant]
	if own == nil {
		return nil
	}
	found, _ := own.Get(key)
	return found
}

// add caches a policy, and evicts another one if the cache is full. The caller holds mu.
func (p *policyCache) add(tenant string, key [sha256.Size]byte, parsed *policy.Policy) {
	if p.byTenant == nil {
		p.byTenant = make(map[string]*cachedPolicies)
	}
	own := p.byTenant[tenant]
	if own == nil {
		own = new(cachedPolicies)
		p.byTenant[tenant] = own
	}
	limit := maxCachedPerTenant
	if tenant == "" {
		limit = maxCachedPolicies
	}
	before := own.Len()
	own.Put(key, parsed, limit)
	p.count += own.Len() - before
	if p.count > maxCachedPolicies {
		p.evictFromLargest(tenant)
	}
}

// evictFromLargest evicts one policy of the tenant that has most. The caller holds mu.
func (p *policyCache) evictFromLargest(adding string) {
	largest := adding
	for tenant, own := range p.byTenant {
		if own.Len() > p.byTenant[largest].Len() {
			largest = tenant
		}
	}
	own := p.byTenant[largest]
	own.Trim(own.Len() - 1)
	p.count--
	if own.Len() == 0 {
		delete(p.byTenant, largest)
	}
}
