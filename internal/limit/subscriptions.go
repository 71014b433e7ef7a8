package limit

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/topic"
)

// endExpiredSubscriptions ends the subscriptions that are older than their subscription_time limit.
func (l *Limiter) endExpiredSubscriptions(now time.Time) {
	l.mu.Lock()
	timed := slices.Collect(maps.Keys(l.timedAllowances))
	l.mu.Unlock()
	for _, a := range timed {
		s, ok := l.broker.Session(a.client.ID, a.mountPoint)
		if !ok || s.Client() != a.client {
			continue
		}
		m := a.strictest(acl.SubscriptionTime)
		subscribedAt := make(map[string]time.Time)
		for _, sub := range s.Subscriptions() {
			filter := unmount(sub.Filter, a.mountPoint)
			began := cmp.Or(a.subscribedAt[sub.Filter], now)
			if now.Sub(began).Round(time.Second) < time.Duration(m.Max)*time.Second {
				subscribedAt[sub.Filter] = began
				continue
			}
			// Unsubscribe fails if the session has ended meanwhile.
			ended, _ := s.Unsubscribe(filter)
			if ended {
				(*l.onLimited.Load())(a.client, sub.Filter, a.refuse(m))
			}
		}
		a.subscribedAt = subscribedAt
	}
}

// unmount returns a topic filter without the mount point, as its client has sent it.
func unmount(filter, mountPoint string) string {
	_, rest, _ := topic.SplitShare(filter)
	return strings.TrimSuffix(filter, rest) + strings.TrimPrefix(rest, mountPoint)
}

// setTimed adds the allowance to those that endExpiredSubscriptions checks, or removes it. It does
// nothing without a subscription_time limit.
func (a *allowance) setTimed(on bool) {
	if a.strictest(acl.SubscriptionTime) == nil {
		return
	}
	l := a.limiter
	l.mu.Lock()
	defer l.mu.Unlock()
	if on {
		l.timedAllowances[a] = true
	} else {
		delete(l.timedAllowances, a)
	}
}
