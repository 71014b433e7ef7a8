package roster

import (
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/mqtt"
)

// run is one run of a broker. Clients have a session while they are connected, or if their id
// begins with "stored".
type run struct {
	*Roster
	broker.Events
	t         *testing.T
	connected map[string]bool
}

func (r *run) Connected(c *broker.Client) {
	r.connected[c.ID] = true
	r.Events.Connected(c)
}

func (r *run) Disconnected(c *broker.Client, cause error) {
	delete(r.connected, c.ID)
	r.Events.Disconnected(c, cause)
}

func newConfig(t *testing.T) *config.Config {
	t.Helper()
	cfg := config.Default()
	cfg.Listeners = []config.Listener{{Port: 1883}}
	return cfg
}

func start(t *testing.T, cfg *config.Config) *run {
	t.Helper()
	connected, events := map[string]bool{}, timeline.New()
	r := New(Options{Timeline: events, HasSession: func(k Key) bool {
		return connected[k.ID] || strings.HasPrefix(k.ID, "stored")
	}})
	r.Configure(cfg)
	r.Resume(0, &reason.Crash, time.Time{})
	return &run{r, events.Observe(reason.New(cfg), nil), t, connected}
}

func client(id string) *broker.Client {
	return &broker.Client{ID: id, RemoteAddr: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 7), Port: 5}}
}

func (r *run) visit(c *broker.Client, cause error) {
	r.Connected(c)
	r.Disconnected(c, cause)
}

// offline returns the clients that are not one-time, each with the cause of its disconnect.
func (r *run) offline() (all []string) {
	for _, c := range r.Clients() {
		if !c.OneTime {
			all = append(all, c.ID+" "+c.Cause)
		}
	}
	slices.Sort(all)
	return all
}

func (r *run) expect(want ...string) {
	r.t.Helper()
	if got := r.offline(); !slices.Equal(got, want) {
		r.t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestOnlyAssignedAndGeneratedIDsAreOneTime(t *testing.T) {
	t.Parallel()
	r := start(t, newConfig(t))
	r.visit(client("shellyht-6FDA5D"), nil)
	r.visit(client("ESP_9F3A1C"), io.EOF)
	for i := range 3000 {
		r.visit(client(fmt.Sprintf("auto-%08X-0000-4000-8000-000000000000", i)), io.EOF)
	}
	for _, id := range []string{
		"mosq-Zk3vQ81LmXw0aPq7Rt", "mosqpub|4711-pi", "mqttjs_3fa8b2c1", "mqttx_3fa8b2c1",
		"paho1798939376000000", "nodered_3fa8b2c13fa8b2c1", "bench-3fa8b2c1-p0",
	} {
		r.visit(client(id), nil)
	}
	r.expect("ESP_9F3A1C closed", "shellyht-6FDA5D disconnect")
	if n := len(r.Clients()); n != 2+maxClients/oneTimeDivisor || r.IsFull("") {
		t.Errorf("%d clients are kept, and IsFull is %v", n, r.IsFull(""))
	}
	r.visit(client("mqttjs_3fa8b2c1"), nil)
	r.expect("ESP_9F3A1C closed", "mqttjs_3fa8b2c1 disconnect", "shellyht-6FDA5D disconnect")
}

func TestShortVisitsFromOneAddressHideNoDevice(t *testing.T) {
	t.Parallel()
	r := start(t, smallConfig(t))
	r.visit(client("garage"), nil)
	r.visit(client("garage"), nil)
	for i := range 45 {
		r.visit(client(fmt.Sprint("sensor-", i)), io.EOF)
	}
	if got := r.offline(); len(got) != 46 {
		t.Errorf("only these are offline: %q", got)
	}
	for i := range 2 * r.Limit() {
		r.visit(client(fmt.Sprint("check-", i)), io.EOF)
	}
	if !slices.Contains(r.offline(), "garage disconnect") {
		t.Error("health checks have displaced a device that had returned")
	}
}

func TestAFloodDisplacesOnlyItselfAndIsReported(t *testing.T) {
	t.Parallel()
	r := start(t, newConfig(t))
	r.visit(client("door"), mqtt.KeepAliveTimeout)
	for i := range maxClients + 1 {
		r.visit(client(fmt.Sprint("stored", i)), mqtt.KeepAliveTimeout)
	}
	if !slices.Contains(r.offline(), "door keep_alive") || r.IsFull("") {
		t.Error("clients with a session have taken the room of others")
	}
	r.visit(&broker.Client{ID: "pump", Tenant: &broker.Tenant{Name: "quiet"}}, io.ErrClosedPipe)
	script := &net.TCPAddr{IP: net.IPv4(192, 0, 2, 8)}
	greedy := &broker.Tenant{Name: "greedy"}
	for i := range maxClients {
		id := fmt.Sprint("many", i)
		r.visit(&broker.Client{ID: id, RemoteAddr: script}, mqtt.KeepAliveTimeout)
		r.visit(&broker.Client{ID: id, Tenant: greedy}, mqtt.KeepAliveTimeout)
	}
	kept := len(r.Clients())
	devices := r.Find([]Key{{ID: "door"}, {"pump", broker.TenantPrefix("quiet")}})
	if kept != 2*maxClients || len(devices) != 2 {
		t.Errorf("%d clients are kept, and these devices: %v", kept, devices)
	}
	if !r.IsFull("") || !r.IsFull("greedy") || r.IsFull("quiet") {
		t.Errorf("the limit is reported for %v", r.displaced)
	}
}

func TestAClientIsForgottenAfterTheAgeOfTheHistory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := newConfig(t)
		r := start(t, cfg)
		r.visit(client("door"), mqtt.KeepAliveTimeout)
		r.Connected(client("lamp"))
		r.expect("door keep_alive", "lamp ")
		<-time.After(cfg.EventHistory.MaxAge + time.Hour)
		r.expect("lamp ")
	})
}
