package eventlog

import (
	"bytes"
	"fmt"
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
	"github.com/uniomq/unio/internal/lib/journal"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// startPaused starts a run in which the test decides when the Log writes.
func startPaused(t *testing.T, cfg *config.Config) *run {
	t.Helper()
	r := start(t, cfg)
	r.updating.Stop()
	return r
}

// smallConfig has room for about a hundred clients.
func smallConfig(t *testing.T) *config.Config {
	t.Helper()
	cfg := newConfig(t)
	cfg.MemoryLimit = 2 << 20
	return cfg
}

// saveEntries does a write between two full ones.
func (r *run) saveEntries() {
	r.Roster.Update()
	r.reportSave(r.Roster.Save(r.writer.appendEntries))
}

func (r *run) visit(c *broker.Client, cause error) {
	r.Connected(c)
	r.Disconnected(c, cause)
}

// overfill has more clients leave than the limit allows, and saves each before it is displaced.
func (r *run) overfill() {
	for i := range r.Roster.Limit() + 10 {
		r.visit(client(fmt.Sprint("junk", i)), mqtt.KeepAliveTimeout)
		r.Roster.Clients()
		r.saveEntries()
	}
}

// offline returns the clients that are not one-time, each with the cause of its disconnect.
func (r *run) offline() (all []string) {
	for _, c := range r.Roster.Clients() {
		if !c.OneTime {
			all = append(all, c.ID+" "+c.Cause)
		}
	}
	slices.Sort(all)
	return all
}

func (r *run) expectListed(want ...string) {
	r.t.Helper()
	if got := r.offline(); !slices.Equal(got, want) {
		r.t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestAClientThatTimedOutWasLastSeenAtItsLastPacket(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	r := startPaused(t, cfg)
	for id, cause := range map[string]error{"silent": mqtt.KeepAliveTimeout, "polite": nil} {
		device := client(id)
		device.KeepAlive = 20 * 60
		r.visit(device, cause)
	}
	r.update()
	r = startPaused(t, cfg)
	for id, want := range map[string]time.Duration{"silent": 30 * time.Minute, "polite": 0} {
		left := r.Roster.Find([]roster.Key{{ID: id}})[0].Event()
		if got := left.Time.Sub(left.LastSeen()); got != want {
			t.Errorf("%s was last seen %v before it left, want %v", id, got, want)
		}
	}
}

func TestACrashASecondAfterAConnectIsItsReason(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	r := startPaused(t, cfg)
	r.visit(client("door"), mqtt.KeepAliveTimeout)
	r.visit(client("lamp"), mqtt.KeepAliveTimeout)
	r.visit(client("retired"), mqtt.KeepAliveTimeout)
	r.update()
	r.Connected(client("door"))
	r.Roster.Forget(func(c *roster.Client) bool { return c.ID == "retired" })
	r.saveEntries()
	for range 2 {
		r = startPaused(t, cfg)
		r.expectListed("door crash", "lamp keep_alive")
		if last := r.options.Timeline.Events(timeline.Filter{}, 1); last[0].Cause != "crash" {
			t.Errorf("the timeline ends with %+v", last)
		}
		r.saveEntries()
	}
}

func TestAPowerCutCostsOnlyWhatWasNotSynced(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	path := filepath.Join(cfg.StorePath(), fileName)
	saved := func(r *run) []byte {
		r.saveEntries()
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	r := startPaused(t, cfg)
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
		r = startPaused(t, cfg)
		r.expectListed("door crash")
		if loading, _ := r.Faults(); loading == "" {
			t.Errorf("%s: the damage is not reported", name)
		}
		r.visit(client("lamp"), mqtt.KeepAliveTimeout)
		saved(r)
		r = startPaused(t, cfg)
		r.expectListed("door crash", "lamp keep_alive")
		if loading, _ := r.Faults(); loading != "" {
			t.Errorf("%s: the file is not repaired: %s", name, loading)
		}
	}
}

func TestADisplacedClientIsNotBlamedOnACrash(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	r := startPaused(t, cfg)
	r.Connected(client("mqttjs_ffffffff"))
	r.update()
	r.Disconnected(client("mqttjs_ffffffff"), nil)
	for i := range r.Roster.Limit() / 10 {
		r.visit(client(fmt.Sprintf("mqttjs_%08x", i)), nil)
	}
	r.expectListed()
	r.saveEntries()
	startPaused(t, cfg).expectListed()
}

func TestAFailedWriteOfTheRosterIsReportedAndTriedAgain(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	r := startPaused(t, cfg)
	if err := os.Remove(cfg.StorePath()); err != nil {
		t.Fatal(err)
	}
	r.Connected(client("door"))
	r.update()
	if _, saving := r.Faults(); saving == "" {
		t.Error("the failure is not reported")
	}
	if err := os.Mkdir(cfg.StorePath(), 0o700); err != nil {
		t.Fatal(err)
	}
	_ = r.Close(t.Context())
	startPaused(t, cfg).expectListed("door shutdown")
}

func TestTheRosterKeepsItsFormat(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := newConfig(t)
		r := startPaused(t, cfg)
		device := client("door")
		device.Tenant, device.KeepAlive = &broker.Tenant{Name: "acme"}, 60
		r.visit(device, mqtt.KeepAliveTimeout)
		r.saveEntries()
		r.Connected(device)
		r.visit(client("lamp"), nil)
		r.visit(client("mqttjs_3fa8b2c1"), nil)
		r.visit(client("retired"), mqtt.KeepAliveTimeout)
		r.Roster.Forget(func(c *roster.Client) bool { return c.ID == "retired" })
		r.saveEntries()
		released := golden.Read(t, "events-1-with-roster.journal", journalOf(cfg))
		if now := journalOf(cfg); !bytes.Equal(now, released) {
			t.Errorf("the journal is now\n%s", now)
		}
		put(t, cfg, fileName, released)
		startPaused(t, cfg).expectListed("door crash", "lamp disconnect")
	})
}

func TestTheFileOfTheClientsMovesIntoTheJournal(t *testing.T) {
	t.Parallel()
	events := golden.Read(t, "events-1.journal", nil)
	clients := golden.Read(t, "clients-1.journal", nil)
	for _, files := range []map[string][]byte{
		{clientsName: clients},
		{clientsName: clients, fileName: events[:bytes.Index(events, []byte("\nb455"))+1]},
	} {
		synctest.Test(t, func(t *testing.T) { // In the year 2000, the records have not expired.
			cfg := newConfig(t)
			for name, data := range files {
				put(t, cfg, name, data)
			}
			for range 2 {
				r := startPaused(t, cfg)
				r.expectListed("door crash", "lamp disconnect")
				door := r.Roster.Find([]roster.Key{{ID: "door", MountPoint: "$tenant/acme/"}})
				if len(door) != 1 || !door[0].Returning || door[0].User != "ann" {
					t.Errorf("the door is %+v", door)
				}
				if n := len(r.Roster.Clients()); n != 3 {
					t.Errorf("there are %d clients with the one-time client", n)
				}
				connects := timeline.Filter{Events: []reason.Event{reason.Connected}, After: 2}
				if n := len(r.options.Timeline.Events(connects, 9)); n != 1 {
					t.Errorf("the timeline has %d connects from the file", n)
				}
				if _, err := os.Stat(r.pathOf(clientsName)); err == nil {
					t.Error("the file is still there")
				}
				r.shutDown()
			}
		})
	}
}

func TestAConnectOrDisconnectIsWrittenOnce(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	r := startPaused(t, cfg)
	r.Refused(client("gate"), mqtt.NotAuthorized)
	r.Connected(client("door"))
	r.saveEntries()
	r.Disconnected(client("door"), nil)
	r.visit(client("lamp"), mqtt.KeepAliveTimeout)
	r.saveEntries()
	r.visit(client("lamp"), nil)
	r.save()
	if lines := bytes.Count(journalOf(cfg), []byte("\n")); lines != 1+7 {
		t.Errorf("the journal is\n%s", journalOf(cfg))
	}
	startPaused(t, cfg).expect("gate refused credentials x1", "door connected  x1",
		"door disconnected disconnect x1", "lamp connected  x1", "lamp disconnected keep_alive x1",
		"lamp connected  x1", "lamp disconnected disconnect x1")
}

func TestEventsThatAreWrittenOutOfOrderExpire(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := newConfig(t)
		r := startPaused(t, cfg)
		r.visit(client("door"), nil)
		r.Connected(client("door"))
		r.saveEntries()
		r.Disconnected(client("door"), nil)
		r.saveEntries()
		r.save()
		<-time.After(cfg.EventHistory.MaxAge + time.Hour)
		r = startPaused(t, cfg)
		r.expect()
		r.expectListed()
	})
}

