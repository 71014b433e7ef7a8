package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/cli/bench"
)

const durableText = "# What durability costs\n\n`make durable` sends QoS 1 messages to " +
	"persistent sessions, with `persistence true` and each value\nof `persistence_sync`. " +
	"Mosquitto and FlashMQ save at intervals, and do not sync before PUBACK.\n\n"

const ratesText = "\n## At a fixed rate\n\nThe broker's CPU time per message, in microseconds, " +
	"with 100 pairs. \"One sync\" is the least that a sync\ncosts at that rate on the same disk: " +
	"one thread writes 200 bytes into existing blocks, and calls\n`fdatasync`. At higher rates, " +
	"several messages share a sync.\n\n"

const fullSpeedText = "\n## At full speed\n\nThe last two columns are the time from PUBLISH to " +
	"PUBACK, in milliseconds. These are long loads.\n\n"

// What the rows and columns of the tables differ in.
var (
	syncs          = []string{"never", "interval 100", syncAlways}
	durableRates   = []int{100, 1000, 5000}
	durableWindows = []int{1, 20}
	durablePairs   = []int{1, 10, 100}
)

const syncAlways = "always"

// unsharedRate is the highest rate at which each message has a sync of its own.
const unsharedRate = 1000

// durablePeers returns the other brokers that have persistence, and Unio with each
// persistence_sync.
func (l *lab) durablePeers() []*peer {
	all := slices.DeleteFunc(slices.Clone(l.peers[1:]), func(p *peer) bool {
		return !p.can.has(withPersistence)
	})
	for _, sync := range syncs {
		all = append(all, l.peers[0].withSync(sync))
	}
	return all
}

// durableScenarios returns the scenarios of durable.md that brokers run.
func durableScenarios() []scenario {
	var all []scenario
	for _, rate := range durableRates {
		all = append(all, rateScenario(rate))
	}
	for _, window := range durableWindows {
		for _, pairs := range durablePairs {
			all = append(all, durableScenario(pairs, window))
		}
	}
	return all
}

func rateScenario(rate int) scenario {
	s := scenario{
		name: "100 pairs with persistent sessions, " + grouped(rate) +
			" messages/s, QoS 1, synced to disk by Unio only",
		args:  args(fmt.Sprintf("one-to-one --stored -q 1 --rate %d", rate)),
		timed: true, stored: true, metrics: []metric{cpu("per message", "publish")},
	}
	if rate < unsharedRate {
		// In the warm-up, each pair sends its first message.
		s.warmUp, s.length = time.Second, 2*time.Second
	}
	return s
}

func floorScenario(rate int) scenario {
	return scenario{
		name:    "one sync, " + grouped(rate) + " a second",
		metrics: []metric{cpu("per sync", "publish")},
		// It needs no broker, and so runs only once in a round.
		by: func(p *peer) bool { return p.sync == syncAlways && rate <= unsharedRate },
		run: func(l *lab, ctx context.Context, _ *peer) (*bench.Report, error) {
			each, err := l.syncFloor(ctx, rate, int(float64(rate)*l.duration(0).Seconds()))
			return reportOf(bench.Phase{BrokerMicrosEach: each.Seconds() * 1e6}), err
		},
	}
}

func durableScenario(pairs, window int) scenario {
	return scenario{
		name:  fmt.Sprintf("%d pairs with persistent sessions, windows of %d", pairs, window),
		args:  args(fmt.Sprintf("one-to-one --stored -q 1 --pairs %d --window %d", pairs, window)),
		timed: true, stored: true, repeat: longRounds,
		metrics: []metric{cpu("per message", "publish")},
	}
}

// durableReport measures what durability costs, and writes durable.md. The data is in the temporary
// folder, so this folder should be on the disk that is to be measured.
func (l *lab) durableReport(ctx context.Context) error {
	all, peers := durableScenarios(), l.durablePeers()
	for _, rate := range durableRates {
		all = append(all, floorScenario(rate))
	}
	if err := l.measureAll(ctx, all, peers); err != nil {
		return err
	}
	return l.write("durable.md", durableText+l.machine()+"\n"+l.brokers()+
		ratesText+l.ratesTable(peers)+fullSpeedText+l.fullSpeedTable(peers)+l.failures(all, peers))
}

func (l *lab) ratesTable(peers []*peer) string {
	var b strings.Builder
	b.WriteString("| messages/s | one sync |")
	for _, p := range peers {
		fmt.Fprintf(&b, " %s |", p.label())
	}
	b.WriteString("\n|" + strings.Repeat("--:|", len(peers)+2) + "\n")
	for _, rate := range durableRates {
		s, floor := rateScenario(rate), floorScenario(rate)
		fmt.Fprintf(&b, "| %s |", grouped(rate))
		if rate > unsharedRate {
			b.WriteString(" shared |")
		} else {
			b.WriteString(l.cell(&floor, l.peers[0], floor.metrics[0]))
		}
		for _, p := range peers {
			b.WriteString(l.cell(&s, p, s.metrics[0]))
		}
		b.WriteString("\n")
	}
	return b.String()
}

func (l *lab) fullSpeedTable(peers []*peer) string {
	acknowledged := func(of func(*bench.Latency) float64) metric {
		return metric{of: func(r *bench.Report) float64 {
			return of(phaseOf(r, "publish").Acknowledged) / 1000
		}}
	}
	columns := []metric{
		{of: func(r *bench.Report) float64 { return phaseOf(r, "publish").PerSecond }},
		cpu("", "publish"),
		acknowledged(func(l *bench.Latency) float64 { return l.P50 }),
		acknowledged(func(l *bench.Latency) float64 { return l.P99 }),
	}
	var b strings.Builder
	b.WriteString("| broker | pairs | in flight | messages/s | CPU us per message | PUBACK p50 | " +
		"p99 |\n|---|--:|--:|--:|--:|--:|--:|\n")
	for _, window := range durableWindows {
		for _, pairs := range durablePairs {
			s := durableScenario(pairs, window)
			for _, p := range peers {
				fmt.Fprintf(&b, "| %s | %d | %d |", p.label(), pairs, window)
				for _, m := range columns {
					b.WriteString(l.cell(&s, p, m))
				}
				b.WriteString("\n")
			}
		}
	}
	return b.String()
}
