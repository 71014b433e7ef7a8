package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/cli/bench"
)

// sweep is a scenario that is measured with growing numbers of something, such as filters.
type sweep struct {
	name, title, x string
	steps          []int
	args           func(n int) []string
	timed          bool
	// idle says that the number is that of idle connections, which are open during the measurement.
	idle    bool
	metrics []metric
}

func sweeps(quick bool) []sweep {
	steps := []int{1000, 10_000, 100_000, 1_000_000}
	clients := []int{1000, 2000, 5000, 10_000, 15_000}
	if quick {
		steps, clients = []int{1000, 10_000}, []int{500, 1000}
	}
	var all []sweep
	for _, mix := range []string{bench.MixExact, bench.MixPlus, bench.MixHash, bench.MixMixed} {
		all = append(all, sweep{
			name: "filters-" + mix, title: "Filters, " + mix, x: "filters", steps: steps,
			timed: true,
			args: func(n int) []string {
				return args("wildcards --mix " + mix + " --filters " + strconv.Itoa(n))
			},
			metrics: []metric{cpu("publish", "publish"), cpu("subscribe", "subscribe")},
		})
	}
	return append(all,
		sweep{
			name: "connections", title: "Idle connections, with 100 active pairs at QoS 0",
			x: "idle connections", steps: clients, timed: true,
			args: func(int) []string { return args("one-to-one") }, idle: true,
			metrics: []metric{cpu("message", "publish")},
		},
		sweep{
			name: "retained", title: "Retained messages", x: "retained messages", steps: steps,
			args:    func(n int) []string { return args("retained -n " + strconv.Itoa(n)) },
			metrics: []metric{cpu("store", "store"), cpu("send", "send")},
		},
		sweep{
			name: "offline", title: "Offline queues of 10 sessions, QoS 1", x: "messages in total",
			steps:   steps,
			args:    func(n int) []string { return args("offline -q 1 -n " + strconv.Itoa(n)) },
			metrics: []metric{cpu("queue", "queue"), cpu("drain", "drain")},
		},
	)
}

const growthText = "# Scaling and fairness\n\n`make growth` measures the broker's CPU time per " +
	"message or subscription, in microseconds.\nEach step runs once.\n\n"

// step returns the scenario for one of the sweep's numbers.
func (s *sweep) step(n int) scenario {
	sc := scenario{
		name: s.name + " " + grouped(n), args: s.args(n), timed: s.timed, metrics: s.metrics,
		repeat: once,
	}
	if s.idle {
		// With several addresses, the kernel finds free ports much faster.
		sc.beside = fmt.Sprintf("idle --connections %d --for 1h --bind 127.0.0.1-127.0.0.8", n)
		sc.besidePhase = "hold"
	}
	return sc
}

func growthScenarios(quick bool) []scenario {
	var all []scenario
	for _, s := range sweeps(quick) {
		for _, n := range s.steps {
			all = append(all, s.step(n))
		}
	}
	for _, n := range neighbours {
		all = append(all, n.bystander())
	}
	return all
}

// growthReport measures how costs grow, and fairness, and writes growth.md.
func (l *lab) growthReport(ctx context.Context) error {
	all := growthScenarios(l.quick)
	if err := l.measureAll(ctx, all, l.peers); err != nil {
		return err
	}
	var b strings.Builder
	b.WriteString(growthText + l.machine() + "\n" + l.brokers())
	for _, s := range sweeps(l.quick) {
		text, err := l.sweep(&s)
		if err != nil {
			return err
		}
		b.WriteString(text)
	}
	return l.write("growth.md", b.String()+l.fairness()+l.failures(all, l.peers))
}

// sweep writes the chart of a sweep, and returns its section of the page.
func (l *lab) sweep(s *sweep) (string, error) {
	var b strings.Builder
	fmt.Fprintf(&b, "\n## %s\n\n![%s](growth-%s.svg)\n\n| %s |", s.title, s.title, s.name, s.x)
	for _, n := range s.steps {
		fmt.Fprintf(&b, " %s |", grouped(n))
	}
	b.WriteString("\n|---|" + strings.Repeat("--:|", len(s.steps)) + "\n")
	var curves []curve
	for _, p := range l.peers {
		for _, m := range s.metrics {
			c := curve{name: p.name + ", " + m.name}
			fmt.Fprintf(&b, "| %s |", c.name)
			for _, n := range s.steps {
				sc := s.step(n)
				b.WriteString(l.cell(&sc, p, m))
				if v, ok := l.value(&sc, p, m); ok {
					c.points = append(c.points, point{float64(n), v})
				}
			}
			b.WriteString("\n")
			curves = append(curves, c)
		}
	}
	return b.String(), l.write("growth-"+s.name+".svg", lineChart(s.title, s.x, "CPU us", curves))
}

const fairnessText = "\n## Fairness\n\nThe p99 latency, in microseconds, of 10 pairs that send " +
	"500 messages/s in total at QoS 1, next to a\nnoisy neighbour. More than twice the first " +
	"column is unfair. The neighbour's load generator shares a\ncore with theirs, at the lowest " +
	"priority (`chrt -i 0`), and causes a part of the delay.\n\n"

// neighbour is a load that may delay other clients.
type neighbour struct{ name, load string }

var (
	noNeighbour       = neighbour{"alone", ""}
	floodingNeighbour = neighbour{
		"beside a flooding publisher", "fan-out --subscribers 1 --for 1h --warmup 0",
	}
	stalledNeighbour = neighbour{
		"beside 1 MB/s to one stalled subscriber",
		"slow --size 1000 --rate 1000 --for 1h --warmup 0",
	}
	floodedNeighbour = neighbour{
		"beside a flood of 4 KiB messages to 30 stalled subscribers",
		"slow --subscribers 30 -q 1 --size 4096 --for 1h --warmup 0",
	}
	neighbours = []neighbour{noNeighbour, floodingNeighbour, stalledNeighbour, floodedNeighbour}
)

// bystander returns the scenario that measures the latency of a few clients beside the neighbour.
func (n neighbour) bystander() scenario {
	return scenario{
		name: "10 pairs, 50 messages/s each, QoS 1, " + n.name,
		args: args("one-to-one --pairs 10 -q 1 --rate 500"), timed: true,
		length: 1500 * time.Millisecond, beside: n.load, besidePhase: "publish",
		metrics: []metric{latency("p99 latency", "publish")},
	}
}

// fairness returns the section about the bystanders.
func (l *lab) fairness() string {
	var b strings.Builder
	b.WriteString(fairnessText + "| broker |")
	for _, n := range neighbours {
		fmt.Fprintf(&b, " %s |", n.name)
	}
	b.WriteString("\n|---|" + strings.Repeat("--:|", len(neighbours)) + "\n")
	quiet := noNeighbour.bystander()
	p99 := quiet.metrics[0]
	for _, p := range l.peers {
		fmt.Fprintf(&b, "| %s |%s", p.name, l.cell(&quiet, p, p99))
		alone, hasAlone := l.value(&quiet, p, p99)
		for _, n := range neighbours[1:] {
			s := n.bystander()
			if v, ok := l.value(&s, p, p99); ok && hasAlone {
				fmt.Fprintf(&b, " %s (%.1f times) |", figure(v), v/alone)
			} else {
				b.WriteString(l.cell(&s, p, p99))
			}
		}
		b.WriteString("\n")
	}
	return b.String()
}
