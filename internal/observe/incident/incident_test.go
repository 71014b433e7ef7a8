package incident

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/testkit/golden"
)

var outage = Problem{
	Key: "a", Kind: "bridge", Severity: "error", Name: "cloud", Summary: "not connected",
}

// open starts a Log whose store is in dir.
func open(t *testing.T, dir string) *Log {
	t.Helper()
	cfg := config.Default()
	cfg.Persistence, cfg.PersistenceLocation = true, dir
	if err := os.MkdirAll(cfg.StorePath(), 0o700); err != nil {
		t.Fatal(err)
	}
	l := New(slog.New(slog.DiscardHandler))
	prepared, err := l.Prepare(cfg)
	if err != nil {
		t.Fatal(err)
	}
	prepared.Use()
	if err := l.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.saving.Stop)
	return l
}

func stop(t *testing.T, l *Log) {
	t.Helper()
	if err := l.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func TestAProblemThatFlapsIsOneIncident(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := open(t, t.TempDir())
		began := time.Now()
		for range 100 {
			time.Sleep(10 * time.Second)
			l.Update("node", []Problem{outage, outage})
			l.Update("another check", nil)
			if got := l.Began("a"); !got.Equal(time.Now()) {
				t.Fatalf("the latest occurrence began at %v", got)
			}
			time.Sleep(10 * time.Second)
			l.Update("node", nil)
		}
		all := l.List()
		if len(all) != 1 || all[0].Times != 100 || all[0].Since.Sub(began) != 10*time.Second ||
			!all[0].Resolved.Equal(time.Now()) {
			t.Fatalf("the history is %+v", all)
		}
		time.Sleep(FlapWindow)
		l.Update("node", []Problem{outage})
		if len(l.List()) != 2 {
			t.Errorf("the history is %+v", l.List())
		}
	})
}

func TestAnIncidentContinuesAfterARestart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir, began := t.TempDir(), time.Now()
		l := open(t, dir)
		l.Update("node", []Problem{outage, {Key: "needs a restart"}})
		time.Sleep(2 * saveEvery)
		l.saving.Stop() // as in a crash, Close is not called
		time.Sleep(2 * maxAge)
		l = open(t, dir)
		l.Update("node", nil) // the bridge has not tried to connect yet
		l.Update("node", []Problem{outage})
		time.Sleep(FlapWindow)
		l.Update("node", []Problem{outage})
		all := l.List()
		if len(all) != 2 || all[1].Times != 1 || !l.Began("a").Equal(began) ||
			!l.records[1].Closed || l.records[0].Closed {
			t.Errorf("the history is %+v", all)
		}
	})
}

func TestOnlyChangesAreWrittenAndInBatches(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := open(t, t.TempDir())
		lines := func() int {
			synctest.Wait()
			text, _ := os.ReadFile(l.path) // a missing file has no lines
			return bytes.Count(text, []byte("\n"))
		}
		for range 5 {
			l.Update("node", nil)
			l.Update("node", []Problem{outage})
		}
		if n := lines(); n != 0 {
			t.Errorf("%d lines were written at once", n)
		}
		for i := range 60 {
			time.Sleep(10 * time.Second)
			changed := outage
			changed.Summary = fmt.Sprint(i, " messages are queued")
			l.Update("node", []Problem{changed})
		}
		if n := lines(); n != 2 {
			t.Errorf("the file has %d lines, want its header and one record", n)
		}
	})
}

func TestTheHistoryIsBoundedAndAFloodDisplacesOnlyItsKind(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		l := open(t, dir)
		l.Update("node", []Problem{outage})
		l.Update("node", nil)
		const rounds, strangers = 30, 100
		for round := range rounds {
			var found []Problem
			for i := range strangers {
				found = append(found, Problem{Key: fmt.Sprint(round, "-", i), Kind: "refused"})
			}
			l.Update("events", found)
		}
		l.Update("events", nil)
		if all := l.List(); len(all) != maxResolved || all[len(all)-1].Name != "cloud" {
			t.Errorf("the history has %d incidents, and ends with %+v", len(all), all[len(all)-1])
		}
		stop(t, l)
		time.Sleep(maxAge + time.Second)
		l.Update("node", nil)
		l.Update("events", nil)
		restarted := open(t, dir)
		if kept, read := len(l.List()), len(restarted.List()); kept+read > 0 {
			t.Errorf("%d expired incidents are kept, and %d are read", kept, read)
		}
	})
}

