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

// endSubscriptions ends those whose subscription_time is over.
func (l *Limiter) endSubscriptions(now time.Time) {
	l.mu.Lock()
	timed := slices.Collect(maps.Keys(l.timed))
	l.mu.Unlock()
	for _, a := range timed {
		s, ok := l.broker.Session(a.client.ID, a.mountPoint)
		if !ok || s.Client() != a.client {
			continue
		}
		m, since := a.lowest(acl.SubscriptionTime), make(map[string]time.Time)
		for _, sub := range s.Subscriptions() {
			filter := unmount(sub.Filter, a.mountPoint)
			began := cmp.Or(a.subscribed[sub.Filter], now)
			if now.Sub(began).Round(time.Second) < time.Duration(m.Max)*time.Second {
				since[sub.Filter] = began
			} else if ended, _ := s.Unsubscribe(filter); ended { // or the session has ended
				(*l.limited.Load())(a.client, sub.Filter, a.exceeded(m))
			}
		}
		a.subscribed = since
	}
}

// unmount returns a filter as its client knows it.
func unmount(filter, mountPoint string) string {
	_, rest, _ := topic.SplitShare(filter)
	return strings.TrimSuffix(filter, rest) + strings.TrimPrefix(rest, mountPoint)
}

func (a *allowance) setTimed(on bool) {
	if l := a.limiter; a.lowest(acl.SubscriptionTime) != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.timed[a] = true; !on {
			delete(l.timed, a)
		}
	}
}
