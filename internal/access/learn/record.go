package learn

import (
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

// A Record is a copy of what was recorded. Nodes save it, and send it to each other.
type Record struct {
	Clients []Client `json:"clients"`
	// Missed counts the requests that were not kept, or were removed again, because of a limit.
	Missed int64 `json:"missed,omitempty"`
	Gaps   []Gap `json:"gaps,omitempty"`
	// Away has the stored sessions whose clients this node has not seen. It is not saved.
	Away []Sighting `json:"away,omitempty"`
}

// An Identity is who rules are suggested for: a user, or the client id of an anonymous client.
type Identity struct {
	Tenant   string `json:"tenant,omitempty"`
	TenantID string `json:"tenant_id,omitempty"` // It differs for an earlier tenant of that name.
	// Anonymous says that Name is a client id, and not a user name.
	Anonymous bool   `json:"anonymous,omitempty"`
	Name      string `json:"name"`
	// Prefix says that Name is only the fixed beginning of client ids that a library generates.
	Prefix bool `json:"prefix,omitempty"`

	// isAddress says that Name is the address of a client with random ids. Only suggestions set it.
	isAddress bool
}

// A Client is one client id of an Identity at one listener, with its requests.
type Client struct {
	Identity
	Listener string `json:"listener"`
	ID       string `json:"id"`
	// Pooled says that the Client stands for all ids that begin with IDPrefix. ID is one of them.
	Pooled   bool   `json:"pooled,omitempty"`
	IDPrefix string `json:"id_prefix,omitempty"`
	Connection
	// NoPassword says that the last connection had an unchecked user name, and no password.
	NoPassword bool      `json:"no_password,omitempty"`
	Connects   int64     `json:"connects"`
	Requests   []Request `json:"requests,omitempty"`

	// inherited says that Requests are those of an anonymous client: see withSuccessors.
	inherited bool
}

// Connection has the facts about the last connection of a Client that rules most often test.
type Connection struct {
	Began      int64        `json:"began"`             // in Unix milliseconds
	Address    netip.Addr   `json:"address,omitzero"`  // invalid for a Unix socket
	Port       int          `json:"port,omitempty"`    // of the listener
	Version    mqtt.Version `json:"mqtt,omitempty"`    // of MQTT
	TLS        string       `json:"tls,omitempty"`     // the version
	CommonName string       `json:"cn,omitempty"`      // of the certificate
	Groups     []string     `json:"groups,omitempty"`  // from the authentication
	Roles      []string     `json:"roles,omitempty"`   // from the authentication
	Bridge     bool         `json:"bridge,omitempty"`  // see broker.Client
	Granted    bool         `json:"granted,omitempty"` // see broker.Client
	LoggedIn   bool         `json:"logged_in,omitempty"`
	// MountPoint is that of the listener. Equal ids below different ones are different clients.
	MountPoint string `json:"mount_point,omitempty"`
	// Internal says that the client is a flow or a bridge of this broker, which does not log in.
	Internal bool `json:"internal,omitempty"`
}

// A Request is one distinct thing that a Client has done.
type Request struct {
	Operation
	// Topic is a topic name or a filter, with the mount point but without the prefix of a tenant.
	// In a folded request, a level is "+" for many values, or ownID.
	Topic string `json:"topic"`
	// Fixed is how many levels at the beginning are never widened: the first one, and those of a
	// mount point.
	Fixed int `json:"fixed"`
	// Widened says that Topic has a "+" only because the record was full.
	Widened bool  `json:"widened,omitempty"`
	Count   int64 `json:"count"`
	Last    int64 `json:"last"` // in Unix seconds
}

// An Operation is what a request does with its topic.
type Operation struct {
	Action broker.Action `json:"action"` // publish, will or subscribe
	QoS    byte          `json:"qos,omitempty"`
	Retain bool          `json:"retain,omitempty"`
	// Spelled is as in broker.Access, for the paths of an HTTP listener.
	Spelled uint8  `json:"spelled,omitempty"`
	Share   string `json:"share,omitempty"`
}

// ownID is a level that was equal to the client id. No topic contains this character.
const ownID = "\x00"

// Merge joins the records of several nodes. A client that has used several nodes stays several
// Clients, which changes neither suggestions nor the numbers of distinct things.
func Merge(records ...Record) (all Record) {
	for _, r := range records {
		all.Clients = append(all.Clients, r.Clients...)
		all.Missed += r.Missed
		all.Gaps = append(all.Gaps, r.Gaps...)
	}
	return all
}

// WithinTenant returns the record without the clients of others, also of earlier tenants of
// the same name.
func (r Record) WithinTenant(t *broker.Tenant) Record {
	own := Record{Missed: r.Missed, Gaps: r.Gaps}
	for _, c := range r.Clients {
		if c.Tenant == t.Name && c.TenantID == t.ID {
			own.Clients = append(own.Clients, c)
		}
	}
	return own
}

// clientName tells the clients of a merged record apart.
type clientName struct {
	Identity
	mountPoint, id string
}

func (c *Client) name() clientName {
	if c.Pooled {
		return clientName{c.Identity, c.MountPoint, c.IDPrefix + "*"}
	}
	return clientName{c.Identity, c.MountPoint, c.ID}
}

// requestName tells the requests of a merged record apart.
type requestName struct {
	client clientName
	action broker.Action
	topic  string
}

// Count returns how many distinct clients and requests the record has. An anonymous client that has
// logged in since counts once.
func (r Record) Count() (clients, requests int) {
	r = r.withSuccessors()
	clientNames, requestNames := map[clientName]bool{}, map[requestName]bool{}
	for i := range r.Clients {
		c := &r.Clients[i]
		clientNames[c.name()] = true
		for _, q := range c.Requests {
			requestNames[requestName{c.name(), q.Action, q.Topic}] = true
		}
	}
	return len(clientNames), len(requestNames)
}

// lastActive returns the time of the client's last request or connection, in Unix seconds.
func (c *Client) lastActive() int64 {
	last := c.Began / 1000
	for _, q := range c.Requests {
		last = max(last, q.Last)
	}
	return last
}

// maxAttributes is how many groups, and how many roles, are kept of a connection.
const maxAttributes = 16

// flowIDs begins the client ids of flows.
const flowIDs = "$flow/"

func (r *recorder) connectionOf(c *broker.Client, nowMilli int64) Connection {
	first := func(values []string) []string {
		return slices.Clone(values[:min(len(values), maxAttributes)])
	}
	facts := Connection{
		Began: nowMilli, Address: c.IP(), Version: c.Version, Bridge: c.Bridge,
		Granted: c.Granted, LoggedIn: c.LoggedIn, MountPoint: r.mountPoint(c.Listener),
		Groups:   first(c.Attributes[broker.AttributeGroup]),
		Roles:    first(c.Attributes[broker.AttributeRole]),
		Internal: isLink(c) || c.RemoteAddr == nil && strings.HasPrefix(c.ID, flowIDs),
	}
	if local, ok := c.LocalAddr.(*net.TCPAddr); ok {
		facts.Port = local.Port
	}
	if t := c.Transport; t != nil {
		facts.TLS, facts.CommonName = t.TLS, t.CommonName
	}
	return facts
}

// isLink reports whether a client is a bridge of this broker. It receives without subscribing.
func isLink(c *broker.Client) bool { return c.Bridge && c.Listener == broker.LinkListener }

// brokerClient returns the client as rules see it.
func (c *Client) brokerClient() *broker.Client {
	made := &broker.Client{
		ID: c.ID, Listener: c.Listener, Version: c.Version, Bridge: c.Bridge, Granted: c.Granted,
		LoggedIn: c.LoggedIn, LocalAddr: &net.TCPAddr{Port: c.Port},
		Transport: &broker.Transport{TLS: c.TLS, CommonName: c.CommonName},
		Attributes: map[string][]string{
			broker.AttributeGroup: c.Groups, broker.AttributeRole: c.Roles,
		},
	}
	if c.Pooled && !fitsPlaceholder(c.ID) { // Its requests with ownID are those of other ids.
		made.ID = c.IDPrefix + "0"
	}
	if !c.Anonymous {
		made.Username, made.HasUsername = c.Name, true
	}
	if c.Address.IsValid() {
		made.RemoteAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.Address, 0))
	}
	if c.Tenant != "" {
		made.Tenant = &broker.Tenant{Name: c.Tenant, ID: c.TenantID}
	}
	return made
}
