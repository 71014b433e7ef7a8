package flow

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"strings"
	"uuid"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// Lifecycle events are the events about clients in the form of AWS IoT. Without the option things
// they have fewer fields, and Unio's reasons: existing flows depend on these.

// awsTopics is how the topics of the events of AWS IoT begin.
const awsTopics = "$aws/events/"

// principal is the attribute of a client with the id of its certificate or access key.
const principal = "principal"

func (e *events) things() bool { return e.s.current.Load().things }

func (e *events) connectedAWS(c *broker.Client) {
	fields := Keys{"ipAddress": c.IP()}
	if e.things() {
		fields["versionNumber"] = c.Serial()
	}
	e.tellAWS("presence", "connected", c, fields)
}

func (e *events) refusedAWS(c *broker.Client, cause error, why string) {
	if e.things() {
		if c.ID == "" { // such as a port scan
			return
		}
		if broker.RefuseCauseOf(cause) == broker.RefuseCredentials {
			why = "AUTHORIZATION_FAILED"
		}
	}
	e.tellAWS("presence", "connect_failed", c,
		Keys{"ipAddress": c.IP(), "connectFailureReason": why})
}

func (e *events) disconnectedAWS(c *broker.Client, cause error, why string) {
	fields := Keys{"clientInitiatedDisconnect": cause == nil, "disconnectReason": why}
	if e.things() {
		fields["versionNumber"], fields["disconnectReason"] = c.Serial(), reason.WordOfAWS(cause)
	}
	e.tellAWS("presence", "disconnected", c, fields)
}

// tellAWS adds a lifecycle event, if such events are wanted.
func (e *events) tellAWS(group, name string, c *broker.Client, fields Keys) {
	if !e.wanted().asks(ofAWS, c.TenantName()) || strings.ContainsAny(c.ID, "+#") {
		return
	}
	fields["clientId"], fields["principalIdentifier"], fields["eventType"] = c.ID, c.Username, name
	if e.things() {
		fields["sessionIdentifier"] = sessionIdentifier(c)
		if ids := c.Attributes[principal]; len(ids) > 0 {
			fields["principalIdentifier"] = ids[0]
		}
	}
	tenant := c.TenantName()
	topic := broker.TenantPrefix(tenant) + awsTopics + group + "/" + name + "/" + c.ID
	e.put(eventOwner(tenant, c), topic, fields)
}

// sessionIdentifier returns a UUID that is the same in all events of a connection.
func sessionIdentifier(c *broker.Client) string {
	seed := fmt.Appendf(nil, "%d/%s/%s", c.Serial(), c.TenantName(), c.ID)
	if c.Serial() == 0 { // it was refused
		seed = []byte(rand.Text())
	}
	b := sha256.Sum256(seed)
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80 // version and variant
	return uuid.UUID(b[:16]).String()
}

// lifecycleGuard keeps clients from making up events where the broker publishes them. A bridge may
// bring those of AWS IoT.
type lifecycleGuard struct{ events *events }

// Concerns implements broker.Selective.
func (lifecycleGuard) Concerns(name []byte) bool {
	return bytes.HasPrefix(inTenant(name), []byte(awsTopics))
}

// Intercept implements broker.Interceptor.
func (g lifecycleGuard) Intercept(from broker.Source, p *mqtt.Publish) error {
	tenant, _ := broker.SplitTenant(p.Topic)
	if from.Client != nil && from.Origin != store.OriginBridge &&
		g.events.wanted().asks(ofAWS, string(tenant)) {
		return mqtt.NotAuthorized
	}
	return nil
}
