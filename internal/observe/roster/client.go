package roster

import (
	"net"
	"time"

	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/mqtt"
)

// Key identifies a client, as it does a session.
type Key struct {
	ID         string `json:"id"`
	MountPoint string `json:"mount_point,omitempty"`
}

// A Client is the last connect or disconnect of a client. It is also the record in the file.
type Client struct {
	Key
	Seq       uint64    `json:"seq"`
	Time      time.Time `json:"time"`
	Connected bool      `json:"connected,omitempty"`

	Tenant   string `json:"tenant,omitempty"`
	User     string `json:"user,omitempty"`
	Address  string `json:"address,omitempty"`
	Listener string `json:"listener,omitempty"`

	Cause  string          `json:"cause,omitempty"`
	By     string          `json:"by,omitempty"`
	Reason string          `json:"reason,omitempty"`
	Code   mqtt.ReasonCode `json:"code,omitempty"`
	// KeepAlive is that of timeline.Event.
	KeepAlive uint16 `json:"keep_alive,omitempty"`

	// Returning says that the client has connected more than once.
	Returning bool `json:"returning,omitempty"`
	// OneTime says that the client is not expected back, so it does not count as offline.
	OneTime bool `json:"one_time,omitempty"`
	// Assigned says that the broker has made up the id. Such a client is never saved.
	Assigned bool `json:"-"`
	// Elsewhere says that another node was found to have the session, or a later record. This
	// record then matters only while that node is down. The flag is not saved.
	Elsewhere bool `json:"-"`
	// Forgotten marks a record that removes the client from the file.
	Forgotten bool `json:"forgotten,omitempty"`
	// Displaced marks a record that is no client. It says that the limit has cost its tenant a
	// client which was last seen at Time.
	Displaced bool `json:"displaced,omitempty"`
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
