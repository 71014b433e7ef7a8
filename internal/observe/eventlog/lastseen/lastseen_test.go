package lastseen

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/internal/transport/tlsconn"
	"github.com/uniomq/unio/mqtt"
)

func TestStrangersDoNotDisplaceADeviceThatHasLeft(t *testing.T) {
	t.Parallel()
	l := New(timeline.New())
	events := l.timeline.Observe(reason.New(config.Default()), nil)
	door := &broker.Client{ID: "Garage-Door"}
	events.Disconnected(door, mqtt.KeepAliveTimeout)
	for i := range 6000 {
		events.Refused(&broker.Client{ID: fmt.Sprint("stranger", i)}, mqtt.NotAuthorized)
	}
	if n := len(l.Find("stranger", 6000, nil)); n != limits[reason.Refused] {
		t.Errorf("%d refusals are kept", n)
	}
	if found := l.Find("door", 5, nil); len(found) != 1 || found[0].Cause != "keep_alive" {
		t.Errorf("found %+v", found)
	}
	events.Connected(door)
	if len(l.Find("door", 5, nil)) > 0 {
		t.Error("it is found although it is back")
	}
}

func TestAnAnonymousDeviceIsNoProbe(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]bool{"192.0.2.1:5": false, "127.0.0.1:5": true} {
		e := timeline.Event{Address: address, Cause: reason.Word(broker.RefuseCredentials)}
		if IsProbe(&e) != want {
			t.Errorf("%s: want %v", address, want)
		}
	}
}

func TestATenantDoesNotDisplaceTheDeviceOfAnother(t *testing.T) {
	t.Parallel()
	l := New(timeline.New())
	events := l.timeline.Observe(reason.New(config.Default()), nil)
	events.Disconnected(&broker.Client{ID: "door", Tenant: &broker.Tenant{Name: "quiet"}}, nil)
	greedy := &broker.Tenant{Name: "greedy"}
	for i := range 20_000 {
		events.Disconnected(&broker.Client{ID: fmt.Sprint("many", i), Tenant: greedy}, nil)
	}
	if door, many := l.Find("door", 5, nil), l.Find("many", 5000, nil); len(door) != 1 ||
		len(many) != maxOfTenant {
		t.Errorf("found %+v, and %d others", door, len(many))
	}
}

func TestAScriptWithRandomIDsDoesNotDisplaceADevice(t *testing.T) {
	t.Parallel()
	l := New(timeline.New())
	events := l.timeline.Observe(reason.New(config.Default()), nil)
	door, script := &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1)}, &net.TCPAddr{IP: net.IPv4(10, 0, 0, 2)}
	events.Disconnected(&broker.Client{ID: "door", RemoteAddr: door}, nil)
	for i := range 20_000 {
		events.Disconnected(&broker.Client{ID: fmt.Sprint("many", i), RemoteAddr: script}, nil)
	}
	if found := l.Find("door", 5, nil); len(found) != 1 {
		t.Errorf("found %+v", found)
	}
}

func TestOnlyATLSConnectionWithoutAnyDataIsAProbe(t *testing.T) {
	t.Parallel()
	for sent, want := range map[string]bool{"": true, "\x16\x03": false} {
		client, server := net.Pipe()
		go func() {
			if sent != "" {
				_, _ = io.WriteString(client, sent)
			}
			_ = client.Close()
		}()
		err := tlsconn.Server(server, new(tls.Config)).HandshakeContext(t.Context())
		e := timeline.Event{Cause: reason.Word(broker.RefuseHandshake), Reason: err.Error()}
		if IsProbe(&e) != want {
			t.Errorf("after %q: %v", sent, err)
		}
	}
}
