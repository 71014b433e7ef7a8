package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// line is one line of a table: a metric of a scenario, with the figure of each broker.
type line struct {
	scenario string
	metric   metric
	medians  map[string]float64
	// middles has the middle half of the rounds, for a p99.
	middles map[string]span
}

// A span is a range of figures.
type span struct{ low, high float64 }

// middleHalf returns the range from the first to the third quartile of some values.
func middleHalf(values []float64) span {
	slices.Sort(values)
	quarter := (len(values) - 1) / 4
	return span{values[quarter], values[len(values)-1-quarter]}
}

// compare runs the scenarios of README.md, and writes this page with its charts.
func (l *lab) compare(ctx context.Context) error {
	all := scenarios(l.quick)
	if err := l.measureAll(ctx, all, l.peers); err != nil {
		return err
	}
	lines := l.lines(all)
	for _, c := range []struct{ name, title string }{
		{chartCPU, "The broker's CPU time in microseconds: less is better"},
		{chartLatency, "Latency in microseconds: less is better"},
		{chartMemory, "The broker's memory in bytes: less is better"},
	} {
		err := l.write(c.name+".svg", barChart(c.title, namesOf(l.peers), chosen(lines, c.name)))
		if err != nil {
			return err
		}
	}
	return l.write("README.md", l.markdown())
}

// lines returns the lines of those scenarios that were measured.
func (l *lab) lines(all []scenario) []line {
	var lines []line
	for i := range all {
		s := &all[i]
		if !l.isMeasured(s) {
			continue
		}
		for _, m := range s.metrics {
			ln := line{s.name, m, map[string]float64{}, map[string]span{}}
			for _, p := range l.peers {
				if v, ok := l.value(s, p, m); ok {
					ln.medians[p.name] = v
				}
				values := valuesOf(l.outcomes(s, p, &m), m)
				if s.repeat == latencyRounds && m.chart == chartLatency && len(values) > 1 {
					ln.middles[p.name] = middleHalf(values)
				}
			}
			lines = append(lines, ln)
		}
	}
	return lines
}

// folders matches the folders of an absolute path, and the character before them.
var folders = regexp.MustCompile("(^|[\\s\"'`(=])(/[^\\s/]+)+/")

// withoutPaths shortens the absolute paths in a text to their last elements, so that a page does
// not show the folders of this machine.
func withoutPaths(text string) string { return folders.ReplaceAllString(text, "$1") }

func firstLine(s string) string {
	first, _, _ := strings.Cut(s, "\n")
	return first
}

// troubleOf says how often the runs of a scenario failed, with the last error. It returns "" if
// none failed.
func troubleOf(all []outcome) string {
	n, what := 0, ""
	for _, o := range all {
		if o.err != nil {
			n, what = n+1, firstLine(o.err.Error())
		}
	}
	if n == 0 {
		return ""
	}
	return fmt.Sprintf("%s (%d of %d runs)", what, n, len(all))
}

// median returns the median of a metric, without the runs that failed. It returns false if there is
// no value.
func median(all []outcome, m metric) (float64, bool) { return medianOf(valuesOf(all, m)) }

func valuesOf(all []outcome, m metric) (values []float64) {
	for _, o := range all {
		if o.err == nil {
			if v := m.of(o.report); v > 0 || m.countsFaults {
				// 0 means that the time was too short for the clock, or that nothing was measured
				values = append(values, v)
			}
		}
	}
	return values
}

func medianOf(values []float64) (float64, bool) {
	if len(values) == 0 {
		return 0, false
	}
	slices.Sort(values)
	n := len(values)
	return (values[(n-1)/2] + values[n/2]) / 2, true
}

func namesOf(peers []*peer) []string {
	names := make([]string, len(peers))
	for i, p := range peers {
		names[i] = p.name
	}
	return names
}

func chosen(lines []line, chart string) []line {
	return slices.DeleteFunc(slices.Clone(lines), func(ln line) bool {
		return ln.metric.chart != chart
	})
}

