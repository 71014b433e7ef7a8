package broker

import (
	"bytes"
	"fmt"

	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// identity says who the client of a connection is, how it sees topics, and what it may do. It is
// complete at CONNACK, and does not change afterwards.
type identity struct {
	ns     *namespace
	client *Client // Hooks and events get it.
}

// sessionKey returns the key of the client's session.
func (who *identity) sessionKey() string { return store.Key(who.client.ID, who.ns.MountPoint) }

// tooLong reports whether a topic name or filter of the client becomes too long for a packet when
// the mount point is added. The client's packet is still well-formed. A v5 client gets a reason
// code that refuses it. Older versions have no such code, so an older client is disconnected.
func tooLong[S string | []byte](ns *namespace, s S) bool {
	return len(ns.MountPoint)+len(s) > topic.MaxBytes
}

// mountTopic returns the topic name with the mount point, as it is inside the broker.
func (who *identity) mountTopic(bt *batch, name []byte) []byte {
	if who.ns.MountPoint == "" {
		return name
	}
	bt.mounted = append(append(bt.mounted[:0], who.ns.MountPoint...), name...)
	return bt.mounted
}

// unmount returns the topic name without the mount point, as the client sees it.
func (who *identity) unmount(name []byte) []byte {
	return bytes.TrimPrefix(name, []byte(who.ns.MountPoint))
}

// mountFilter returns a filter of the client with the mount point, as it is inside the broker.
func (who *identity) mountFilter(filter string) string {
	return mount.Filter(who.ns.MountPoint, filter)
}

// forges reports whether the client may not publish to a topic below its mount point, because the
// clients there would take the message for one of the broker. name has the mount point.
func (who *identity) forges(name []byte) bool {
	if who.ns.MountPoint == "" {
		return false
	}
	name = who.unmount(name)
	return Reserved(name) || IsControl(name) ||
		!WithoutRules(Access{Client: who.client, Action: ActionPublish, Topic: name})
}

// nameTenant gives the client the tenant that it asks for.
func (who *identity) nameTenant() {
	if of := who.ns.TenantOf; of != nil {
		who.client.Tenant = of(who.client)
		if who.client.Tenant != nil {
			who.ns = who.ns.mountedAt(TenantPrefix(who.client.Tenant.Name))
		}
	}
}

var (
	errTenantName = fmt.Errorf("an invalid name of a tenant: %w", mqtt.NotAuthorized)
	errLateTenant = fmt.Errorf("the tenant is only known after an enhanced authentication: %w",
		mqtt.NotAuthorized)
)

// enterTenant mounts a client that has logged in at its tenant. unplaced says that no broker has
// been chosen for its session yet.
// Otherwise the mount point must not change any more, because it is a part of the session's key, by
// which the broker was chosen.
func (who *identity) enterTenant(unplaced bool) error {
	t := who.client.Tenant
	switch {
	case t == nil:
	case !ValidTenant(t.Name):
		return errTenantName
	case who.ns.MountPoint == TenantPrefix(t.Name):
	case !unplaced:
		return errLateTenant
	default:
		who.ns = who.ns.mountedAt(TenantPrefix(t.Name))
	}
	return nil
}
