package broker

import (
	"bytes"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A mount point is a prefix for the topics of a listener's clients. The topics have it inside the
// broker, but the clients never see it. In the filter of a shared subscription the prefix comes
// after $share and the group. If clients under two mount points have the same client id, they are
// different clients, with different sessions.

// sessionKey returns the key of the client's session.
func (c *conn) sessionKey() string { return store.Key(c.client.ID, c.ns.MountPoint) }

// clientID returns the client id of the session's client.
func (s *subscriber) clientID() string {
	id, _ := store.SplitKey(s.key)
	return id
}

// mounts are the mount points that listeners have now or had before, with the listeners' names.
// note replaces the whole slice, so that a reader needs no lock.
type mounts struct{ all atomic.Pointer[[]mounted] }

type mounted struct{ listener, point string }

// note adds the current mount point of a listener. Broker.mu is held.
func (m *mounts) note(ln *listener) {
	o := ln.namespace.Load()
	now := mounted{o.Name, o.MountPoint}
	if all := m.load(); now.point != "" && !slices.Contains(all, now) {
		all = append(slices.Clip(all), now)
		m.all.Store(&all)
	}
}

func (m *mounts) load() []mounted {
	if all := m.all.Load(); all != nil {
		return *all
	}
	return nil
}

// connsOf returns the connections with a client id. There is at most one for each mount point.
func (b *Broker) connsOf(clientID string) []*conn {
	var conns []*conn
	add := func(point string) {
		if c := b.connOf(store.Key(clientID, point)); c != nil && !slices.Contains(conns, c) {
			conns = append(conns, c)
		}
	}
	add("")
	for _, m := range b.mounts.load() {
		add(m.point)
	}
	return conns
}

// sessionOf returns the key of the session that has published a message. It finds the mount point
// by the name of the listener and the topic.
func (b *Broker) sessionOf(m *store.Message) string {
	if tenant := publishingTenant(m); tenant != "" {
		return store.Key(m.ClientID, TenantPrefix(tenant))
	}
	listener := publisherOf(m).Listener
	for _, mount := range b.mounts.load() {
		if mount.listener == listener && strings.HasPrefix(m.Topic, mount.point) {
			return store.Key(m.ClientID, mount.point)
		}
	}
	return m.ClientID
}

// hasPublished is sessionOf for a message from another broker, whose listeners may differ. A
// delayed message has store.OriginNode, and is from no session any more.
func (s *subscriber) hasPublished(m *store.Message) bool {
	return s.clientID() == m.ClientID && s.tenant() == publishingTenant(m) &&
		m.Origin != store.OriginNode
}

// tooLong reports whether a topic name or filter of the client becomes too long for a packet when
// the mount point is added. The client's packet is still well-formed. A v5 client gets a reason
// code that refuses it. Older versions have no such code, so an older client is disconnected.
func tooLong[S string | []byte](c *conn, s S) bool {
	return len(c.ns.MountPoint)+len(s) > topic.MaxBytes
}

// mount returns the topic name with the mount point, as it is inside the broker.
func (c *conn) mount(bt *batch, name []byte) []byte {
	if c.ns.MountPoint == "" {
		return name
	}
	bt.mounted = append(append(bt.mounted[:0], c.ns.MountPoint...), name...)
	return bt.mounted
}

// unmount returns the topic name without the mount point, as the client sees it.
func (c *conn) unmount(name []byte) []byte {
	return bytes.TrimPrefix(name, []byte(c.ns.MountPoint))
}

// mountFilter returns a filter of the client with the mount point, as it is inside the broker.
func (c *conn) mountFilter(filter string) string { return mountFilter(c.ns.MountPoint, filter) }

func mountFilter(point, filter string) string {
	if point == "" {
		return filter
	}
	_, rest, shared := topic.SplitShare(filter)
	if !shared {
		return point + filter
	}
	return strings.TrimSuffix(filter, rest) + point + rest
}

// forges reports whether the client may not publish to a topic below its mount point, because the
// clients there would take the message for one of the broker. name has the mount point.
func (c *conn) forges(name []byte) bool {
	if c.ns.MountPoint == "" {
		return false
	}
	name = c.unmount(name)
	return Reserved(name) || IsControl(name) ||
		!WithoutRules(Access{Client: c.client, Action: ActionPublish, Topic: name})
}

// seesDollar reports whether a topic name begins with $ for the clients of a mount point.
func seesDollar[S string | []byte](point string, name S) bool {
	return point != "" && len(name) > len(point) && name[len(point)] == '$'
}

// isBlank reports whether nothing is left of a matching topic name for the clients of a mount
// point. [MQTT-4.7.3-1]
func isBlank[S string | []byte](point string, name S) bool {
	return len(name) == len(point) || len(name) < len(point) && strings.HasPrefix(point, TenantRoot)
}

// mayBeBlank reports whether isBlank may be true for some mount point.
func (b *Broker) mayBeBlank(name []byte) bool {
	tenant, rest := SplitTenant(name)
	return len(rest) == 0 || len(tenant) == 0 && bytes.HasPrefix(name, []byte(TenantRoot)) ||
		slices.ContainsFunc(b.mounts.load(), func(m mounted) bool {
			return m.point == string(name)
		})
}

// hides reports whether a filter that matches a topic name does not match it for the clients of a
// mount point: they see a wildcard at the start of one, and $ at that of the other. [MQTT-4.7.2-1]
func hides[S string | []byte](point, filter string, name S) bool {
	if !seesDollar(point, name) {
		return isBlank(point, name)
	}
	_, rest, _ := topic.SplitShare(filter)
	return !seesDollar(point, rest)
}

// mountPoint returns the mount point of the session's client.
func (s *subscriber) mountPoint() string {
	_, point := store.SplitKey(s.key)
	return point
}

// match sets bt.matches to the subscriptions that match bt.message.
func (b *Broker) match(bt *batch) {
	name := bt.message.topic
	bt.matches.Marks = &b.matched
	b.index.Match(name, &bt.matches)
	if ids := bt.audience(); ids != "" {
		bt.keepAudience(ids)
		return
	}
	if b.mounts.all.Load() == nil && name[0] != TenantRoot[0] ||
		!bytes.Contains(name, []byte("/$")) && !b.mayBeBlank(name) {
		return
	}
	// A match does not tell its filter, so those of the sessions in question are found again.
	again := make(map[*subscriber]bool)
	subs := slices.DeleteFunc(bt.matches.Subs, func(s topic.Subscription[*subscriber]) bool {
		if point := s.Key.mountPoint(); seesDollar(point, name) || isBlank(point, name) {
			again[s.Key] = true
		}
		return again[s.Key]
	})
	for sub := range again {
		for _, filter := range sub.filters.All() {
			_, _, shared := topic.SplitShare(filter)
			if shared || hides(sub.mountPoint(), filter, name) || !topic.Match(filter, name) {
				continue
			}
			if s, ok := b.index.Get(filter, sub); ok {
				subs = append(subs, s)
			}
		}
	}
	bt.matches.Subs = subs
}
