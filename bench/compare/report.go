package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// line is one line of the table: a metric of a scenario, with the median for each broker.
type line struct {
	scenario string
	metric   metric
	medians  map[string]float64
}

// compare runs all scenarios and writes the report.
func (l *lab) compare(ctx context.Context) error {
	all := slices.DeleteFunc(scenarios(l.quick), func(s scenario) bool {
		return !strings.Contains(s.name, l.only)
	})
	if len(all) == 0 {
		return fmt.Errorf("no scenario has %q in its name", l.only)
	}
	outcomes := make([]map[string][]outcome, len(all))
	for round := range l.rounds {
		for i := range all {
			if outcomes[i] == nil {
				outcomes[i] = map[string][]outcome{}
			}
			s := all[i].in(round)
			for _, p := range l.peers {
				if len(s.metrics) == 0 {
					break
				}
				if p.kept && round > 0 {
					continue // a kept broker is slow in everything, so one round is enough
				}
				o := l.measure(ctx, p, &s)
				if ctx.Err() != nil {
					return ctx.Err()
				}
				outcomes[i][p.name] = append(outcomes[i][p.name], o)
				l.tell(round, &s, p, o)
			}
		}
	}
	var lines []line
	var trouble []string
	for i := range all {
		for _, p := range l.peers {
			if t := troubleOf(outcomes[i][p.name]); t != "" {
				trouble = append(trouble, fmt.Sprintf("%s, %s: %s", p.name, all[i].name, t))
			}
		}
		for _, m := range all[i].metrics {
			ln := line{all[i].name, m, map[string]float64{}}
			for _, p := range l.peers {
				runs := outcomes[i][p.name]
				if m.chart == chartMemory {
					runs = runs[:1]
				}
				if v, ok := median(runs, m); ok {
					ln.medians[p.name] = v
				}
			}
			lines = append(lines, ln)
		}
	}
	for _, c := range []struct{ name, title string }{
		{chartCPU, "The broker's CPU time in microseconds: less is better"},
		{chartLatency, "Latency in microseconds: less is better"},
		{chartMemory, "The broker's memory in bytes: less is better"},
	} {
		err := l.write(c.name+".svg", barChart(c.title, l.names(), chosen(lines, c.name)))
		if err != nil {
			return err
		}
	}
	return l.write("README.md", l.markdown(lines, trouble))
}

// tell writes a line with the progress.
func (l *lab) tell(round int, s *scenario, p *peer, o outcome) {
	fmt.Fprintf(l.log, "round %d  %-55s %-10s", round+1, s.name, p.name)
	if o.err != nil {
		fmt.Fprintf(l.log, "  %s\n", firstLine(o.err.Error()))
		return
	}
	for _, m := range s.metrics {
		fmt.Fprintf(l.log, "  %s %s %s", m.name, figure(m.of(o.report)), m.unit)
	}
	fmt.Fprintln(l.log)
}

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
			if v := m.of(o.report); v > 0 {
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

func (l *lab) names() []string {
	names := make([]string, len(l.peers))
	for i, p := range l.peers {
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
	"bench](../bench.md). Figures are\nmedians, and lower is better. The last column is the best " +
	"other broker's figure divided by Unio's.\nA dash is a [failed run](#failed-runs), or one " +
	"too short to measure. Only Unio and Mosquitto run\nwith WebSocket and TLS. TLS is 1.3 with a " +
	"P-256 key; the load generator offers X25519MLKEM768.\nMemory is from the first round. " +
	"A flooding publisher shares the load's core, with `SCHED_IDLE`.\n\n"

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

// markdown returns the report.
func (l *lab) markdown(lines []line, trouble []string) string {
	var b strings.Builder
	b.WriteString(l.summary() + marker + methodText + l.machine() + "\n" + l.brokers())
	if i := slices.IndexFunc(lines, func(ln line) bool {
		return ln.scenario == firstBatched
	}); i > 0 {
		b.WriteString(fleetText + l.table(lines[:i]) + batchedText + l.table(lines[i:]))
	} else { // -only has selected a part
		b.WriteString("\n" + l.table(lines))
	}
	b.WriteString("\n![CPU time](cpu.svg)\n\n![Latency](latency.svg)\n\n![Memory](memory.svg)\n")
	b.WriteString("\n## Rows that Unio loses\n\n" + losses(lines) + "\n## Failed runs\n\n")
	if len(trouble) == 0 {
		b.WriteString("None: no message was lost, duplicated at QoS 0 or 2, or reordered.\n")
	}
	for _, t := range trouble {
		fmt.Fprintf(&b, "- %s\n", t)
	}
	return b.String()
}

func (l *lab) table(lines []line) string {
	var b strings.Builder
	b.WriteString("| scenario | figure | " + strings.Join(l.names(), " | ") +
		" | best other / Unio |\n|---|---|" + strings.Repeat("--:|", len(l.peers)+1) + "\n")
	for _, ln := range lines {
		fmt.Fprintf(&b, "| %s | %s, %s |", ln.scenario, ln.metric.name, ln.metric.unit)
		for _, p := range l.peers {
			if v, ok := ln.medians[p.name]; ok {
				fmt.Fprintf(&b, " %s |", figure(v))
			} else {
				b.WriteString(" - |")
			}
		}
		if name, ratio, ok := ln.best(); ok {
			fmt.Fprintf(&b, " %.2f (%s) |\n", ratio, name)
		} else {
			b.WriteString(" |\n")
		}
	}
	return b.String()
}

// best returns the best broker besides Unio, and its figure as a multiple of Unio's.
func (ln *line) best() (name string, ratio float64, ok bool) {
	ours, have := ln.medians["unio"]
	if !have {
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
// differences are noise.
func losses(lines []line) string {
	const noise = 0.95
	var b strings.Builder
	for _, ln := range lines {
		if name, ratio, ok := ln.best(); ok && ratio < noise {
			fmt.Fprintf(&b, "- %s, %s: %s needs %s %s, Unio %s (%.2f times as much)\n",
				ln.scenario, ln.metric.name, name,
				figure(ln.medians[name]), ln.metric.unit, figure(ln.medians["unio"]), 1/ratio)
		}
	}
	if b.Len() == 0 {
		return "None, by more than 5 %.\n"
	}
	return b.String()
}
