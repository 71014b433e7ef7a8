package flow

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// sendFunc is an action that sends by calling it.
type sendFunc func(ctx context.Context) error

func (sendFunc) Make(*lang.Message, lang.Output) (sink.Record, error) { return "", nil }
func (sendFunc) Most() int                                            { return 1 }
func (f sendFunc) Send(ctx context.Context, _ []sink.Record) error    { return f(ctx) }

// The variables that make the test binary one life of a broker.
const (
	lifeVariable   = "UNIO_TEST_FLOW_LIFE"
	folderVariable = "UNIO_TEST_FLOW_FOLDER"
)

// live runs a broker with the flows guilty and quiet, which are both at work when it ends. In the
// life crash, a goroutine that the action of guilty has started panics. In the life kill, the
// process ends without a report. The other lives end in an orderly way.
func live(t *testing.T, life, folder string) {
	const text = "[connector.c]\ntype = 'file'\npath = 'none'\n" +
		"[flow.guilty]\nsql = \"SELECT * FROM 'a'\"\naction = [{connector = 'c'}]\n" +
		"[flow.quiet]\nsql = \"SELECT * FROM 'a'\"\naction = [{connector = 'c'}]\n"
	cfg := &config.Config{
		FlowFile:    testenv.WriteFile(t, filepath.Join(folder, "flows.toml"), text),
		Persistence: true, PersistenceLocation: folder, PersistenceFile: "db",
	}
	st, err := disk.Open(cfg.StorePath(), disk.Options{})
	if err != nil {
		t.Fatal(err)
	}
	b := broker.Make()
	s := New(Options{
		Log: slog.New(slog.NewTextHandler(os.Stdout, nil)), Broker: b, Changed: func() {},
		Alone: func(f func() error) error { return f() }, OwnsProcess: func() bool { return true },
	})
	prepared, err := s.Prepare(cfg)
	if err != nil {
		t.Fatal(err)
	}
	prepared.Use()
	ends, quietWorks := life == "crash" || life == "kill", make(chan struct{})
	flows := s.current.Load().file.Flows
	flows["quiet"].Actions[0].Action = sendFunc(func(ctx context.Context) error {
		if ends {
			close(quietWorks)
			<-ctx.Done()
		}
		return nil
	})
	flows["guilty"].Actions[0].Action = sendFunc(func(ctx context.Context) error {
		if !ends {
			return nil
		}
		<-quietWorks
		if life == "kill" {
			os.Exit(9)
		}
		go func() { panic("the target has sent nonsense") }()
		<-ctx.Done()
		return ctx.Err()
	})
	if err := errors.Join(b.Start(broker.Options{Store: st}), s.Start()); err != nil {
		t.Fatal(err)
	}
	switch life {
	case "fill":
		err = errors.Join(s.SetPaused("guilty", true), s.SetPaused("quiet", true),
			b.Publish(&store.Message{Topic: "a", QoS: 1}))
	case "kill":
		err = errors.Join(s.SetPaused("guilty", false), s.SetPaused("quiet", false))
		testenv.Receive(t, make(chan struct{}))
	case "crash":
		testenv.Receive(t, make(chan struct{}))
	case "paused", "resume":
		checkPaused(t, s, life == "resume")
	}
	ctx := context.Background()
	if err := errors.Join(err, s.Close(ctx), b.Shutdown(ctx)); err != nil {
		t.Fatal(err)
	}
}

func checkPaused(t *testing.T, s *Flows, resume bool) {
	testenv.Eventually(t, func() error {
		guilty, quiet := s.List()[0], s.List()[1]
		if !strings.Contains(guilty.Problem, "crashed the broker twice") || !guilty.Paused ||
			guilty.Actions[0].State != Paused || guilty.Actions[0].Queue != 1 ||
			quiet.Problem != "" || quiet.Actions[0].State != Running || quiet.Actions[0].Queue > 0 {
			return fmt.Errorf("the flows are %+v", s.List())
		}
		return nil
	})
	if !resume {
		return
	}
	if err := s.SetPaused("guilty", false); err != nil {
		t.Fatal(err)
	}
	testenv.Until(t, "the queued message is sent", func() bool {
		guilty := s.List()[0]
		return guilty.Actions[0].Sent == 1 && guilty.Problem == ""
	})
}

func TestAnActionThatCrashesTheProcessTwiceStartsPaused(t *testing.T) {
	t.Parallel()
	if life := os.Getenv(lifeVariable); life != "" {
		live(t, life, os.Getenv(folderVariable))
		return
	}
	folder := t.TempDir()
	const nonsense, paused = "panic: the target has sent nonsense", "guilty, action c, is paused"
	for _, step := range []struct {
		life   string
		status int
		output string
	}{
		{"fill", 0, "PASS"},
		{"kill", 9, ""},
		{"kill", 9, ""},
		{"crash", 2, nonsense},
		{"crash", 2, nonsense},
		{"paused", 0, paused},
		{"resume", 0, paused},
	} {
		cmd := testenv.Command(t, os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), lifeVariable+"="+step.life, folderVariable+"="+folder)
		output, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != step.status ||
			!strings.Contains(string(output), step.output) {
			t.Fatalf("the life %s has ended with %v:\n%s", step.life, err, output)
		}
	}
	left, err := filepath.Glob(filepath.Join(folder, "*", crashFilePrefix+"*"))
	if err != nil || len(left) > 0 {
		t.Errorf("reports are left: %v, %v", left, err)
	}
}

func TestOnlyTheGoroutineAtFaultNamesAnAction(t *testing.T) {
	t.Parallel()
	const labeled = `goroutine 7 [running] {unio_flow: "action%2Fa%2Bf%2Fc"}:` + "\n"
	const ofRelease050 = `goroutine 7 [running labels:{"unio_flow": "action%2Ff%2Fc"}]:` + "\n"
	const plain = "goroutine 8 [running]:\n"
	for report, want := range map[string]string{
		"":                                  "",
		"panic: x\n\n" + labeled:            "action/a+f/c",
		"panic: x\n\n" + ofRelease050:       "action/f/c",
		"panic: x\n\n" + plain + labeled:    "",
		"panic: x\n\t" + labeled + plain:    "",
		"SIGQUIT: quit\n\n" + labeled:       "",
		"goroutine 0 [idle]:\n\n" + labeled: "action/a+f/c",
	} {
		if got := crashKeyIn([]byte(report)); got != want {
			t.Errorf("%q names %q, want %q", report, got, want)
		}
	}
}

func TestCrashesCountOnceAndWithinADay(t *testing.T) {
	t.Parallel()
	m := newManaged()
	const key = "action/f/c"
	later := 2 + crashWindow.Milliseconds()
	for _, at := range []int64{1, 1, later, later} {
		m.addCrash(key, at)
		if pauses(m.Crashes[key]) {
			t.Fatalf("paused by %v", m.Crashes[key])
		}
	}
	m.addCrash(key, later-1) // Another node has found an earlier one.
	text, err := m.encode()
	if err != nil {
		t.Fatal(err)
	}
	stored, err := managedJSON.Decode(golden.Read(t, "flows-1-crashes.json", text))
	if err != nil || !pauses(m.Crashes[key]) || !slices.Equal(stored.Crashes[key], m.Crashes[key]) {
		t.Errorf("got %v, and %v in the golden file: %v", m.Crashes, stored.Crashes, err)
	}
}
