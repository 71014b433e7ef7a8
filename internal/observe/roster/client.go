package roster

import (
	"net"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/mqtt"
)

// Key identifies a client, as it does a session.
type Key struct {
	ID         string `json:"id"`
	MountPoint string `json:"mount_point,omitempty"`
}

// A Client is the last connect or disconnect of a client. It is also the record in the file. Once a
// Roster has it, it never changes.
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

// generatedID matches the ids that known tools and libraries make up for each run. An id that only
// looks random is not among them, because the serial numbers of devices look like that, too.
var generatedID = lazyregexp.New(`^(?:` + strings.Join([]string{
	`mosq[-/].{18}`, `mosq(?:pub|sub)[|/]\d+-.*`, // Mosquitto's commands, and ours with MQTT 3.1
	`(?:mqttjs_|mqttx_|mqtt-explorer-)[0-9a-f]{8}`,
	`nodered_?[0-9a-f]{16}`,
	`paho\d{10,}`, `paho/[0-9A-F]{18}`,
	`bench-[0-9a-f]{8}-\w+`, `unio-migrate-\w{8}`,
}, "|") + `)$`)

// lostEnd is the reason for a disconnect that the timeline has given up before it was read.
var lostEnd = reason.Reason{
	Cause: "unknown", Text: "the reason was lost, because too many events came at once",
}

func clientOf(e *timeline.Event, mountPoint string) *Client {
	return &Client{
		Key: Key{e.Client, mountPoint}, Seq: e.Seq, Time: e.Time.UTC(),
		Connected: e.Event == reason.Connected,
		Tenant:    e.Tenant, User: e.User, Address: e.Address, Listener: e.Listener,
		Cause: e.Cause, By: e.By, Reason: e.Reason, Code: e.Code, KeepAlive: e.KeepAlive,
	}
}

// Event is the reverse of clientOf.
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

// follow decides what kind of client c is, given its previous record, which may be nil.
func (c *Client) follow(previous *Client, hasAssignedID bool) {
	if previous != nil {
		hadLeft := !previous.Connected && previous.Cause != lostEnd.Cause
		c.Returning = previous.Returning || c.Connected || hadLeft
	}
	if !c.Returning {
		c.Assigned = hasAssignedID
		c.OneTime = hasAssignedID || generatedID.MatchString(c.ID)
	}
}

// ended returns the record of a connection that has ended at a time, unless that is before its
// start.
func (c *Client) ended(why *reason.Reason, at time.Time) *Client {
	end := *c
	end.Connected = false
	end.Cause, end.By, end.Reason, end.Code = why.Cause, why.By, why.Text, why.Code
	if at.After(c.Time) {
		end.Time = at.UTC()
	}
	return &end
}

// hasUUID reports whether an id ends like those that the broker assigns.
func hasUUID(id string) bool {
	const length, dashes = 36, 4
	return len(id) >= length && strings.Count(id[len(id)-length:], "-") == dashes
}

// Host returns the client's IP address. It is empty for a Unix socket.
func (c *Client) Host() string {
	host, _, _ := net.SplitHostPort(c.Address)
	return host
}