// figure returns a number as text, rounded to three digits.
func figure(v float64) string {
	switch {
	case v >= 1000:
		digits := math.Pow(10, math.Floor(math.Log10(v))-2)
		return grouped(int(math.Round(v/digits) * digits))
	case v >= 100:
		return fmt.Sprintf("%.0f", v)
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.2f", v)
}

// marker ends the summary in README.md. A new report replaces only what follows it.
const marker = "<!-- make compare writes the rest of this page -->\n"

const methodText = "\n## Method\n\n`make compare` starts each broker anew for each run of [unio " +
	"bench](../bench.md). Figures are medians, and\nlower is better. A p99 has nine rounds or " +
	"more, and the range of their middle half; it is not lost if that overlaps\nwith the other " +
	"broker's. The last column is the best other broker's figure divided by Unio's. A dash is a " +
	"[failed\nrun](#failed-runs), one too short to measure, or one that the broker's " +
	"configuration does not support. A run\nfails if a message is lost, reordered, or duplicated " +
	"at QoS 0 or 2. TLS is 1.3 with a P-256 key; the load\ngenerator offers X25519MLKEM768, " +
	"except in the row of X25519. Memory is from one run, of all brokers at the same time. A " +
	"flooding\npublisher shares the load's core, with `SCHED_IDLE`. The row of `unio pub` " +
	"compares it with the installed\n`mosquitto_pub`; both publish to Unio. The long loads are " +
	"the reconnect storm and the cases of the Open MQTT\nBenchmark Suite.\n\n"

const fleetText = "\n## Fleet load\n\nMany clients, each of which sends one message at a time. A " +
	"pair is a publisher and its subscriber.\n\n"

const batchedText = "\n## Batched load\n\nPublishers send up to 20 messages in one write, which " +
	"lets Unio save system calls. Few devices send\nlike this.\n\n"

// summary returns the part of README.md that a new report keeps.
func (l *lab) summary() string {
	page, _ := os.ReadFile(filepath.Join(l.out, "README.md")) // a new folder has none
	if summary, _, ok := strings.Cut(string(page), marker); ok {
		return summary
	}
	return "# Benchmarks\n\n"
}

// markdown returns README.md.
func (l *lab) markdown() string {
	var b strings.Builder
	b.WriteString(l.summary() + marker + methodText + l.machine() + "\n" + l.brokers())
	for _, s := range sections(l.quick) {
		if lines := l.lines(s.scenarios); len(lines) > 0 {
			b.WriteString(s.text + l.table(lines))
		}
	}
	all := scenarios(l.quick)
	b.WriteString("\n![CPU time](cpu.svg)\n\n![Latency](latency.svg)\n\n![Memory](memory.svg)\n")
	b.WriteString("\n## Rows that Unio loses\n\n" + losses(l.lines(all)) + l.failures(all, l.peers))
	return b.String()
}

func (l *lab) table(lines []line) string {
	var b strings.Builder
	b.WriteString("| scenario | figure | " + strings.Join(namesOf(l.peers), " | ") +
		" | best other / Unio |\n|---|---|" + strings.Repeat("--:|", len(l.peers)+1) + "\n")
	for _, ln := range lines {
		fmt.Fprintf(&b, "| %s | %s, %s |", ln.scenario, ln.metric.name, ln.metric.unit)
		for _, p := range l.peers {
			fmt.Fprintf(&b, " %s |", ln.cell(p.name))
		}
		if name, ratio, ok := ln.best(); ok {
			fmt.Fprintf(&b, " %.2f (%s) |\n", ratio, name)
		} else {
			b.WriteString(" |\n")
		}
	}
	return b.String()
}

// cell returns the figure of a broker, as a table shows it.
func (ln *line) cell(broker string) string {
	v, ok := ln.medians[broker]
	if !ok {
		return "-"
	}
	if middle, ok := ln.middles[broker]; ok {
		return fmt.Sprintf("%s (%s to %s)", figure(v), figure(middle.low), figure(middle.high))
	}
	return ln.metric.format(v)
}

// isWithinSpread reports whether Unio's middle half reaches down into that of another broker.
func (ln *line) isWithinSpread(other string) bool {
	ours, ok := ln.middles["unio"]
	return ok && ours.low <= ln.middles[other].high
}

// best returns the best broker besides Unio, and its figure as a multiple of Unio's.
func (ln *line) best() (name string, ratio float64, ok bool) {
	ours, have := ln.medians["unio"]
	if !have || ln.metric.countsFaults {
		return "", 0, false
	}
	for other, v := range ln.medians {
		if other != "unio" && (!ok || v/ours < ratio || v/ours == ratio && other < name) {
			name, ratio, ok = other, v/ours, true
		}
	}
	return name, ratio, ok
}

// losses lists the figures in which another broker is better than Unio by more than 5 %. Smaller
// differences are noise, and so are those within the spread of the rounds.
func losses(lines []line) string {
	const noise = 0.95
	var b strings.Builder
	compared := false
	for _, ln := range lines {
		name, ratio, ok := ln.best()
		compared = compared || ok
		if ok && ratio < noise && !ln.isWithinSpread(name) {
			fmt.Fprintf(&b, "- %s, %s: %s needs %s %s, Unio %s (%.2f times as much)\n",
				ln.scenario, ln.metric.name, name,
				figure(ln.medians[name]), ln.metric.unit, figure(ln.medians["unio"]), 1/ratio)
		}
	}
	if !compared {
		return "Unknown: no row has figures of both Unio and another broker.\n"
	}
	if b.Len() == 0 {
		return "None, by more than 5 %.\n"
	}
	return b.String()
}
