package eventlog

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/mqtt"
)

// run is one run of a broker, from its start to its end.
type run struct {
	*Log
	broker.Events
	t *testing.T
	// sessions has the ids of the connected clients.
	sessions *sync.Map
}

func (r *run) Connected(c *broker.Client) {
	r.sessions.Store(c.ID, true)
	r.Events.Connected(c)
}

func (r *run) Disconnected(c *broker.Client, cause error) {
	r.sessions.Delete(c.ID)
	r.Events.Disconnected(c, cause)
}

// save does a full write.
func (r *run) save() { r.reportSave(r.writer.saveAll(r.Roster.Update(), false)) }

func newConfig(t *testing.T) *config.Config {
	t.Helper()
	cfg := config.Default()
	cfg.Persistence, cfg.PersistenceLocation = true, t.TempDir()+"/"
	if err := os.Mkdir(cfg.StorePath(), 0o700); err != nil {
		t.Fatal(err)
	}
	return cfg
}

// load starts a Log that does not save yet.
func load(t *testing.T, cfg *config.Config) *run {
	t.Helper()
	events, sessions := timeline.New(), new(sync.Map)
	l := New(Options{
		Log: slog.New(slog.DiscardHandler), Timeline: events, Heartbeat: "heartbeat",
		HasSession: func(key roster.Key) bool {
			_, ok := sessions.Load(key.ID)
			return ok
		},
	})
	p, _ := l.Prepare(cfg)
	p.Use()
	if err := l.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.updating.Stop)
	return &run{l, events.Observe(reason.New(cfg), nil), t, sessions}
}

func start(t *testing.T, cfg *config.Config) *run {
	t.Helper()
	r := load(t, cfg)
	if err := r.BeginSaving(); err != nil {
		t.Fatal(err)
	}
	return r
}

func (r *run) shutDown() { _ = r.Close(r.t.Context()) }

// crashAfterBatch ends the run as kill -9 does, just after a write.
func (r *run) crashAfterBatch() {
	r.updating.Stop()
	r.save()
}

// expect checks the timeline, the oldest event first.
func (r *run) expect(want ...string) {
	r.t.Helper()
	var got []string
	for _, e := range slices.Backward(r.options.Timeline.Events(timeline.Filter{}, 100)) {
		got = append(got, fmt.Sprintf("%s %s %s x%d", e.Client, e.Event, e.Cause, e.Count))
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("got  %q\nwant %q", got, want)
	}
}

func client(id string) *broker.Client {
	return &broker.Client{
		ID: id, Username: "ann", Listener: ":1883",
		RemoteAddr: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 7), Port: 50000},
	}
}

// assignedID returns an id as the broker makes them up. The roster does not save such clients.
func assignedID(n int) string { return fmt.Sprintf("auto-%08X-0000-4000-8000-000000000000", n) }

func journalOf(cfg *config.Config) []byte {
	data, _ := os.ReadFile(filepath.Join(cfg.StorePath(), fileName)) // it may not exist
	return data
}

func put(t *testing.T, cfg *config.Config, name string, data []byte) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(cfg.StorePath(), name), data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestEventsSurviveARestartWithTheirCounts(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	r := start(t, cfg)
	r.updating.Stop()
	r.Connected(client("door"))
	r.Subscribed(client("door"), "a", 0)
	r.Disconnected(client("door"), mqtt.KeepAliveTimeout)
	r.Refused(client("lamp"), mqtt.NotAuthorized)
	r.Dropped("door", broker.DropQueueFull, "a")
	r.save()
	r.Dropped("door", broker.DropQueueFull, "a")
	r.shutDown()
	for range 2 {
		r = start(t, cfg)
		r.expect("door connected  x1", "door disconnected keep_alive x1",
			"lamp refused credentials x1", "door dropped queue_full x2")
		if e := r.Departure("door", ""); e == nil || e.User != "ann" || e.Cause != "keep_alive" {
			t.Errorf("got %+v", e)
		}
		r.shutDown()
	}
}

