package advise

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/mqtt"
)

const ownTopics = "$aws/things/lamp"

// device is a client that passes all tests, except for its faults.
type device struct {
	faults   []string
	roots    *x509.CertPool
	conn     net.Conn
	version  mqtt.Version
	unacked  map[uint16]mqtt.Packet
	failures int // connections without CONNACK since the last with one
	attempts int
}

func (d *device) has(fault string) bool { return slices.Contains(d.faults, fault) }

// run connects again and again, until ctx ends.
func (d *device) run(ctx context.Context, dial func() (net.Conn, error)) {
	d.unacked, d.version = map[uint16]mqtt.Packet{}, mqtt.V311
	if d.has("5.0") {
		d.version = mqtt.V5
	}
	for !d.has("absent") {
		raw, err := dial()
		if err != nil {
			return
		}
		d.conn = raw
		if !d.has("no TLS") {
			d.conn = tls.Client(raw, d.config())
		}
		d.failures++
		d.attempts++
		d.talk()
		raw.Close()
		wait := time.Second << min(d.failures, 6)
		switch {
		case d.has("constant waits"):
			wait = time.Second
		case !d.has("no jitter"):
			wait += wait * time.Duration(d.attempts%4) / 10
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
	}
}

func (d *device) config() *tls.Config {
	return &tls.Config{
		InsecureSkipVerify: true, // VerifyConnection does it, with the device's faults
		VerifyConnection: func(s tls.ConnectionState) error {
			leaf := s.PeerCertificates[0]
			o := x509.VerifyOptions{Roots: d.roots, DNSName: "localhost"}
			switch {
			case d.has("trusts nobody"):
				o.Roots = x509.NewCertPool()
			case d.has("ignores the CA"):
				o.Roots = x509.NewCertPool()
				o.Roots.AddCert(leaf)
			case d.has("ignores the name"):
				o.DNSName = ""
			case d.has("ignores the date"):
				return leaf.VerifyHostname(o.DNSName)
			}
			_, err := leaf.Verify(o)
			return err
		},
	}
}

func (d *device) send(p mqtt.Packet) { _, _ = d.conn.Write(p.Append(nil, d.version)) }

func (d *device) request(name, payload string) {
	d.send(&mqtt.Publish{Topic: []byte(ownTopics + name), Payload: []byte(payload)})
}

// talk uses a connection. It acts after each 10 seconds of silence.
func (d *device) talk() {
	hello := mqtt.Connect{ClientID: "lamp", KeepAlive: 10, CleanStart: d.has("clean session")}
	if d.has("markup") {
		hello.ClientID = `</testcase>&"`
	}
	if d.has("no keep alive") {
		hello.KeepAlive = 0
	}
	if d.has("small packets") {
		hello.Properties.SetMaximumPacketSize(1000)
	}
	if d.has("garbage") {
		_, _ = d.conn.Write([]byte("\n\x1b[2J"))
	}
	if d.has("short CONNECT") {
		_, _ = d.conn.Write([]byte{0x10, 1, 0})
	}
	d.send(&hello)
	var input []byte
	waiting := true // for CONNACK or PINGRESP
	for buffer := make([]byte, 4096); ; {
		frame, rest, _ := mqtt.Split(input, 0)
		if frame != nil {
			p, _ := mqtt.Decode(d.version, frame)
			input, waiting = rest, false
			d.handle(p)
			continue
		}
		_ = d.conn.SetReadDeadline(time.Now().Add(10 * time.Second))
		n, err := d.conn.Read(buffer)
		input = append(input, buffer[:n]...)
		timeout, _ := err.(net.Error)
		switch {
		case d.has("small buffer") && len(input) > 8000:
			return
		case err == nil:
		case timeout == nil || !timeout.Timeout() || waiting && !d.has("waits for ever"):
			return
		default:
			if !d.has("never repeats") && !d.has("repeats late") {
				d.repeat()
			}
			d.send(&mqtt.Pingreq{})
			waiting = true
		}
	}
}

func (d *device) repeat() {
	for _, p := range d.unacked {
		switch p := p.(type) {
		case *mqtt.Publish:
			p.Dup = !d.has("no DUP")
			if d.has("new ids") {
				p.PacketID += 10
			}
			if d.has("other content") {
				p.Payload = nil
			}
		case *mqtt.Subscribe:
			if d.has("new ids") {
				p.PacketID += 10
			}
		}
		d.send(p)
	}
}

func (d *device) handle(p mqtt.Packet) {
	switch p := p.(type) {
	case *mqtt.Connack:
		d.failures = 0
		if p.SessionPresent && !d.has("resubscribes") {
			if !d.has("never repeats") {
				d.repeat()
			}
		} else if !d.has("idle") {
			d.begin()
		}
	case *mqtt.Suback:
		delete(d.unacked, p.PacketID)
	case *mqtt.Ack:
		delete(d.unacked, p.PacketID)
	case *mqtt.Publish:
		if d.has("wrong PUBACK") {
			p.PacketID++
		}
		if p.QoS > 0 && !d.has("no PUBACK") {
			d.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: p.PacketID})
		}
		d.obey(strings.TrimPrefix(string(p.Topic), ownTopics), p.Payload)
	}
}

func (d *device) begin() {
	s := &mqtt.Subscribe{PacketID: 1}
	filters := []string{ownTopics + "/shadow/#", ownTopics + "/jobs/notify-next", "commands/+"}
	if d.has("polls") {
		filters = []string{ownTopics + "/shadow/get/accepted"}
	}
	for _, filter := range filters {
		s.Subscriptions = append(s.Subscriptions, mqtt.Subscription{Filter: filter, Options: 1})
	}
	p := &mqtt.Publish{PacketID: 2, QoS: 1, Topic: []byte("state"), Payload: []byte("on")}
	d.unacked[1], d.unacked[2] = s, p
	d.send(s)
	d.send(p)
	if d.has("subscribes twice") {
		d.unacked[3] = &mqtt.Subscribe{PacketID: 3, Subscriptions: s.Subscriptions}
		d.send(d.unacked[3])
	}
	if d.has("polls") {
		d.request("/shadow/get", "")
		d.request("/jobs/start-next", "{}")
	}
}

// obey follows the shadow, and does jobs.
func (d *device) obey(name string, payload []byte) {
	switch name {
	case "/shadow/update/delta", "/shadow/get/accepted":
		if d.has("bad shadow") {
			d.request("/shadow/update", `{"reported":{"power":"on"}}`)
		} else if bytes.Contains(payload, []byte(`{"power":"on"}`)) {
			d.request("/shadow/update", `{"state":{"reported":{"power":"on","more":1}}}`)
		}
	case "/jobs/notify-next", "/jobs/start-next/accepted":
		job, _ := object(string(payload))["execution"].(fields)
		id, _ := job["jobId"].(string)
		update := `{"status":"SUCCEEDED"}`
		switch {
		case d.has("fails jobs"):
			update = `{"status":"FAILED","statusDetails":{"why":"a\nb"}}`
		case d.has("wrong version"):
			update = `{"status":"SUCCEEDED","expectedVersion":7}`
		}
		d.request("/jobs/"+id+"/update", update)
	}
}
