package crash

import (
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/observe/eventlog"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// run starts a Watch, and returns it with the text of its problem.
func run(t *testing.T, cfg *config.Config) (w *Watch, text string) {
	t.Helper()
	w = New(Options{
		Log: slog.New(slog.DiscardHandler), Timeline: timeline.New(),
		EventLog: eventlog.New(eventlog.Options{}),
	})
	w.Routes(nil, fanout.New(nil, nil))
	p, err := w.Prepare(cfg)
	if err != nil {
		t.Fatal(err)
	}
	p.Use()
	if err := errors.Join(os.MkdirAll(w.folder, 0o700), w.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.counting.Stop)
	for _, found := range w.Problems(new(admin.Caller)) {
		text += found.Text
	}
	return w, text
}

func TestTheNextStartSaysHowARunHasEnded(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	cfg.Persistence, cfg.PersistenceLocation = true, t.TempDir()
	stop := func(w *Watch) {
		if err := w.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	kill := func(*Watch) {}
	fail := func(w *Watch) {
		w.Fail(errors.New("no disk"))
		stop(w)
	}
	panicWith := func(report string) func(*Watch) {
		return func(w *Watch) {
			testenv.WriteFile(t, filepath.Join(w.folder, reportPrefix+"1"), report)
		}
	}
	w, _ := run(t, cfg)
	for i, c := range []struct {
		end  func(*Watch)
		want string
	}{
		{stop, ""},
		{kill, "it left no reason"},
		{fail, "after a failure (no disk)"},
		{panicWith("panic: a payload\n"), "crash loop, with 3 crashes"},
		{stop, ""},
		{panicWith("fatal error: out of memory\n"), "Go reported fatal error: out of memory"},
	} {
		c.end(w)
		var got string
		w, got = run(t, cfg)
		if !strings.Contains(got, c.want) || c.want == "" && got != "" ||
			strings.Contains(got, "payload") {
			t.Errorf("start %d: got %q, want %q", i+2, got, c.want)
		}
	}
}

func TestClientsWithOneIDBelowTwoMountPointsAreMissedEach(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	cfg.Persistence, cfg.PersistenceLocation = true, t.TempDir()
	cfg.Listeners = []config.Listener{{Port: 1883}, {Port: 1884, MountPoint: "site/"}}
	w, _ := run(t, cfg)
	twins := []roster.Key{{ID: "same"}, {ID: "same", MountPoint: "site/"}}
	w.absent.expect(twins, 0)
	events := w.o.Timeline.Observe(reason.New(cfg), nil)
	for i, want := range []int{1, 0} {
		events.Connected(&broker.Client{
			ID: "same", Listener: cfg.Listeners[i].Name(), RemoteAddr: new(net.TCPAddr),
		})
		w.noteReturnedHere()
		if missing, all := w.absent.count(); missing != want || all != 2 {
			t.Errorf("%d of %d are missing, want %d of 2", missing, all, want)
		}
	}
}

func TestTheMarkKeepsItsFormat(t *testing.T) {
	t.Parallel()
	golden.Document(t, "running", markVersion, func(text []byte) ([]byte, error) {
		var m mark
		if err := markVersion.Unmarshal(text, &m); err != nil {
			return nil, err
		}
		return markVersion.Marshal(m)
	})
}

func TestTheNotificationOfACrashWaitsForItsClients(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	cfg.Persistence, cfg.PersistenceLocation = true, t.TempDir()
	run(t, cfg)
	w, _ := run(t, cfg)
	waits := func() bool { return w.Problems(new(admin.Caller))[0].IsSecondary() }
	if waits() {
		t.Error("it waits although nobody is missing")
	}
	w.absent.expect([]roster.Key{{ID: "lamp"}}, 0)
	if !waits() {
		t.Error("it does not wait")
	}
	w.counting.Stop()
	w.started = w.started.Add(-returnTime)
	if waits() {
		t.Error("it waits for ever")
	}
}
