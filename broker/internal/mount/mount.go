// Package mount has the rules of mount points. A mount point is a prefix for the topics of a
// listener's clients, or of a tenant's. The topics have it inside the broker, but the clients never
// see it. In the filter of a shared subscription the prefix comes after $share and the group. If
// clients under two mount points have the same client id, they are different clients, with
// different sessions.
package mount

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/publisher"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// TenantRoot begins the mount points of all tenants.
const TenantRoot = "$tenant/"

// SplitTenant splits a topic name, a filter without $share, or a mount point into the name of its
// tenant and the rest. Outside of all tenants the name is empty.
func SplitTenant[S string | []byte](topic S) (name, rest S) {
	if len(topic) > len(TenantRoot) && string(topic[:len(TenantRoot)]) == TenantRoot {
		for i := len(TenantRoot); i < len(topic); i++ {
			if topic[i] == '/' {
				return topic[len(TenantRoot):i], topic[i+1:]
			}
		}
	}
	return topic[:0], topic
}

// WithoutTenant returns a topic without the prefix of its tenant, if it has one.
func WithoutTenant(topic []byte) []byte {
	_, rest := SplitTenant(topic)
	return rest
}

// Filter returns a filter of a client as it is inside the broker.
func Filter(point, filter string) string {
	if point == "" {
		return filter
	}
	_, rest, shared := topic.SplitShare(filter)
	if !shared {
		return point + filter
	}
	return strings.TrimSuffix(filter, rest) + point + rest
}

// SeesDollar reports whether a topic name begins with $ for the clients of a mount point.
func SeesDollar[S string | []byte](point string, name S) bool {
	return point != "" && len(name) > len(point) && name[len(point)] == '$'
}

// IsBlank reports whether nothing is left of a matching topic name for the clients of a mount
// point. [MQTT-4.7.3-1]
func IsBlank[S string | []byte](point string, name S) bool {
	// A shorter name can match, too: the filter a/# matches a. That counts only for a tenant.
	return len(name) == len(point) || len(name) < len(point) && strings.HasPrefix(point, TenantRoot)
}

// Hides reports whether a filter that matches a topic name does not match it for the clients of a
// mount point: they see a wildcard at the start of one, and $ at that of the other. [MQTT-4.7.2-1]
func Hides[S string | []byte](point, filter string, name S) bool {
	if !SeesDollar(point, name) {
		return IsBlank(point, name)
	}
	_, rest, _ := topic.SplitShare(filter)
	return !SeesDollar(point, rest)
}

// IsVisible reports whether the clients of a mount point get a topic for one of the filters.
func IsVisible(point string, filters []string, name string) bool {
	if !strings.HasPrefix(name, point) || IsBlank(point, name) {
		return false
	}
	return !SeesDollar(point, name) || slices.ContainsFunc(filters, func(filter string) bool {
		return topic.Match(filter, name) && !Hides(point, filter, name)
	})
}

// PublishingTenant returns the tenant whose client has published a message, or "". A tenant's topic
// alone does not prove that, so it reads the mark that is encoded in m.Listener.
func PublishingTenant(m *store.Message) (tenant string) {
	if publisher.Decode(m.Listener).IsOfTenant {
		tenant, _ = SplitTenant(m.Topic)
	}
	return tenant
}