func TestACrashIsWhyTheConnectedClientsLeft(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	r := start(t, cfg)
	r.Connected(client("door"))
	r.Connected(client("lamp"))
	r.Disconnected(client("lamp"), nil)
	r.crashAfterBatch()
	put(t, cfg, "heartbeat", nil)
	lastAlive := time.Now().Add(time.Hour).Truncate(time.Second)
	err := os.Chtimes(filepath.Join(cfg.StorePath(), "heartbeat"), lastAlive, lastAlive)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second crash finds nobody connected
		r = start(t, cfg)
		r.expect("door connected  x1", "lamp connected  x1", "lamp disconnected disconnect x1",
			"door disconnected crash x1")
		if e := r.Departure("door", ""); e == nil || !e.Time.Equal(lastAlive.Add(fileClockTick)) {
			t.Errorf("got %+v", e)
		}
		r.crashAfterBatch()
	}
}

func TestACrashIsNotBeforeTheLastWriteToTheStore(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	r := start(t, cfg)
	r.Connected(client("door"))
	r.crashAfterBatch()
	heartbeat := time.Now().Add(time.Hour).Truncate(time.Second)
	lastMessage := heartbeat.Add(47 * time.Second)
	for _, file := range []struct {
		name, content string
		written       time.Time
	}{
		{"heartbeat", "metrics", heartbeat},
		{"000002.log", "a message", lastMessage},
		{"LOCK", "", lastMessage.Add(10 * time.Second)},
		{"000003.log", "a repair", lastMessage.Add(10 * time.Minute)},
	} {
		put(t, cfg, file.name, []byte(file.content))
		path := filepath.Join(cfg.StorePath(), file.name)
		if err := os.Chtimes(path, file.written, file.written); err != nil {
			t.Fatal(err)
		}
	}
	r = start(t, cfg)
	want := lastMessage.Add(fileClockTick)
	if e := r.Departure("door", ""); e == nil || !e.LastSeen().Equal(want) {
		t.Errorf("got %+v, want the time %v", e, want)
	}
	if lastAlive, _ := r.LastRun(); !lastAlive.Equal(want) {
		t.Errorf("the crash was at %v, want %v", lastAlive, want)
	}
}

func TestAShutdownIsNoCrashEvenIfADisconnectIsMissing(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	r := start(t, cfg)
	r.Connected(client("door"))
	r.shutDown()
	start(t, cfg).expect("door connected  x1", "door disconnected shutdown x1")
}

func TestABrokerThatDoesNotGetTheStoreWritesNothing(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	r := start(t, cfg)
	r.Connected(client("door"))
	r.crashAfterBatch()
	before := journalOf(cfg)
	load(t, cfg).shutDown()
	if after := journalOf(cfg); !bytes.Equal(before, after) {
		t.Errorf("the journal has %s", after)
	}
}

func TestAQuietBrokerWritesNothingAndABusyOneOnceAMinute(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := newConfig(t)
		r := start(t, cfg)
		r.Refused(&broker.Client{}, net.ErrClosed) // a health check
		time.Sleep(10 * time.Minute)
		if data := journalOf(cfg); data != nil {
			t.Fatalf("the journal has %s", data)
		}
		writes, size := 0, 0
		for i := range 58 {
			r.visit(client(assignedID(i)), mqtt.KeepAliveTimeout)
			time.Sleep(5 * time.Second)
			synctest.Wait()
			if now := len(journalOf(cfg)); now != size {
				writes, size = writes+1, now
			}
		}
		if writes != 5 {
			t.Errorf("%d writes in 5 minutes", writes)
		}
		r.shutDown()
	})
}

func TestTheFirstDropIsSavedAtOnceAndFurtherOnesOnceAMinute(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := newConfig(t)
		r := start(t, cfg)
		r.Connected(client("slow"))
		time.Sleep(5*time.Second + updateEvery/2)
		var writes []int
		size := len(journalOf(cfg))
		for second := range 130 {
			r.Dropped("slow", broker.DropQueueFull, "t")
			time.Sleep(time.Second)
			if now := len(journalOf(cfg)); now != size {
				writes, size = append(writes, second), now
			}
		}
		if !slices.Equal(writes, []int{0, 60, 120}) {
			t.Errorf("written in the seconds %v", writes)
		}
		r.shutDown()
	})
}

func TestADropThatRepeatsDuringAWriteIsSaved(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	r := start(t, cfg)
	r.updating.Stop()
	r.Dropped("slow", broker.DropQueueFull, "t")
	seq := r.Roster.Update()
	r.Dropped("slow", broker.DropQueueFull, "t")
	r.reportSave(r.writer.saveAll(seq, false))
	load(t, cfg).expect("slow dropped queue_full x2")
	r.save()
	load(t, cfg).expect("slow dropped queue_full x2")
}

