package roster

import (
	"net"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/mqtt"
)

// Key identifies a client, as it does a session.
type Key struct {
	ID         string `json:"id"`
	MountPoint string `json:"mount_point,omitempty"`
}

// KeyOf returns the key of the client of an event.
func KeyOf(cfg *config.Config, e *timeline.Event) Key {
	return Key{e.Client, mountPointAt(cfg, e.Tenant, e.Listener)}
}

// mountPointAt returns the mount point of a client at a listener. The tenant may be empty.
func mountPointAt(cfg *config.Config, tenant, listener string) string {
	if tenant != "" {
		return broker.TenantPrefix(tenant)
	}
	for i := range cfg.Listeners {
		if l := &cfg.Listeners[i]; l.MountPoint != "" && l.Name() == listener {
			return l.MountPoint
		}
	}
	return ""
}

// A Client is the last connect or disconnect of a client.
type Client struct {
	Key
	Seq       uint64
	Time      time.Time
	Connected bool

	Tenant   string
	User     string
	Address  string
	Listener string

	Cause  string
	By     string
	Reason string
	Code   mqtt.ReasonCode
	// KeepAlive is that of timeline.Event.
	KeepAlive uint16

	// Returning says that the client has connected more than once.
	Returning bool
	// OneTime says that the client is not expected back, so it does not count as offline.
	OneTime bool
	// Elsewhere says that another node was found to have the session, or a later record. This
	// record then matters only while that node is down. The flag is not saved.
	Elsewhere bool
}

// Event returns the connect or disconnect.
func (c *Client) Event() timeline.Event {
	e := timeline.Event{
		Seq: c.Seq, ID: c.Seq, Event: reason.Disconnected, Time: c.Time, First: c.Time, Count: 1,
		Client: c.ID, Tenant: c.Tenant, User: c.User, Address: c.Address, Listener: c.Listener,
		Cause: c.Cause, By: c.By, Reason: c.Reason, Code: c.Code, KeepAlive: c.KeepAlive,
	}
	if c.Connected {
		e.Event = reason.Connected
	}
	return e
}

// Host returns the client's IP address. It is empty for a Unix socket.
func (c *Client) Host() string {
	host, _, _ := net.SplitHostPort(c.Address)
	return host
}
