// Package illegal is a catalogue of packets that a client must not send, and of many that look
// illegal, but are allowed. For each case it has the reaction that the specification requires from
// a server. In 5.0 that is a reason code in CONNACK or DISCONNECT before the connection closes.
// Before 5.0 the server only closes the connection. After an allowed packet the connection
// continues. Tests run the catalogue against the engine in memory, and against the command over a
// socket ([Play]).
//
// The reactions come from the specification. Where it leaves a choice, the catalogue has Unio's
// choice:
//   - The answer to a CONNECT of 5.0 that is refused is a CONNACK, if the part of the packet that
//     says 5.0 can be read. The standard allows this answer, but does not require it.
//   - A packet is malformed (0x81) if it cannot be read in the format of its type, if a reserved
//     bit is set, or if it has a property that its type does not have. It is a protocol error
//     (0x82) if it can be read, but its content is not allowed (1.2 and 4.13 of the standard).
//     Values that the standard forbids without naming a code are protocol errors, too.
//   - Topic names with wildcards are malformed. 0x90 is for names that are well-formed, but not
//     accepted.
//   - MQTT 3.1 says of most flags only that they are not used. Unio ignores them, as Mosquitto
//     does.
//   - 3.1 and 3.1.1 do not forbid encoding a remaining length in more bytes than necessary; they
//     only have an algorithm that never does so. Unio accepts it, as Mosquitto does. 5.0 forbids
//     it.
//   - At QoS 1, the acknowledgement of a message without subscribers has the reason 0x10. PUBREC,
//     PUBREL and PUBCOMP always have the reason 0, even for an unknown packet id, because some
//     clients treat 0x10 and 0x92 as errors.
//   - Some cases test limits. These are [ReceiveMaximum] and Unio's defaults: Topic Alias Maximum
//     10, Maximum Packet Size 2,000,000 bytes, 201 topic levels.
package illegal

import (
	"strings"

	"github.com/uniomq/unio/mqtt"
)

// A Case is something that a client sends, with the reaction that it must get.
type Case struct {
	Name    string // unique within its version
	Version mqtt.Version
	// Connected says that the client first sends a valid CONNECT, with Clean Start 1 and a will.
	// Otherwise Send is the first data on the connection.
	Connected bool
	Send      []byte
	// Cut says that the client closes its side of the connection after Send.
	Cut bool
	// Want is the list of packets that the server must send, followed by "close" or "on", for
	// example "DISCONNECT 0x81, close". "on" means that the server answers PINGREQ, and that the
	// client can still subscribe and receive its own messages.
	Want string
	// Farewell says that Send contains a DISCONNECT that discards the will. In all other cases the
	// server publishes the will, however the connection ended [MQTT-3.1.2-8].
	Farewell bool
	// Spec are the ids of the statements that the case checks, such as "MQTT-3.1.2-3", in the
	// standard of its version.
	Spec []string
}

// The parts of Want.
const (
	closes    = "close"
	goesOn    = "on"
	malformed = "DISCONNECT 0x81, close"
	protocol  = "DISCONNECT 0x82, close"
)

// Cases returns all cases of one protocol version.
func Cases(v mqtt.Version) []Case {
	c := &catalogue{version: v}
	c.flags()
	c.truncated()
	c.trailing()
	c.lengths()
	c.order()
	c.packetIDs()
	c.connects()
	c.texts()
	c.topics()
	c.filters()
	c.publishes()
	c.cuts()
	c.legal()
	if v == mqtt.V5 {
		c.reasons()
		c.misplaced()
		c.repeated()
		c.values()
		c.propertyLengths()
		c.legalProperties()
		c.legalReasons()
		c.receiveMaximum()
	}
	return c.cases
}

// catalogue collects the cases of a version.
type catalogue struct {
	version mqtt.Version
	cases   []Case
	clients int // number of client ids given out so far
}

// add appends a case for a connected client. The returned pointer is valid until the next case is
// added.
func (c *catalogue) add(name string, send []byte, want string, spec ...string) *Case {
	c.cases = append(c.cases, Case{
		Name: name, Version: c.version, Connected: true, Send: send, Want: c.reaction(want),
		Spec: c.statements(spec),
	})
	return &c.cases[len(c.cases)-1]
}

// first appends a case for a new connection, on which nothing was sent before.
func (c *catalogue) first(name string, send []byte, want string, spec ...string) *Case {
	if c.version < mqtt.V5 &&
		(strings.HasPrefix(want, "CONNACK 0x8") || strings.HasPrefix(want, "CONNACK 0x9")) {
		want = closes
	}
	c.cases = append(c.cases, Case{
		Name: name, Version: c.version, Send: send, Want: want, Spec: c.statements(spec),
	})
	return &c.cases[len(c.cases)-1]
}

// reaction converts a reaction to that of the catalogue's version. Before 5.0 a server can only
// close the connection.
func (c *catalogue) reaction(want string) string {
	if c.version < mqtt.V5 && strings.HasPrefix(want, "DISCONNECT") {
		return closes
	}
	return want
}

// statements returns the ids of the statements for the catalogue's version. The argument has them
// in the form of scripts: "5: 3.1.2-3".
func (c *catalogue) statements(all []string) []string {
	mine := "3: "
	if c.version == mqtt.V5 {
		mine = "5: "
	}
	var out []string
	for _, s := range all {
		if id, ok := strings.CutPrefix(s, mine); ok {
			out = append(out, "MQTT-"+id)
		}
	}
	return out
}

// v5 reports whether the version is 5.0.
func (c *catalogue) v5() bool { return c.version == mqtt.V5 }
