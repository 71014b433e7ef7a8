package main

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/cli/bench"
)

const durableText = "# What durability costs\n\n`make durable` sends QoS 1 messages to " +
	"persistent sessions, with `persistence true` and each value\nof `persistence_sync`. " +
	"Mosquitto saves at intervals and does not sync. The last two columns are the\ntime from " +
	"PUBLISH to PUBACK, in milliseconds.\n\n"

// durableReport measures what durability costs, and writes durable.md. The load is QoS 1 messages
// to subscribers with stored sessions. It measures Unio with each persistence_sync, and Mosquitto
// with persistence, which saves at intervals and does not sync. The data is in the temporary
// folder, so this folder should be on the disk that is to be measured.
func (l *lab) durableReport(ctx context.Context) error {
	var kinds []*peer
	for _, p := range l.peers {
		switch p.name {
		case "mosquitto":
			kinds = append(kinds, persistent(p, ""))
		case "unio":
			for _, sync := range syncs {
				kinds = append(kinds, persistent(p, sync))
			}
		}
	}
	var b strings.Builder
	b.WriteString(durableText + l.machine() +
		"\n| broker | pairs | in flight | messages/s | CPU us per message | PUBACK p50 | p99 |\n" +
		"|---|--:|--:|--:|--:|--:|--:|\n")
	for _, window := range durableWindows {
		for _, pairs := range durablePairs {
			sc := durableScenario(pairs, window)
			for _, p := range kinds {
				row, err := l.durableRow(ctx, p, &sc)
				if err != nil {
					return err
				}
				fmt.Fprintf(&b, "| %s | %d | %d |%s\n", p.name, pairs, window, row)
			}
		}
	}
	return l.write("durable.md", b.String())
}

// What the rows of the table differ in.
var (
	syncs          = []string{"always", "interval 100", "never"}
	durableWindows = []int{1, 20}
	durablePairs   = []int{1, 10, 100}
)

func durableScenario(pairs, window int) scenario {
	return scenario{
		name: fmt.Sprintf("%d pairs, windows of %d", pairs, window), timed: true,
		args:    args(fmt.Sprintf("one-to-one --stored -q 1 --pairs %d --window %d", pairs, window)),
		metrics: []metric{cpu("message", "publish")},
	}
}

// durableRow measures one row of the table and returns its cells.
func (l *lab) durableRow(ctx context.Context, p *peer, sc *scenario) (string, error) {
	var all []outcome
	for round := range l.rounds {
		o := l.measure(ctx, p, sc)
		if ctx.Err() != nil {
			return "", ctx.Err()
		}
		l.tell(round, sc, p, o)
		if o.err != nil {
			return " " + firstLine(o.err.Error()) + " | | | |", nil
		}
		all = append(all, o)
	}
	acknowledged := func(of func(*bench.Latency) float64) metric {
		return metric{of: func(r *bench.Report) float64 {
			return of(phaseOf(r, "publish").Acknowledged) / 1000
		}}
	}
	var row strings.Builder
	for _, m := range []metric{
		{of: func(r *bench.Report) float64 { return phaseOf(r, "publish").PerSecond }},
		cpu("", "publish"),
		acknowledged(func(l *bench.Latency) float64 { return l.P50 }),
		acknowledged(func(l *bench.Latency) float64 { return l.P99 }),
	} {
		v, _ := median(all, m)
		row.WriteString(" " + figure(v) + " |")
	}
	return row.String(), nil
}

// persistent returns a copy of a peer with persistence. The broker stores its data in its own
// folder.
func persistent(p *peer, sync string) *peer {
	c := *p
	c.name = strings.TrimSpace(p.name + " " + sync)
	c.command = func(_ *lab, p *peer, dir string, port int) ([]string, []string, error) {
		more := []string{"persistence true", "persistence_location " + dir + "/"}
		if sync != "" {
			more = append(more, "persistence_sync "+sync)
		}
		file, err := conf(dir, port, more...)
		return slices.Concat([]string{p.binary, "-c", file}), nil, err
	}
	return &c
}
