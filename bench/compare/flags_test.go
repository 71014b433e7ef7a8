package main

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/cli/bench"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// installed returns a program that exists, for a command line that no test starts.
func installed(t *testing.T) string {
	t.Helper()
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func TestWrongFlagsAreExplained(t *testing.T) {
	t.Parallel()
	b := "b 1=" + installed(t)
	configured := []string{b + " -c {{.Config}}"}
	for want, s := range map[string]settings{
		"expected NAME VERSION=COMMAND": {given: []string{"/bin/broker"}},
		"name and version without":      {given: []string{"a|b 1=broker"}},
		"the name is taken":             {given: []string{"unio=unio"}},
		"would not learn its port":      {given: []string{b}},
		"can't evaluate field Prot":     {given: []string{b + " {{.Port}} {{.Prot}}"}},
		"lists the placeholders":        {given: []string{b + " {{if .TLS}}"}},
		"no-such-broker":                {given: []string{"b=no-such-broker {{.Port}}"}},
		"expected NAME=FILE":            {given: configured, configs: []string{"flashmq.conf"}},
		"no -broker has this name":      {given: configured, configs: []string{"c=flashmq.conf"}},
		"no-such.conf":                  {given: configured, configs: []string{"b=no-such.conf"}},
		"needs {{.Config}}":             {given: []string{b}, configs: []string{"b=flashmq.conf"}},
		"expected unio, mosquitto":      {peers: "mosquito"},
		"-again needs -results":         {again: "storm"},
		"leave out -all":                {before: "unio", all: true},
	} {
		s.rounds, s.longRounds = 1, 1
		err := s.complete(nil)
		if err == nil {
			_, err = s.wantedPeers()
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, expected %q", err, want)
		}
	}
}

func TestGivenBrokersRunWhatTheirTemplatesSupport(t *testing.T) {
	t.Parallel()
	program := installed(t)
	s := settings{
		peers: "unio", configs: []string{"flashmq=flashmq.conf"},
		given: []string{
			"mosquitto 2.1=" + program + " -c {{.Config}}", "flashmq=" + program + " {{.Config}}",
			"plain=" + program + " -p {{.Port}} {{if .WebSocket}}-ws{{end}}",
		},
	}
	all, err := s.wantedPeers()
	if err != nil {
		t.Fatal(err)
	}
	const everything = withTLS | withWebSocket | withPersistence | withPasswords
	for i, want := range []features{everything, everything, everything, withWebSocket} {
		if all[i].can != want {
			t.Errorf("%s supports %04b, expected %04b", all[i].name, all[i].can, want)
		}
	}
	at := &placeholders{Port: 1234, Dir: t.TempDir(), WebSocket: true}
	var configs []string
	var command []string
	for _, p := range all {
		if command, _, err = p.command(p, at); err != nil {
			t.Fatal(err)
		}
		configs = append(configs, string(testenv.ReadFile(t, filepath.Join(at.Dir, confFile))))
	}
	ours, theirs := configs[0], configs[1]
	if !strings.Contains(theirs, "listener 1234") || !strings.HasPrefix(ours, theirs) {
		t.Errorf("Unio's file is\n%s\nand Mosquitto's\n%s", ours, theirs)
	}
	if want := []string{program, "-p", "1234", "-ws"}; !slices.Equal(command, want) {
		t.Errorf("%q, expected %q", command, want)
	}
	if page := (&lab{peers: all}).brokers(); strings.Contains(page, filepath.Base(program)) ||
		!strings.Contains(page, "| mosquitto | 2.1 |") || !strings.Contains(page, "one thread") {
		t.Errorf("the table of the brokers:\n%s", page)
	}
}

func TestPagesShowNoFolders(t *testing.T) {
	t.Parallel()
	got := withoutPaths(`/opt/b/broker: open "/tmp/x/a.conf" for 5 messages/s, ws://h/mqtt, a/b/c`)
	if want := `broker: open "a.conf" for 5 messages/s, ws://h/mqtt, a/b/c`; got != want {
		t.Errorf("%q, expected %q", got, want)
	}
}

// fakeLab returns a lab with two brokers that cannot be started, and its results in dir.
func fakeLab(t *testing.T, dir string) *lab {
	t.Helper()
	r, err := openResults(dir, series{Began: time.Now()}, func() error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	return &lab{
		settings: settings{rounds: 3, longRounds: 2, log: io.Discard}, results: r,
		peers: []*peer{{name: "unio", can: featuresOf(mosquittoConf)}, {name: "other"}},
	}
}

func TestAStoppedSeriesContinuesWithTheMissingRuns(t *testing.T) {
	t.Parallel()
	dir, runs := t.TempDir(), 0
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	count := func(*lab, context.Context, *peer) (*bench.Report, error) {
		runs++
		if runs == 4 {
			stop()
		}
		return reportOf(bench.Phase{BrokerMicrosEach: float64(runs)}), nil
	}
	metrics := []metric{perMessage}
	all := []scenario{
		{name: "short", run: count, metrics: metrics},
		{name: "long", run: count, metrics: metrics, repeat: longRounds, needs: withTLS},
	}
	l := fakeLab(t, dir)
	if err := l.measureAll(ctx, all, l.peers); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	// There are eight runs, and the fourth one is repeated. Then the two long ones are repeated.
	for _, step := range []struct {
		again string
		runs  int
		long  float64
	}{{"", 9, (3 + 7) / 2.0}, {"long", 11, 10.5}, {"", 11, 10.5}} {
		l = fakeLab(t, dir)
		if step.again != "" {
			if err := l.results.forget(step.again); err != nil {
				t.Fatal(err)
			}
		}
		if err := l.measureAll(t.Context(), all, l.peers); err != nil {
			t.Fatal(err)
		}
		long, _ := l.value(&all[1], l.peers[0], perMessage)
		if runs != step.runs || long != step.long {
			t.Errorf("%d runs and a median of %v, expected %+v", runs, long, step)
		}
	}
	l.peers[1].version = "2"
	if v, ok := l.value(&all[0], l.peers[1], perMessage); ok {
		t.Errorf("a new version has the figure %v of the old one", v)
	}
	for want, now := range map[string]series{
		"-quick=false":        {Began: time.Now(), Quick: true},
		"more than a day old": {Began: time.Now().Add(25 * time.Hour)},
	} {
		_, err := openResults(dir, now, nil)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, expected %q", err, want)
		}
	}
}

func TestATemplateMayHaveABOMAndAnyLineEndings(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "b.conf")
	if err := os.WriteFile(file, []byte("\ufeff# plain\r\nport {{.Port}}\r"), 0o600); err != nil {
		t.Fatal(err)
	}
	config, setup, err := givenConfig("b {{.Config}}", file)
	if err != nil || config != "# plain\nport {{.Port}}\n" || setup != "plain" {
		t.Errorf("got %q with the description %q, and %v", config, setup, err)
	}
}

func TestADescriptionStaysInItsCell(t *testing.T) {
	t.Parallel()
	l := &lab{peers: []*peer{{name: "b", version: "1", setup: "a | <b>"}}}
	if page := l.brokers(); !strings.Contains(page, `| b | 1 | a \| &lt;b> |`) {
		t.Errorf("the table of the brokers:\n%s", page)
	}
}

func TestRowsWithoutAnotherBrokerAreNoVictory(t *testing.T) {
	t.Parallel()
	got := losses([]line{{medians: map[string]float64{"unio": 1}}})
	if !strings.HasPrefix(got, "Unknown") {
		t.Errorf("got %q", got)
	}
}
