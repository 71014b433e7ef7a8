// Package unserved notices clients that use topic prefixes which have a meaning in other brokers,
// or only in another configuration. These are ordinary topics, so such clients get no error, and no
// messages.
package unserved

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
	"github.com/uniomq/unio/mqtt"
)

const delayed = "$delayed/"

var remedies = map[string]string{
	"$queue/":     "define a queue, or use $share/GROUP/ for a shared subscription",
	"$q/":         "define a queue, and subscribe to $share/NAME/FILTER or $queue/NAME",
	"$stream/":    "define a stream, or use a persistent session to get missed messages",
	"$s/":         "define a stream, or use a persistent session to get missed messages",
	"$history/":   "define a stream with keep",
	"$exclusive/": "to deliver each message to one client, use $share/GROUP/",
	delayed:       "set delayed_messages true, or the message never reaches its topic",
}

// maxUses is how many uses are kept. A further one replaces the oldest of the tenant with the most.
const maxUses = 64

// A Use is that of one prefix by one client.
type Use struct {
	Client, Prefix string
	Tenant         string
	MountPoint     string // in front of the prefix; that of a tenant is its prefix
	Count          int
	Last           time.Time
}

// Advice says what is wrong.
func (u Use) Advice() string {
	return "Unio treats " + u.Prefix + " as an ordinary topic: " + remedies[u.Prefix]
}

// Uses has the latest uses. The zero value is empty.
type Uses struct {
	// Served reports whether a prefix has its meaning for a tenant, or for "". It may be nil, must
	// not wait, and must be set before any method is called.
	Served func(tenant, prefix string) bool

	mountPoints atomic.Pointer[[]string] // nil: no listener has one

	mu  sync.Mutex
	all []Use // the newest first
}

// SetListeners makes s look below the mount points of listeners, too.
func (s *Uses) SetListeners(listeners []config.Listener) {
	var all []string
	for i := range listeners {
		if mountPoint := listeners[i].MountPoint; mountPoint != "" {
			all = append(all, mountPoint)
		}
	}
	if len(all) == 0 {
		s.mountPoints.Store(nil)
		return
	}
	s.mountPoints.Store(&all)
}

// find returns where a prefix is in a topic or a filter: at its beginning, or after the prefix of a
// tenant or a mount point. It returns -1 if it is in none of these places.
func find[S string | []byte](s *Uses, topic S, prefix string) int {
	if _, own := broker.SplitTenant(topic); hasPrefix(own, prefix) {
		return len(topic) - len(own)
	}
	if mountPoints := s.mountPoints.Load(); mountPoints != nil {
		for _, mountPoint := range *mountPoints {
			if hasPrefix(topic, mountPoint) && hasPrefix(topic[len(mountPoint):], prefix) {
				return len(mountPoint)
			}
		}
	}
	return -1
}

func hasPrefix[S string | []byte](s S, prefix string) bool {
	return len(s) >= len(prefix) && string(s[:len(prefix)]) == prefix
}

// List returns the uses of the prefixes that are not served.
func (s *Uses) List() []Use {
	s.mu.Lock()
	all := slices.Clone(s.all)
	s.mu.Unlock()
	return slices.DeleteFunc(all, func(u Use) bool { return s.isServed(u.Tenant, u.Prefix) })
}

func (s *Uses) isServed(tenant, prefix string) bool {
	return s.Served != nil && s.Served(tenant, prefix)
}

func (s *Uses) note(c *broker.Client, mountPoint, prefix string) {
	if s.isServed(c.TenantName(), prefix) {
		return
	}
	u := Use{
		Client: clip.End(c.ID, clip.Name), Prefix: prefix, Tenant: c.TenantName(),
		MountPoint: clip.End(strings.Clone(mountPoint), clip.Name), Count: 1, Last: time.Now(),
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	same := func(old Use) bool {
		return old.Client == u.Client && old.Prefix == prefix && old.MountPoint == u.MountPoint
	}
	if i := slices.IndexFunc(s.all, same); i >= 0 {
		u.Count += s.all[i].Count
		s.all = slices.Delete(s.all, i, i+1)
	}
	tenantOf := func(u *Use) string { return u.Tenant }
	s.all = fairbuf.First(slices.Insert(s.all, 0, u), maxUses, tenantOf)
}

// Subscribed is the broker's event.
func (s *Uses) Subscribed(c *broker.Client, filter string, _ byte) {
	if !strings.Contains(filter, "$") {
		return
	}
	for prefix := range remedies {
		if at := find(s, filter, prefix); at >= 0 && prefix != delayed {
			s.note(c, filter[:at], prefix)
		}
	}
}

// Beside returns an Interceptor that is other, and also notices delayed messages. The topics of
// other must begin with $. An Interceptor of its own would slow down all messages.
func (s *Uses) Beside(other broker.Blocking) broker.Interceptor { return &beside{other, s} }

type beside struct {
	broker.Blocking
	uses *Uses
}

// Concerns implements broker.Selective.
func (b *beside) Concerns(topic []byte) bool {
	if len(topic) > 0 && topic[0] == '$' {
		return b.Blocking.Concerns(topic) || find(b.uses, topic, delayed) >= 0
	}
	return b.uses.mountPoints.Load() != nil && find(b.uses, topic, delayed) >= 0
}

// Intercept implements broker.Interceptor.
func (b *beside) Intercept(from broker.Source, p *mqtt.Publish) error {
	if b.Blocking.Concerns(p.Topic) {
		return b.Blocking.Intercept(from, p)
	}
	if at := find(b.uses, p.Topic, delayed); at >= 0 && from.Client != nil {
		b.uses.note(from.Client, string(p.Topic[:at]), delayed)
	}
	return nil
}
