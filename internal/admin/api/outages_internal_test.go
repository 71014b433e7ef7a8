package api

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/observe/eventlog/roster"
)

func TestAnOutageSaysWhatItsClientsShare(t *testing.T) {
	t.Parallel()
	outage := &roster.Outage{Cause: roster.CauseLost, Clients: []roster.Client{
		{Address: "10.1.2.3:1", Listener: "1883", User: "a", Cause: "failed"},
		{Address: "10.1.2.4:1", Listener: "1883", User: "a", Cause: "keep_alive"},
		{Address: "10.1.2.5:1", Listener: "1883", User: "b", Cause: "keep_alive"},
	}}
	outage.Clients = append(outage.Clients, outage.Clients[2],
		roster.Client{Address: "192.0.2.1:1", Listener: "1883", Cause: "closed"})
	const want = "its keep alive. What they share: the network 10.1.2.0/24 (4 of them), the " +
		"listener 1883"
	if f := findingOfOutage(outage); !strings.HasSuffix(f.Text, want) || !f.Important {
		t.Errorf("got %+v", f)
	}
	outage.Tenant = "acme"
	if f := findingOfOutage(outage); strings.Contains(f.Text, "1883") {
		t.Errorf("a tenant learns the listener: %s", f.Text)
	}
}
