package broker

import (
	"bytes"
	"slices"

	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// sessionKey returns the key of the client's session.
func (c *conn) sessionKey() string { return store.Key(c.client.ID, c.ns.MountPoint) }

// clientID returns the client id of the session's client.
func (s *subscriber) clientID() string {
	id, _ := store.SplitKey(s.key)
	return id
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
	for _, m := range b.mounts.All() {
		add(m.Point)
	}
	return conns
}

// sessionOf returns the key of the session that has published a message. It finds the mount point
// by the name of the listener and the topic.
func (e *environment) sessionOf(m *store.Message) string {
	if tenant := mount.PublishingTenant(m); tenant != "" {
		return store.Key(m.ClientID, TenantPrefix(tenant))
	}
	return store.Key(m.ClientID, e.mounts.PointOf(publisherOf(m).Listener, m.Topic))
}

// hasPublished is sessionOf for a message from another broker, whose listeners may differ. A
// delayed message has store.OriginNode, and is from no session any more.
func (s *subscriber) hasPublished(m *store.Message) bool {
	return s.clientID() == m.ClientID && s.Tenant() == mount.PublishingTenant(m) &&
		m.Origin != store.OriginNode
}

// tooLong reports whether a topic name or filter of the client becomes too long for a packet when
// the mount point is added. The client's packet is still well-formed. A v5 client gets a reason
// code that refuses it. Older versions have no such code, so an older client is disconnected.
func tooLong[S string | []byte](c *conn, s S) bool {
	return len(c.ns.MountPoint)+len(s) > topic.MaxBytes
}

// mountTopic returns the topic name with the mount point, as it is inside the broker.
func (c *conn) mountTopic(bt *batch, name []byte) []byte {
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
func (c *conn) mountFilter(filter string) string { return mount.Filter(c.ns.MountPoint, filter) }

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

// mountPoint returns the mount point of the session's client.
func (s *subscriber) mountPoint() string {
	_, point := store.SplitKey(s.key)
	return point
}
