package brokerpart

import (
	"bytes"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

func TestTheTreeOfSubscriptionsIsPrintedAsMosquittoDoes(t *testing.T) {
	t.Parallel()
	cfg := servertest.OnSockets(t, "a")
	e := begin(t, cfg, slog.New(slog.DiscardHandler))
	l, err := net.Listen("unix", cfg.Listeners[0].Path)
	if err != nil {
		t.Fatal(err)
	}
	brokertest.Serve(t, e.o.Broker, l)
	for id, filters := range map[string][]string{
		"s1": {"a/b/c", "a/+/#", "$share/g/x/y", "$SYS/#"}, "s2": {"a/b/c", "a/b"},
		"s3\u202e": {"z\u2028"},
	} {
		conn, _ := servertest.Connect(t, l.Addr(),
			mqtt.Connect{Version: mqtt.V311, CleanStart: true, ClientID: id})
		for i, filter := range filters {
			conn.Send(&mqtt.Subscribe{
				PacketID:      uint16(i + 1),
				Subscriptions: []mqtt.Subscription{{Filter: filter, Options: 1}},
			})
			for {
				if _, ok := conn.Receive().(*mqtt.Suback); ok {
					break
				}
			}
		}
	}
	var got bytes.Buffer
	if err := PrintSubscriptions(&got, e.o.Broker); err != nil {
		t.Fatal(err)
	}
	want := strings.Join([]string{
		"    ", "      ", "        a", "          +", "            # (s1, 1)",
		"          b (s2, 1)", "            c (s1, 1) (s2, 1)", `        z\u2028 (s3\u202e, 1)`,
		"    $SYS", "      $SYS", "        # (s1, 1)", "    ", "      ", "        x",
		"          y (s1, 1)", "",
	}, "\n")
	if got.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", got.String(), want)
	}
	if err := e.Close(t.Context()); err != nil {
		t.Error(err)
	}
}