func TestTheFileKeepsItsFormat(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { // its clock begins at a fixed date
		l := open(t, t.TempDir())
		refused := Problem{
			Key: "b", Kind: "refused", Severity: "warning", Client: "boiler", Tenant: "acme",
			User: "ann", Address: "192.0.2.7", Cause: "credentials", Summary: "wrong password",
			Detail: "the error", Since: clock.Now().Add(-time.Minute),
		}
		l.Update("node", []Problem{outage, refused})
		l.Update("node", []Problem{outage})
		time.Sleep(FlapWindow)
		l.Update("node", []Problem{outage})
		stop(t, l)
		written, err := os.ReadFile(l.path)
		if err != nil {
			t.Fatal(err)
		}
		stored := golden.Read(t, "problems-1.journal", written)
		if !bytes.Equal(written, stored) {
			t.Errorf("it is written as\n%s\nwant\n%s", written, stored)
		}
		if err := os.WriteFile(l.path, stored, 0o600); err != nil {
			t.Fatal(err)
		}
		restarted := open(t, filepath.Dir(filepath.Dir(l.path)))
		if !slices.Equal(restarted.List(), l.List()) {
			t.Errorf("it is read as %+v, want %+v", restarted.List(), l.List())
		}
	})
}

func TestAnOutageThatReturnsBetweenTwoChecksBeginsAnew(t *testing.T) {
	t.Parallel()
	l := open(t, t.TempDir())
	p := outage
	p.Outage, p.Since = Outage{Error: "EOF"}, time.Now().Add(-time.Minute)
	l.Update("node", []Problem{p})
	p.Since = p.Since.Add(5 * time.Second)
	l.Update("node", []Problem{p})
	l.Update("node", []Problem{p})
	if all := l.List(); len(all) != 1 || all[0].Times != 2 || !l.Began("a").Equal(p.Since) {
		t.Errorf("it began at %v, and the history is %+v", l.Began("a"), all)
	}
}

func TestAFailedWriteIsReportedUntilOneSucceeds(t *testing.T) {
	t.Parallel()
	l := open(t, t.TempDir())
	l.saving.Stop()
	if err := os.MkdirAll(filepath.Join(l.path, "obstacle"), 0o700); err != nil {
		t.Fatal(err)
	}
	l.Update("node", []Problem{outage})
	l.save()
	if _, saving := l.Faults(); saving == "" {
		t.Error("the failed write is not reported")
	}
	if err := os.RemoveAll(l.path); err != nil {
		t.Fatal(err)
	}
	l.save()
	if _, saving := l.Faults(); saving != "" {
		t.Errorf("after a successful write, it reports %q", saving)
	}
}

func TestAnOutageThatHasEndedIsNotResumed(t *testing.T) {
	t.Parallel()
	failing := outage
	failing.Outage = Outage{Error: "EOF"}
	for name, c := range map[string]struct {
		end  func(*testing.T, *Log)
		want int
	}{
		"it lasts": {want: 1, end: func(t *testing.T, l *Log) {
			l.EndOutages([]Problem{failing})
			stop(t, l)
		}},
		"a stop before the next check": {end: func(t *testing.T, l *Log) {
			l.EndOutages(nil)
			stop(t, l)
		}},
		"a crash soon after the check": {end: func(_ *testing.T, l *Log) {
			l.Update("node", nil)
			time.Sleep(saveOutageEvery + time.Second)
			l.saving.Stop()
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			dir := t.TempDir()
			l := open(t, dir)
			l.Update("node", []Problem{failing})
			time.Sleep(saveEvery + time.Second)
			c.end(t, l)
			if got := open(t, dir).OpenOutages("bridge"); len(got) != c.want {
				t.Errorf("%s: the start resumes %+v", name, got)
			}
		})
	}
}

func TestSettingTheClockDoesNotMoveTheIncidentsOfEarlierRuns(t *testing.T) {
	defer clock.Shift(0)
	dir := t.TempDir()
	l := open(t, dir)
	l.Update("node", []Problem{outage})
	stop(t, l)
	l = open(t, dir)
	since := l.List()[0].Since
	clock.Shift(10 * time.Hour)
	if moved := l.List()[0].Since.Sub(since); moved != 0 {
		t.Errorf("it has moved by %v", moved)
	}
}