func TestAFullJournalKeepsTheRosterAsItIs(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	cfg.EventHistory.MaxBytes = 20_000
	r := startPaused(t, cfg)
	moved := client("retired")
	moved.RemoteAddr = &net.TCPAddr{IP: net.IPv4(192, 0, 2, 8)}
	r.visit(moved, nil)
	r.saveEntries()
	r.visit(client("retired"), nil)
	r.Roster.Forget(func(*roster.Client) bool { return true })
	r.saveEntries()
	for range 10 {
		for i := range 300 {
			r.visit(client(fmt.Sprint("device", i)), nil)
		}
		r.save()
	}
	want := r.offline()
	startPaused(t, cfg).expectListed(want...)
	if size := len(journalOf(cfg)); len(want) != 300 || size > 20_000+300*bytesPerClient {
		t.Errorf("the journal has %d bytes for %d clients", size, len(want))
	}
}

// openInFileOrder returns the connections that have no end for a reader that does not sort.
func openInFileOrder(t *testing.T, cfg *config.Config) []timeline.Event {
	t.Helper()
	_, records, err := journal.Open(journal.Options[record]{
		Path: filepath.Join(cfg.StorePath(), fileName), Name: "events", Version: version,
		Label: func(r *record) journal.Label { return journal.Label{Key: r.label().Key} },
	}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return missingDisconnects(records, &reason.Crash, time.Now())
}

func TestAReturnToTheLastReleaseBringsNoForgottenClientBack(t *testing.T) {
	t.Parallel()
	clients := golden.Read(t, "clients-1.journal", nil)
	synctest.Test(t, func(t *testing.T) { // The events have the time of those in the file.
		cfg := newConfig(t)
		r := startPaused(t, cfg)
		r.visit(client("lamp"), nil)
		r.Roster.Forget(func(*roster.Client) bool { return true })
		r.shutDown()
		put(t, cfg, clientsName, clients)
		startPaused(t, cfg).expectListed("door crash")
	})
}

func TestACrashAfterAnyWriteLeavesTheListAsItWas(t *testing.T) {
	t.Parallel()
	random := testenv.Random(t)
	cfg := newConfig(t)
	cfg.EventHistory.MaxBytes = 10_000
	r, connected := startPaused(t, cfg), map[string]*broker.Client{}
	for range 2000 {
		id := fmt.Sprint("device", random.IntN(30))
		switch step := random.IntN(100); {
		case step < 70 && connected[id] != nil:
			r.Disconnected(connected[id], mqtt.KeepAliveTimeout)
			delete(connected, id)
		case step < 70:
			connected[id] = client(id)
			connected[id].Username = fmt.Sprint("user", random.IntN(3))
			r.Connected(connected[id])
		case step < 80:
			r.Roster.Forget(func(c *roster.Client) bool { return c.ID == id && !c.Connected })
		case step < 90:
			r.saveEntries()
		case step < 97:
			r.save()
		default:
			r.saveEntries()
			for _, open := range openInFileOrder(t, cfg) {
				if connected[open.Client] == nil {
					t.Fatalf("release 0.5.0 would blame a crash for %s", open.Client)
				}
			}
			want := r.offline()
			for i := range want {
				if strings.HasSuffix(want[i], " ") {
					want[i] += "crash"
				}
			}
			r, connected = startPaused(t, cfg), map[string]*broker.Client{}
			r.expectListed(want...)
		}
	}
}

func TestTheListIsFullUntilTheDisplacedClientsWouldHaveLeftIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := smallConfig(t)
		r := startPaused(t, cfg)
		r.overfill()
		r.Roster.Forget(func(c *roster.Client) bool { return c.ID == "junk50" })
		if !r.Roster.IsFull("") {
			t.Error("forgetting one client has made the count exact")
		}
		r.saveEntries()
		r = startPaused(t, cfg)
		if !r.Roster.IsFull("") {
			t.Error("a restart has made the count exact")
		}
		<-time.After(cfg.EventHistory.MaxAge + time.Hour)
		if r.Roster.IsFull("") {
			t.Error("clients that have expired still count as missing")
		}
	})
}

