package broker

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/uniomq/unio/broker/internal/ownership"
	"github.com/uniomq/unio/mqtt"
)

// A client with MQTT 5.0 can be told where another broker of the cluster serves it: by the Server
// Reference in CONNACK or DISCONNECT. Otherwise this broker passes on what the client sends.

// Door is a listener as other brokers of the cluster know it.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
type Door struct {
	Listener  string // ListenerOptions.Name
	Order     int    // ListenerOptions.Order
	Reference string // ListenerOptions.Reference
}

// SameDoor returns the door of another broker to which the clients of d would come there: the one
// with the same name, or else with the same Order. It is nil if there is none.
func (d Door) SameDoor(all []Door) (same *Door) {
	for i := range all {
		switch o := &all[i]; {
		case o.Listener == d.Listener:
			return o
		case o.Order == d.Order && d.Order > 0:
			same = o
		}
	}
	return same
}

// Doors returns the listeners of the broker. There are none while it is drained.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func (b *Broker) Doors() []Door {
	if b.draining.Load() {
		return nil
	}
	listeners := b.connections.allListeners()
	all := make([]Door, 0, len(listeners))
	for _, ln := range listeners {
		all = append(all, ln.namespace.Load().door())
	}
	slices.SortFunc(all, func(x, y Door) int {
		return cmp.Or(x.Order-y.Order, cmp.Compare(x.Listener, y.Listener))
	})
	return all
}

func (l *ListenerOptions) door() Door { return Door{l.Name, l.Order, l.Reference} }

// redirection is an error that tells a client where to connect.
type redirection struct {
	error
	to string
}

func (r *redirection) Unwrap() error { return r.error }

// setReference sets the Server Reference of CONNACK or DISCONNECT to that of err, if err has one
// and the packet is then not too large for the client.
func setReference(p *mqtt.Properties, err error, maxPacket uint32) {
	r, ok := errors.AsType[*redirection](err)
	if ok && len(r.to)+len(p.ReasonString)+reasonOverhead <= int(maxPacket) {
		p.SetServerReference(r.to)
	}
}

// redirect returns an error that sends the client to the broker with its session. It returns nil if
// this broker must pass on the client: before MQTT 5.0, if that broker has no address for clients,
// and if the client has come back. So one that does not follow is served at its next attempt.
func (m *member) redirect(c *conn, node uint64) error {
	if c.version != mqtt.V5 {
		return nil
	}
	to := m.Reference(node, c.ns.door())
	if to == "" || !m.redirects.Add(c.sessionKey(), time.Now()) {
		return nil
	}
	return &redirection{ownership.ErrMoved, to}
}

// drained returns errDrained, or errLeaves with the address of another broker if there is one.
func (e *environment) drained(from Door) error {
	if to := e.mode.reference(from); to != "" {
		return &redirection{errLeaves, to}
	}
	return errDrained
}
