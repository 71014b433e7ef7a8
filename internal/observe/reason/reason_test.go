package reason

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/mqtt"
)

// TestEachCauseHasAText fails if the engine has a new cause that this package does not explain.
func TestEachCauseHasAText(t *testing.T) {
	t.Parallel()
	for i, text := range refusals {
		if text == "" {
			t.Errorf("nothing explains the refusal %q", broker.RefuseCause(i))
		}
	}
	for i, text := range ends {
		if text == "" {
			t.Errorf("nothing explains the end %q", broker.EndCause(i))
		}
	}
	for i, d := range drops {
		if d.text == "" {
			t.Errorf("nothing explains the drop %q", broker.DropCause(i))
		}
		for _, name := range d.options {
			if !known(name) {
				t.Errorf("unio.conf has no option %s", name)
			}
		}
	}
}

func known(option string) bool {
	for _, o := range config.Options() {
		if o.Name == option {
			return true
		}
	}
	return false
}

func TestReasonsOfErrors(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	cfg.MaxQueuedMessages = 1000
	cfg.MemoryLimit = 1000
	f := New(cfg)
	limited := func(option, limit string, err error) error {
		return &broker.OptionError{Option: option, Limit: limit, Err: err}
	}
	for _, test := range []struct {
		got  *Reason
		want string // event, cause, by, text, option and limit
	}{
		{f.OfEnd(nil), "disconnected|disconnect|client|the client sent DISCONNECT||"},
		{
			f.OfEnd(io.EOF), "disconnected|closed|network|" +
				"the client closed the connection without DISCONNECT||",
		},
		{f.OfEnd(errors.New("reset by peer")), "disconnected|failed|network|reset by peer||"},
		{
			f.OfEnd(mqtt.AdministrativeAction), "disconnected|administrative_action|broker|" +
				"an operator disconnected the client||",
		},
		{
			f.OfEnd(fmt.Errorf("by the operator ann: %w", mqtt.AdministrativeAction)),
			"disconnected|administrative_action|broker|by the operator ann||",
		},
		{
			f.OfEnd(&mqtt.Error{Reason: mqtt.MalformedPacket, Detail: "packet ends early"}),
			"disconnected|protocol_error|broker|packet ends early||",
		},
		{
			f.OfEnd(limited("max_packet_size", "200",
				fmt.Errorf("a packet of 300 bytes: %w", mqtt.PacketTooLarge))),
			"disconnected|protocol_error|broker|a packet of 300 bytes (max_packet_size 200)|" +
				"max_packet_size|200",
		},
		{f.OfRefusal(mqtt.NotAuthorized), "refused|credentials||it may not connect||"},
		{
			f.OfRefusal(limited("memory_limit", "", mqtt.QuotaExceeded)),
			"refused|busy||memory_limit|memory_limit|1000",
		},
		{
			f.OfDrop(broker.DropQueueFull),
			"dropped|queue_full||the queue of the client is full|max_queued_messages|1000",
		},
		{f.OfDrop(broker.DropExpired), "dropped|expired||the message expired in the queue||"},
		{f.OfLimit(errors.New("no room")), "limited|subscribe||no room||"},
	} {
		r := test.got
		got := strings.Join(
			[]string{string(r.Event), r.Cause, r.By, r.Text, r.Option, r.Limit}, "|")
		if got != test.want {
			t.Errorf("got  %s\nwant %s", got, test.want)
		}
	}
}

func TestTheMoveOfASessionIsNotPutDownToAnOperatorAlone(t *testing.T) {
	t.Parallel()
	why := New(config.Default()).OfEnd(fmt.Errorf("another node: %w", mqtt.UseAnotherServer))
	if text := why.TenantText(); !strings.Contains(text, "cluster") {
		t.Errorf("a tenant is told %q", text)
	}
}

func TestTheDropOfATenantNamesItsLimit(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	cfg.MaxQueuedMessages = 1000
	find := New(cfg)
	tenant, why := find.Dropped("c", broker.DropQueueFull, "$tenant/acme/t")
	if tenant.Name != "acme" || !strings.Contains(why.Text, "stored") {
		t.Errorf("%+v, %+v", tenant, why)
	}
	if tenant, why := find.Dropped("c", broker.DropQueueFull, "t"); tenant != nil ||
		why.Option == "" {
		t.Errorf("without a tenant: %+v, %+v", tenant, why)
	}
}