func TestNoClientIsBackAfterAllWereForgotten(t *testing.T) {
	t.Parallel()
	cfg := smallConfig(t)
	r := startPaused(t, cfg)
	r.overfill()
	r.Roster.Forget(func(*roster.Client) bool { return true })
	r.saveEntries()
	r = startPaused(t, cfg)
	r.expectListed()
	if r.Roster.IsFull("") {
		t.Error("the empty list is full")
	}
}

func TestAJournalWithoutARosterBringsNoClientsOfTenantsBack(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	own := record{Seq: 1, Event: reason.Disconnected, Time: time.Now(), Cause: "keep_alive"}
	ofTenant := own
	own.Client, ofTenant.Seq, ofTenant.Client, ofTenant.Tenant = "door", 2, "pump", "deleted"
	err := startPaused(t, cfg).writer.journal.Append([]record{own, ofTenant}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		startPaused(t, cfg).expectListed("door keep_alive")
	}
}

func TestAFleetThatConnectsAtOnceIsSavedWithoutAPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const perSecond, seconds = 1000, 3
		cfg := newConfig(t)
		r := startPaused(t, cfg)
		for second := range seconds {
			for i := range perSecond {
				r.Connected(client(fmt.Sprint("device", second, "-", i)))
			}
			r.update()
			<-time.After(updateEvery)
		}
		if got := len(startPaused(t, cfg).offline()); got != perSecond*seconds {
			t.Errorf("%d of %d clients are listed after a crash", got, perSecond*seconds)
		}
	})
}

