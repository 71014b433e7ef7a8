//go:build unix

package stored_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

// talker is a client that compares packets with texts.
type talker struct {
	*servertest.Client
	t *testing.T
}

// talk connects a client, and checks Session Present in the CONNACK.
func talk(t *testing.T, port int, c mqtt.Connect, present bool) *talker {
	t.Helper()
	k := &talker{clitest.Dial(t, port, c.Version), t}
	if ack := k.Connect(c); ack.Reason != mqtt.Success || ack.SessionPresent != present {
		t.Fatalf("%s: %+v, want session present %t", c.ClientID, ack, present)
	}
	return k
}

// expect compares the next packets with texts, as said returns them.
func (k *talker) expect(want ...string) {
	k.t.Helper()
	for _, w := range want {
		if got := said(k.Receive()); got != w {
			k.t.Fatalf("got  %s\nwant %s", got, w)
		}
	}
}

// nothing checks that the broker sends no other packets: the next one must be the answer to a
// PINGREQ.
func (k *talker) nothing() {
	k.t.Helper()
	k.Send(&mqtt.Pingreq{})
	k.expect("PINGRESP")
}

func (k *talker) ack(kind mqtt.Type, id uint16) { k.Send(&mqtt.Ack{Kind: kind, PacketID: id}) }

// drop ends the connection without a DISCONNECT.
func (k *talker) drop() {
	k.t.Helper()
	if err := k.Close(); err != nil {
		k.t.Fatal(err)
	}
}

// said returns the important parts of a packet as text.
func said(p mqtt.Packet) string {
	switch p := p.(type) {
	case *mqtt.Publish:
		s := fmt.Sprintf("PUBLISH %d q%d %s %q", p.PacketID, p.QoS, p.Topic, p.Payload)
		if p.Dup {
			s += " dup"
		}
		if p.Retain {
			s += " retain"
		}
		q := &p.Properties
		if q.Has(mqtt.PropMessageExpiry) {
			s += fmt.Sprintf(" expiry %d00", q.MessageExpiry/100)
		}
		if q.Has(mqtt.PropContentType) {
			s += fmt.Sprintf(" type %s", q.ContentType)
		}
		for _, u := range q.User {
			s += fmt.Sprintf(" %s=%s", u.Name, u.Value)
		}
		for _, id := range q.SubscriptionIDs {
			s += fmt.Sprintf(" sub %d", id)
		}
		return s
	case *mqtt.Ack:
		return fmt.Sprintf("%v %d %#x", p.Kind, p.PacketID, byte(p.Reason))
	case *mqtt.Suback:
		return fmt.Sprintf("SUBACK %x", p.Reasons)
	}
	return p.Type().String()
}

// subscribe subscribes and waits for the answer.
func (k *talker) subscribe(filter string, options mqtt.SubscribeOptions, id uint32) {
	k.t.Helper()
	s := &mqtt.Subscribe{
		PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: filter, Options: options}},
	}
	if id != 0 {
		s.Properties.AddSubscriptionID(id)
	}
	k.Send(s)
	k.expect(fmt.Sprintf("SUBACK %02x", options.QoS()))
}

func connect3(id string, clean bool) mqtt.Connect {
	return mqtt.Connect{Version: mqtt.V311, ClientID: id, CleanStart: clean}
}

func connect5(id string, expiry uint32) mqtt.Connect {
	c := mqtt.Connect{Version: mqtt.V5, ClientID: id}
	c.Properties.SetSessionExpiry(expiry)
	return c
}

// publish publishes a message, which the broker must accept.
func (k *talker) publish(p *mqtt.Publish) {
	k.t.Helper()
	if reason := k.PublishPacket(*p); reason.Failed() {
		k.t.Fatalf("publish to %s: %v", p.Topic, reason)
	}
}

func TestDamagedMosquittoDBLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	source, to := filepath.Join(dir, "mosquitto.db"), filepath.Join(dir, "store")
	header := "\x00\xb5\x00mosquitto db\x00\x00\x00\x00\x00\x00\x00\x06" +
		"\x00\x00\x00\x01\x00\x00\x00\x10\x01\x00\x00\x00\x00\x00\x00\x00\x01\x08\x00\x00\x00\x00\x00\x00"
	for _, c := range []struct{ file, want string }{
		{header + "\x00\x00\x00\x06\x00\x00\x00\x19\x01\x02", source +
			": offset 57: the file ends within the chunk (client) at 47, 23 bytes too early"},
		{"listener 1883\n", source + ": offset 0: this is not a mosquitto.db"},
	} {
		servertest.Write(t, source, c.file)
		if _, got := told(t, 1, "migrate", "--db", source, "--store",
			to); !strings.Contains(got, c.want) {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
	if err := os.Remove(source); err != nil {
		t.Fatal(err)
	}
	if _, got := told(t, 1, "migrate", "--db", source, "--store", to); !strings.Contains(got,
		"there is no such file; Mosquitto writes it at shutdown") {
		t.Errorf("got %s", got)
	}
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) > 0 {
		t.Errorf("%v is left behind, %v", entries, err)
	}
	conf := clitest.File(t, "persistence true", "persistence_location "+dir)
	told(t, 3, "migrate", "--to", to, filepath.Join(dir, "none.conf"))
	if _, got := told(t, 3, "migrate", "a", "b"); !strings.Contains(got, `unknown argument "b"`) {
		t.Errorf("got %s", got)
	}
	if _, got := told(t, 3, "migrate", "--to", conf, conf); !strings.Contains(got,
		"expected a folder, and "+conf+" is a file") {
		t.Errorf("got %s", got)
	}
	told(t, 3, "migrate", "--store", to)
	told(t, 3, "migrate", "--store", to, "--db", source, "a.conf")
	told(t, 3, "migrate", "--from", filepath.Join(dir, "none.conf"))
}

func TestMigrateAcceptsAnEmptyFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	empty := filepath.Join(dir, "mosquitto.db")
	servertest.Write(t, empty, "")
	status, out, errs := clitest.Unio("migrate", "--db", empty, "--store",
		filepath.Join(dir, "store"))
	if status != exit.OK || errs != "" || !strings.Contains(out, "The file is empty.") ||
		!strings.Contains(out, "Everything is written.") {
		t.Errorf("status %d\n%s%s", status, out, errs)
	}
}