func TestAFloodLeavesThePastOfOthersInTheJournal(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	cfg.EventHistory.MaxBytes = 100_000
	r := start(t, cfg)
	r.updating.Stop()
	door := assignedID(10_000)
	r.Disconnected(client(door), nil)
	greedy := &broker.Tenant{Name: "greedy"}
	for round := range 3 {
		for i := range 2000 {
			id := assignedID(round*2000 + i)
			script, device := client(id), client(id)
			script.Username, device.Tenant = "script", greedy
			r.Disconnected(script, nil)
			r.Disconnected(device, nil)
			r.Refused(client(id), mqtt.NotAuthorized)
		}
		r.save()
	}
	r.shutDown()
	if size := len(journalOf(cfg)); size > 100_000 || start(t, cfg).Departure(door, "") == nil {
		t.Errorf("the journal has %d bytes, and may lack the door", size)
	}
}

func TestADamagedJournalIsReportedAndRepaired(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	r := start(t, cfg)
	r.Refused(client("door"), mqtt.NotAuthorized)
	r.Refused(client("lamp"), mqtt.NotAuthorized)
	r.crashAfterBatch()
	whole := journalOf(cfg)
	put(t, cfg, fileName, whole[:len(whole)-9])
	r = start(t, cfg)
	if loading, _ := r.Faults(); !strings.Contains(loading, "lines skipped: 1") {
		t.Errorf("got %q", loading)
	}
	r.Refused(client("gate"), mqtt.NotAuthorized)
	r.shutDown()
	r = start(t, cfg)
	r.expect("door refused credentials x1", "gate refused credentials x1")
	if loading, _ := r.Faults(); loading != "" {
		t.Errorf("got %q", loading)
	}
}

func TestAFailedWriteIsReportedAndTriedAgain(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	r := start(t, cfg)
	r.updating.Stop()
	if err := os.Remove(cfg.StorePath()); err != nil {
		t.Fatal(err)
	}
	r.Refused(client("door"), mqtt.NotAuthorized)
	r.save()
	if _, saving := r.Faults(); saving == "" {
		t.Error("the failure is not reported")
	}
	if err := os.Mkdir(cfg.StorePath(), 0o700); err != nil {
		t.Fatal(err)
	}
	r.shutDown()
	if _, saving := r.Faults(); saving != "" {
		t.Errorf("got %q", saving)
	}
	start(t, cfg).expect("door refused credentials x1")
}

func TestTheLastSeenFileMovesIntoTheJournal(t *testing.T) {
	t.Parallel()
	golden.Document(t, "last-seen", lastSeenVersion, func(text []byte) ([]byte, error) {
		var file lastSeenFile
		if err := lastSeenVersion.Unmarshal(text, &file); err != nil {
			return nil, err
		}
		return lastSeenVersion.Marshal(file)
	})
	released := golden.Read(t, "last-seen-1.json", nil)
	synctest.Test(t, func(t *testing.T) { // in the year 2000, the events have not expired
		cfg := newConfig(t)
		put(t, cfg, lastSeenName, released)
		for range 2 {
			r := start(t, cfg)
			r.expect("door refused credentials x2")
			r.shutDown()
		}
	})
}

var checksums = regexp.MustCompile(`(?m)^[0-9a-f]{8} `)

func TestTheJournalKeepsItsFormat(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg := newConfig(t)
		cfg.MaxQueuedMessages = 1000
		r := start(t, cfg)
		device := client("door")
		device.Tenant = &broker.Tenant{Name: "acme", Proven: true}
		r.Refused(device, mqtt.NotAuthorized)
		r.Connected(device)
		r.Disconnected(device, mqtt.KeepAliveTimeout)
		r.Dropped("lamp", broker.DropQueueFull, "a/b")
		r.Dropped("lamp", broker.DropQueueFull, "a/b")
		r.shutDown()
		released := golden.Read(t, "events-1.journal", journalOf(cfg))
		const entry = `,"roster":{"mount_point":"$tenant/acme/","patience":1}`
		now := bytes.Replace(journalOf(cfg), []byte(entry), nil, 1)
		if !bytes.Equal(checksums.ReplaceAll(now, nil), checksums.ReplaceAll(released, nil)) {
			t.Errorf("the journal is now\n%s", now)
		}
		put(t, cfg, fileName, released)
		start(t, cfg).expect("door refused credentials x1", "door connected  x1",
			"door disconnected keep_alive x1", "lamp dropped queue_full x2")
	})
}
