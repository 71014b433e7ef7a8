package main

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/bench"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestFiguresHaveThreeDigits(t *testing.T) {
	t.Parallel()
	for v, want := range map[float64]string{
		0.426: "0.43", 9.99: "9.99", 10.46: "10.5", 123.4: "123", 1234: "1,230", 98765: "98,800",
		1234567: "1,230,000",
	} {
		if got := figure(v); got != want {
			t.Errorf("%v: %s, expected %s", v, got, want)
		}
	}
}

func took(each float64, err error) outcome {
	return outcome{
		&bench.Report{Phases: []bench.Phase{{Name: "publish", BrokerMicrosEach: each}}}, err,
	}
}

// The machine becomes half as fast in the middle of the second round.
func TestPairsDoNotDependOnTheSpeedOfTheMachine(t *testing.T) {
	t.Parallel()
	before := []outcome{took(4, nil), took(4, nil), took(8, nil), took(1, errors.New("lost"))}
	now := []outcome{took(5, nil), took(10, nil), took(10, nil), took(10, nil)}
	if r, ok := ratioInPairs(before, now, cpu("", "publish")); !ok || r != 1.25 {
		t.Errorf("%v, %v", r, ok)
	}
}

func TestMedianLeavesOutWhatWentWrong(t *testing.T) {
	t.Parallel()
	all := []outcome{
		took(9, nil), took(1, nil), took(2, nil), took(0, nil), took(100, errors.New("lost")),
	}
	if v, ok := median(all, cpu("", "publish")); !ok || v != 2 {
		t.Errorf("%v, %v", v, ok)
	}
	if _, ok := median(all[3:], cpu("", "publish")); ok {
		t.Error("nothing went well, and there is a median")
	}
	if got, want := troubleOf(all), "lost (1 of 5 runs)"; got != want {
		t.Errorf("%q, expected %q", got, want)
	}
}

func someLines() []line {
	m := cpu("per message", "publish")
	return []line{
		{"ahead <&>", m, map[string]float64{"unio": 1, "a": 4, "b": 3}, nil},
		{"behind", m, map[string]float64{"unio": 6, "a": 4}, nil},
		{"even", m, map[string]float64{"unio": 1, "a": 0.96}, nil},
		{"alone", m, map[string]float64{"unio": 1}, nil},
		{"without us", m, map[string]float64{"a": 1}, nil},
	}
}

func TestReportSaysWhereUnioLoses(t *testing.T) {
	t.Parallel()
	got, want := losses(someLines()),
		"- behind, per message: a needs 4.00 CPU us, Unio 6.00 (1.50 times as much)\n"
	if got != want {
		t.Errorf("%q, expected %q", got, want)
	}
	l := &lab{
		peers: []*peer{{name: "unio"}, {name: "a"}, {name: "b"}},
		gone:  []string{"c: not installed"},
	}
	text := l.brokers() + l.table(someLines())
	for _, want := range []string{
		"| ahead <&> | per message, CPU us | 1.00 | 4.00 | 3.00 | 3.00 (b) |",
		"| behind | per message, CPU us | 6.00 | 4.00 | - | 0.67 (a) |",
		"Missing: c: not installed",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the report lacks %q:\n%s", want, text)
		}
	}
}

func TestALatencyIsLostOnlyBeyondTheSpreadOfTheRounds(t *testing.T) {
	t.Parallel()
	ln := line{"pairs", p99Latency, map[string]float64{"unio": 50, "a": 20}, map[string]span{
		"unio": middleHalf([]float64{90, 10, 20, 30, 40, 50, 60, 70, 80}), "a": {10, 30},
	}}
	if got, want := ln.cell("unio"), "50.0 (30.0 to 70.0)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := losses([]line{ln}); !strings.HasPrefix(got, "None") {
		t.Errorf("with overlapping halves: %s", got)
	}
	ln.middles["a"] = span{10, 29}
	if got := losses([]line{ln}); !strings.HasPrefix(got, "- pairs") {
		t.Errorf("with separate halves: %s", got)
	}
}

func TestChartsAreXML(t *testing.T) {
	t.Parallel()
	curves := []curve{
		{"a & b", []point{{1000, 1}, {10_000, 2}}}, {"one", []point{{1000, 1.5}}}, {"none", nil},
	}
	for name, text := range map[string]string{
		"bars":    barChart("title", []string{"unio", "a", "b"}, someLines()),
		"empty":   barChart("title", nil, nil),
		"lines":   lineChart("title", "x", "y", curves),
		"point":   lineChart("title", "x", "y", curves[1:2]),
		"nothing": lineChart("title", "x", "y", nil),
	} {
		d := xml.NewDecoder(strings.NewReader(text))
		for {
			if _, err := d.Token(); errors.Is(err, io.EOF) {
				break
			} else if err != nil {
				t.Errorf("%s: %v\n%s", name, err, text)
				break
			}
		}
		if strings.Contains(text, "NaN") || strings.Contains(text, "Inf") {
			t.Errorf("%s has a place that is no number:\n%s", name, text)
		}
	}
}

func TestScenariosAreThoseOfBench(t *testing.T) {
	t.Parallel()
	loads := map[string]string{}
	for _, s := range slices.Concat(
		scenarios(false), durableScenarios(), growthScenarios(false), secondScenarios(false),
	) {
		if s.run == nil && !slices.Contains(bench.Scenarios(), s.args[0]) || len(s.metrics) == 0 {
			t.Errorf("%s: %v", s.name, s.args)
		}
		load := fmt.Sprint(s.args, s.needs, s.stored, s.beside)
		if other, ok := loads[s.name]; ok && other != load {
			t.Errorf("%s and %s would share the results of %q", load, other, s.name)
		}
		loads[s.name] = load
	}
}

func TestPagesHaveTheTextsThatANewRunWrites(t *testing.T) {
	t.Parallel()
	l := fakeLab(t, t.TempDir())
	l.out = "../../docs/benchmarks"
	comparison := []string{marker + methodText}
	for _, s := range sections(false) {
		comparison = append(comparison, s.text)
	}
	for _, s := range scenarios(false) {
		for _, m := range s.metrics {
			comparison = append(comparison, "| "+s.name+" | "+m.name+", "+m.unit+" |")
		}
		l.results.runs[runID{s.name, "unio", 1}] = outcome{err: errors.New("no /etc/b/x.conf")}
		l.results.runs[runID{s.name, "unio", memoryRound}] = took(1, nil)
	}
	for name, texts := range map[string][]string{
		"README.md": comparison, "second.md": {secondText},
		"durable.md": {durableText, ratesText, fullSpeedText},
		"growth.md":  {growthText, fairnessText},
	} {
		page := testenv.ReadFile(t, filepath.Join(l.out, name))
		for _, text := range texts {
			if !strings.Contains(string(page), text) {
				t.Errorf("%s lacks %q", name, text)
			}
		}
	}
	page := l.markdown()
	for _, want := range append(comparison,
		"## Where Unio loses", "- unio, connect and disconnect: no x.conf (1 of 1 runs)") {
		if !strings.Contains(page, want) {
			t.Errorf("a new README.md lacks %q", want)
		}
	}
}