func TestALastingStormIsSavedWithPauses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := writer{interval: defaultInterval}
		w.pauseAfter(entryBurst)
		w.pauseAfter(1000)
		if pause := time.Until(w.pausedUntil); pause != 1000*pausePerEntry {
			t.Errorf("the pause is %v", pause)
		}
	})
}

func TestALongerIntervalSparesTheDisk(t *testing.T) {
	t.Parallel()
	for interval, want := range map[time.Duration]int{time.Minute: 720, 10 * time.Minute: 6} {
		synctest.Test(t, func(t *testing.T) {
			cfg := newConfig(t)
			cfg.EventHistory.Interval = interval
			r := startPaused(t, cfg)
			writes, size := 0, int64(0)
			for second := range 3600 {
				switch second % 10 {
				case 0:
					r.Connected(client("sensor"))
				case 1:
					r.Disconnected(client("sensor"), nil)
				}
				r.update()
				info, err := os.Stat(filepath.Join(cfg.StorePath(), fileName))
				if err == nil && info.Size() != size {
					writes, size = writes+1, info.Size()
				}
				<-time.After(time.Second)
			}
			t.Logf("%v: %d writes and %d bytes in an hour", interval, writes, size)
			if writes != want {
				t.Errorf("%v: %d writes, want %d", interval, writes, want)
			}
		})
	}
}

func TestACrashDoesNotUndoForget(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	r := startPaused(t, cfg)
	r.visit(client("gone"), nil)
	r.saveEntries()
	if err := r.Forget(func(*roster.Client) bool { return true }); err != nil {
		t.Fatal(err)
	}
	startPaused(t, cfg).expectListed()
}
