package main

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/mqtt"
)

var (
	errStopped = errors.New("stopped")       // the connection cannot be used after a fault
	errDone    = errors.New("nothing to do") // the client has done all its work
)

// patience is how long a client waits for an answer of a running broker.
const patience = 20 * time.Second

// link is one connection of a client.
type link struct {
	w       *world
	nc      net.Conn
	version mqtt.Version
	p       []byte // received and not handled yet
	out     []byte // packets to write
	present bool   // Session Present

	// how long the client waits for the next packet, when the broker is several machines; 0: the
	// connection has a deadline
	silence time.Duration
}

// impatience is how long a client of a cluster waits for a packet until it tries another machine.
const impatience = 5 * time.Second

// sessionLife is how many seconds a session of MQTT 5.0 lives without a connection. It is much more
// than the clocks of machines differ by.
const sessionLife = 6 * 3600

// dial connects a client and waits for CONNACK. If clean is false, the session outlives the run.
func dial(w *world, id string, v mqtt.Version, clean bool) (*link, error) {
	nc, err := w.dial(strings.HasPrefix(id, "sub"))
	if err != nil {
		return nil, err
	}
	return connect(w, nc, id, v, clean)
}

// dialAt is dial for one machine of a cluster, with MQTT 5.0.
func dialAt(w *world, address, id string, clean bool) (*link, error) {
	nc, err := w.dialTo(address)
	if err != nil {
		return nil, err
	}
	return connect(w, nc, id, mqtt.V5, clean)
}

func connect(w *world, nc net.Conn, id string, v mqtt.Version, clean bool) (*link, error) {
	return connectWith(w, nc, &mqtt.Connect{Version: v, ClientID: id, CleanStart: clean})
}

func connectWith(w *world, nc net.Conn, c *mqtt.Connect) (*link, error) {
	l := &link{w: w, nc: nc, version: c.Version}
	if w.cluster {
		l.silence = 2 * impatience
	}
	if c.Version == mqtt.V5 && !c.CleanStart {
		c.Properties.SetSessionExpiry(sessionLife)
	}
	l.send(c)
	if err := l.flush(); err != nil {
		return nil, errors.Join(err, nc.Close())
	}
	p, err := l.read()
	if err != nil {
		return nil, errors.Join(err, nc.Close())
	}
	ack, ok := p.(*mqtt.Connack)
	if !ok || ack.Reason != mqtt.Success {
		return nil, errors.Join(fmt.Errorf("%s: got %+v for CONNECT", c.ClientID, p), nc.Close())
	}
	l.present = ack.SessionPresent
	switch {
	case !w.cluster:
	case w.isDraining(): // everything must come now
		l.silence = patience
	default:
		l.silence = impatience
	}
	return l, nil
}

// send appends a packet to the output buffer. read and flush write the buffer.
func (l *link) send(p mqtt.Packet) { l.out = p.Append(l.out, l.version) }

func (l *link) flush() error {
	if l.silence > 0 { // the deadline of the last read may have passed
		if err := l.nc.SetWriteDeadline(time.Now().Add(l.silence)); err != nil {
			return err
		}
	}
	_, err := l.nc.Write(l.out)
	l.out = l.out[:0]
	return err
}

// read returns the next packet, and the caller may keep it. Before it waits for data, it flushes
// the output buffer.
func (l *link) read() (mqtt.Packet, error) {
	for {
		frame, rest, err := mqtt.Split(l.p, mqtt.MaxPacketSize)
		if err != nil {
			return nil, err
		}
		if frame != nil {
			p, err := mqtt.Decode(l.version, append([]byte(nil), frame...))
			l.p = rest
			if d, ok := p.(*mqtt.Disconnect); ok && l.silence > 0 && l.w.elsewhere(d.Reason) {
				return nil, d.Reason
			}
			return p, err
		}
		if len(l.out) > 0 {
			if err := l.flush(); err != nil {
				return nil, err
			}
		}
		if l.silence > 0 {
			if err := l.nc.SetDeadline(time.Now().Add(l.silence)); err != nil {
				return nil, err
			}
		}
		buf := make([]byte, 16<<10)
		n, err := l.nc.Read(buf)
		l.p = append(slices.Clip(l.p), buf[:n]...)
		if n == 0 && err != nil {
			return nil, err
		}
	}
}

// elsewhere reports whether a machine of a cluster says that the client should try another one.
func (w *world) elsewhere(why mqtt.ReasonCode) bool {
	switch why {
	case mqtt.UseAnotherServer, mqtt.ServerMoved, mqtt.ServerShuttingDown, mqtt.ServerUnavailable:
		return true
	default:
		return why == mqtt.UnspecifiedError && w.diskFails.Load()
	}
}

func (l *link) close() { _ = l.nc.Close() }

// answersPing reports whether a client that expects no other packet is still connected. If not, it
// closes the connection.
func (l *link) answersPing() bool {
	l.send(&mqtt.Pingreq{})
	p, err := l.read()
	if err != nil || p.Type() != mqtt.PINGRESP {
		l.close()
		return false
	}
	return true
}

// readRetained returns the retained messages that a machine has for some filters, by topic.
func readRetained(w *world, address string, filters ...string) (map[string]string, error) {
	l, err := dialAt(w, address, "reader", true)
	if err != nil {
		return nil, err
	}
	defer l.close()
	l.send(subscription(0, filters))
	l.send(&mqtt.Unsubscribe{PacketID: 2, Filters: filters})
	got := make(map[string]string)
	for {
		p, err := l.read()
		if err != nil {
			return nil, err
		}
		switch p := p.(type) {
		case *mqtt.Publish:
			got[string(p.Topic)] = string(p.Payload)
		case *mqtt.Unsuback:
			return got, nil
		}
	}
}

func subscription(qos mqtt.SubscribeOptions, filters []string) *mqtt.Subscribe {
	p := &mqtt.Subscribe{PacketID: 1}
	for _, filter := range filters {
		p.Subscriptions = append(p.Subscriptions, mqtt.Subscription{Filter: filter, Options: qos})
	}
	return p
}
