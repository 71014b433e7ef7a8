package limit

import (
	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
)

// The values of the keys streams and delayed for a tenant to which no such line applies.
const (
	defaultStreams = 10
	defaultDelayed = 1000
)

// StreamLimits returns how many streams and queues a tenant may have, and the limit for the sum of
// their max_bytes. If bytes is zero, it may have none. The caller holds the tenant.
func (l *Limiter) StreamLimits(t *broker.Tenant) (streams int, bytes int64) {
	limits := l.limitsOfTenant(t)
	return int(valueOf(limits, acl.Streams, defaultStreams)), valueOf(limits, acl.StreamBytes, 0)
}

// DelayedLimit returns how many delayed messages of a tenant may wait. It does not wait. If t has
// only a name, the default applies until the tenant has been loaded in the background.
func (l *Limiter) DelayedLimit(t *broker.Tenant) int {
	if t.Owner == nil {
		if entry := l.cachedTenant(t.Name); entry != nil {
			t = entry.tenant
		}
	}
	return int(valueOf(l.limitsOfTenant(t), acl.Delayed, defaultDelayed))
}

func (l *Limiter) limitsOfTenant(t *broker.Tenant) []*acl.Limit {
	return l.rules.LimitsOf(&broker.Client{Partial: true, Tenant: t})
}

// valueOf returns the lowest limit of a quantity. If the broker's operators have set none, the
// value is byDefault, which the tenant's own rules cannot raise.
func valueOf(limits []*acl.Limit, q acl.Quantity, byDefault int64) int64 {
	value, isSet := byDefault, false
	for _, limit := range limits {
		if limit.Of == q && limit.Source != acl.OfTenantRules && (!isSet || limit.Max < value) {
			value, isSet = limit.Max, true
		}
	}
	for _, limit := range limits {
		if limit.Of == q {
			value = min(value, limit.Max)
		}
	}
	return value
}
