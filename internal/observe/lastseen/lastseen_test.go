package lastseen

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/mqtt"
)

func TestTheFileKeepsItsFormat(t *testing.T) {
	t.Parallel()
	golden.Document(t, "last-seen", version, func(text []byte) ([]byte, error) {
		var c content
		if err := version.Unmarshal(text, &c); err != nil {
			return nil, err
		}
		return version.Marshal(c)
	})
}

func TestStrangersDoNotDisplaceADeviceThatHasLeft(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), fileName)
	open := func() (*Log, broker.Events) {
		l := New(slog.New(slog.DiscardHandler), timeline.New())
		l.path = path
		if err := l.Start(); err != nil {
			t.Fatal(err)
		}
		return l, l.timeline.Observe(reason.New(config.Default()), nil)
	}
	l, events := open()
	door := &broker.Client{ID: "Garage-Door"}
	events.Disconnected(door, mqtt.KeepAliveTimeout)
	for i := range 6000 {
		events.Refused(&broker.Client{ID: fmt.Sprint("stranger", i)}, mqtt.NotAuthorized)
	}
	_ = l.Close(t.Context())
	l, events = open()
	defer l.saving.Stop()
	if n := len(l.Find("stranger", 6000)); n != limits[reason.Refused] {
		t.Errorf("%d refusals are kept", n)
	}
	if found := l.Find("door", 5); len(found) != 1 || found[0].Cause != "keep_alive" {
		t.Errorf("found %+v", found)
	}
	if events.Connected(door); len(l.Find("door", 5)) > 0 {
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
	l := New(slog.New(slog.DiscardHandler), timeline.New())
	events := l.timeline.Observe(reason.New(config.Default()), nil)
	events.Disconnected(&broker.Client{ID: "door", Tenant: &broker.Tenant{Name: "quiet"}}, nil)
	greedy := &broker.Tenant{Name: "greedy"}
	for i := range 20_000 {
		events.Disconnected(&broker.Client{ID: fmt.Sprint("many", i), Tenant: greedy}, nil)
	}
	if door, many := l.Find("door", 5), l.Find("many", 5000); len(door) != 1 ||
		len(many) != maxOfTenant {
		t.Errorf("found %+v, and %d others", door, len(many))
	}
}
