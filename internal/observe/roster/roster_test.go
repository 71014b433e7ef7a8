package roster

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/observe/eventlog"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/mqtt"
)

// run is one run of a broker whose event log never writes, as if each crash came before that.
// Clients have a session while they are connected, or if their id begins with "stored".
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
	cfg.Persistence, cfg.PersistenceLocation = true, t.TempDir()+"/"
	if err := os.Mkdir(cfg.StorePath(), 0o700); err != nil {
		t.Fatal(err)
	}
	return cfg
}

// start starts a run. The event log has saved the events of earlier.
func start(t *testing.T, cfg *config.Config, earlier ...timeline.Event) *run {
	t.Helper()
	connected := map[string]bool{}
	events, log := timeline.New(), slog.New(slog.DiscardHandler)
	r := New(Options{
		Log: log, Timeline: events, MountPoint: eventlog.MountPoint,
		HasSession: func(k Key) bool {
			return connected[k.ID] || strings.HasPrefix(k.ID, "stored")
		},
	})
	eventLog := eventlog.New(eventlog.Options{Log: log, Timeline: events, SavedAfter: r.SavedAfter})
	for _, p := range []part.Part{r, eventLog} {
		prepared, _ := p.Prepare(cfg)
		prepared.Use()
		if err := p.Start(); err != nil {
			t.Fatal(err)
		}
	}
	events.Restore(earlier)
	r.Resume(time.Time{})
	r.updating.Stop() // The tests decide when it writes.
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
		r.visit(client(fmt.Sprint("sensor-", i)), nil)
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

func TestAClientThatTimedOutWasLastSeenAtItsLastPacket(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	r := start(t, cfg)
	for id, cause := range map[string]error{"silent": mqtt.KeepAliveTimeout, "polite": nil} {
		device := client(id)
		device.KeepAlive = 20 * 60
		r.visit(device, cause)
	}
	r.updateAndSave()
	r = start(t, cfg)
	for id, want := range map[string]time.Duration{"silent": 30 * time.Minute, "polite": 0} {
		left := r.Find([]Key{{ID: id}})[0].Event()
		if got := left.Time.Sub(left.LastSeen()); got != want {
			t.Errorf("%s was last seen %v before it left, want %v", id, got, want)
		}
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

func TestACrashASecondAfterAConnectIsItsReason(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	r := start(t, cfg)
	r.visit(client("door"), mqtt.KeepAliveTimeout)
	r.visit(client("lamp"), mqtt.KeepAliveTimeout)
	r.visit(client("retired"), mqtt.KeepAliveTimeout)
	r.updateAndSave()
	r.Connected(client("door"))
	r.Forget(func(c *Client) bool { return c.ID == "retired" })
	r.save(false)
	for range 2 {
		r = start(t, cfg)
		r.expect("door crash", "lamp keep_alive")
		if last := r.options.Timeline.Events(timeline.Filter{}, 1); last[0].Cause != "crash" {
			t.Errorf("the timeline ends with %+v", last)
		}
		r.save(false)
	}
}

func TestAPowerCutCostsOnlyWhatWasNotSynced(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	path := filepath.Join(cfg.StorePath(), fileName)
	saved := func(r *run) []byte {
		r.update()
		r.save(false)
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	r := start(t, cfg)
	r.Connected(client("door"))
	synced := len(saved(r))
	r.Disconnected(client("door"), mqtt.KeepAliveTimeout)
	whole := saved(r)
	cut := whole[:(synced+len(whole))/2]
	for name, data := range map[string][]byte{
		"half a record":            cut,
		"zeros after half of it":   slices.Concat(cut, make([]byte, len(whole)-len(cut))),
		"zeros in the place of it": slices.Concat(whole[:synced], make([]byte, len(whole)-synced)),
	} {
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		r = start(t, cfg)
		r.expect("door crash")
		if loading, _ := r.Faults(); loading == "" {
			t.Errorf("%s: the damage is not reported", name)
		}
		r.visit(client("lamp"), mqtt.KeepAliveTimeout)
		saved(r)
		r = start(t, cfg)
		r.expect("door crash", "lamp keep_alive")
		if loading, _ := r.Faults(); loading != "" {
			t.Errorf("%s: the file is not repaired: %s", name, loading)
		}
	}
}

func TestADisplacedClientIsNotBlamedOnACrash(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	r := start(t, cfg)
	r.Connected(client("mqttjs_ffffffff"))
	r.updateAndSave()
	r.Disconnected(client("mqttjs_ffffffff"), nil)
	for i := range maxClients / oneTimeDivisor {
		r.visit(client(fmt.Sprintf("mqttjs_%08x", i)), nil)
	}
	r.expect()
	r.save(false)
	start(t, cfg).expect()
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

func TestAFailedWriteIsReportedAndTriedAgain(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	r := start(t, cfg)
	if err := os.Remove(cfg.StorePath()); err != nil {
		t.Fatal(err)
	}
	r.Connected(client("door"))
	r.updateAndSave()
	if _, saving := r.Faults(); saving == "" {
		t.Error("the failure is not reported")
	}
	if err := os.Mkdir(cfg.StorePath(), 0o700); err != nil {
		t.Fatal(err)
	}
	_ = r.Close(t.Context())
	start(t, cfg).expect("door shutdown")
}

func TestTheFileKeepsItsFormat(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := newConfig(t)
		r := start(t, cfg)
		device := client("door")
		device.Tenant, device.Username = &broker.Tenant{Name: "acme"}, "ann"
		device.Listener = ":1883"
		r.visit(device, mqtt.KeepAliveTimeout)
		r.Connected(device)
		r.visit(client("lamp"), nil)
		r.visit(client("mqttjs_3fa8b2c1"), nil)
		r.visit(client("retired"), mqtt.KeepAliveTimeout)
		r.Forget(func(c *Client) bool { return c.ID == "retired" })
		r.save(false)
		path := filepath.Join(cfg.StorePath(), fileName)
		now, err := os.ReadFile(path)
		released := golden.Read(t, "clients-1.journal", now)
		if err != nil || !bytes.Equal(now, released) {
			t.Errorf("the file is now\n%s%v", now, err)
		}
		if err := os.WriteFile(path, released, 0o600); err != nil {
			t.Fatal(err)
		}
		start(t, cfg).expect("door crash", "lamp disconnect")
	})
}
