package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/cli/bench"
)

// This file measures the brokers with the load tools of other projects: mosquitto_pub and
// mosquitto_sub from Debian's mosquitto-clients, and tsung.

// trial is a load by one of these tools.
type trial struct {
	name, unit string
	memory     bool // the page also shows the broker's memory
	stored     bool // Unio stores the data on the disk, and syncs it
	// run calls begin when the measurement is to begin. It returns how many units, such as messages
	// or connections, the broker has served since then. Programs that run has started may still run
	// until c ends.
	run workload
}

func trials(quick bool) []trial {
	lines, users, many := 6000, 600, 100_000
	if quick {
		lines, users, many = 2000, 200, 2000
	}
	const publishes = `<for from="1" to="%d" var="i"><request subst="true"><mqtt type="publish" topic="second/%%%%_tsung_userid%%%%%s" qos="%d" retained="%v">` +
		`sixteen bytes of.</mqtt></request>%s</for>`
	publish := func(times int, level string, qos int, retain bool, behind string) string {
		return fmt.Sprintf(publishes, times, level, qos, retain, behind)
	}
	retain := tsungLoad(20, 200, publish(many/20, "/%%_i%%", 0, true, ""), "mqtt_published")
	return []trial{
		{
			name: "mosquitto_pub -l to mosquitto_sub, 10 pairs, QoS 0", unit: "message",
			run: separate(10, 1, lines, 0),
		},
		{
			name: "mosquitto_pub -l to mosquitto_sub, 10 pairs, QoS 1", unit: "message",
			run: separate(10, 1, lines, 1),
		},
		{
			name: "mosquitto_pub -l to mosquitto_sub, 10 pairs, QoS 2", unit: "message",
			run: separate(10, 1, lines/2, 2),
		},
		{
			name: "tsung: each client publishes 20 times at QoS 1, then leaves", unit: "message",
			run: tsungLoad(users, 200, publish(20, "", 1, false, ""), "mqtt_published"),
		},
		{
			name: "tsung: 500 clients publish 10 times a second each, to one mosquitto_sub",
			unit: "message",
			run:  tsungToSubscriber(500, publish(30, "", 0, false, `<thinktime value="0.1"/>`)),
		},
		{
			name: "one mosquitto_pub -l to 100 mosquitto_sub, QoS 0", unit: "message",
			run: separate(1, 100, lines/5, 0),
		},
		{
			name: "one mosquitto_pub -l to 100 mosquitto_sub, QoS 1", unit: "message",
			run: separate(1, 100, lines/10, 1),
		},
		{
			name: "30 mosquitto_pub -l to a shared group of one mosquitto_sub, QoS 0",
			unit: "message", run: shared(30, lines/3, 0),
		},
		{
			name: "30 mosquitto_pub -l to a shared group of one mosquitto_sub, QoS 1",
			unit: "message", run: shared(30, lines/6, 1),
		},
		{
			name: grouped(many) + " filters by mosquitto_sub -E -c: to subscribe", unit: "filter",
			memory: true, run: filters(many),
		},
		{
			name: "mosquitto_pub -l beside " + grouped(many) + " filters, 10 pairs, QoS 0",
			unit: "message", run: prepared(filters(many), separate(10, 1, lines, 0)),
		},
		{
			name: "tsung: connect and disconnect", unit: "connection",
			run: tsungLoad(users, 200, "", usersDone),
		},
		{
			name: "tsung: 20 clients store " + grouped(many) + " retained messages",
			unit: "message", memory: true, run: retain,
		},
		{
			name: "these retained messages, sent to one mosquitto_sub", unit: "message",
			run: prepared(retain, readers(1, many/20*20, "-t", "second/#")),
		},
		{
			name: "mosquitto_pub -l to 10 offline sessions, QoS 1, synced by Unio",
			unit: "message", stored: true, run: offline(10, lines/2, false),
		},
		{
			name: "these sessions, drained by mosquitto_sub", unit: "message", stored: true,
			run: offline(10, lines/2, true),
		},
	}
}

const secondText = "# Third-party clients\n\n`make second` measures the broker's CPU time in " +
	"microseconds, or its memory, under load from\nmosquitto_pub, mosquitto_sub and tsung. These " +
	"are slower than `unio bench`, so the broker sleeps and\nwakes more often, and the " +
	"differences shrink. Figures are medians. Below 1 in the last column, Unio loses.\nAll of " +
	"these are long loads.\n\n"

func secondScenarios(quick bool) []scenario {
	var all []scenario
	for _, t := range trials(quick) {
		s := scenario{
			name: t.name, repeat: longRounds, metrics: []metric{cpu("per "+t.unit, "publish")},
			run: func(l *lab, ctx context.Context, p *peer) (*bench.Report, error) {
				return l.try(ctx, p, &t)
			},
		}
		if t.memory {
			s.metrics = append(s.metrics, memory("per "+t.unit, "publish"))
		}
		all = append(all, s)
	}
	return all
}

// secondReport measures all trials, and writes second.md.
func (l *lab) secondReport(ctx context.Context) error {
	all := secondScenarios(l.quick)
	if err := l.measureAll(ctx, all, l.peers); err != nil {
		return err
	}
	return l.write("second.md", secondText+l.machine()+"\n"+l.brokers()+"\n"+
		l.table(l.lines(all))+l.failures(all, l.peers))
}

// try starts a broker and runs one trial. It reports the broker's CPU time and memory for each unit
// that it has served.
func (l *lab) try(ctx context.Context, p *peer, t *trial) (*bench.Report, error) {
	var needs features
	if t.stored {
		needs = p.can & withPersistence
	}
	r, err := l.start(ctx, p, needs)
	if err != nil {
		return nil, err
	}
	defer r.halt()
	_, port, _ := strings.Cut(r.addr, ":")
	c := newPrograms(ctx, l, port)
	defer c.stopAll()
	var before usage
	served, err := t.run(c, func() (err error) {
		before, err = usageOf(r.pid)
		return err
	})
	if err != nil {
		return nil, errors.Join(err, c.Err())
	}
	after, err := usageOf(r.pid)
	if err != nil {
		return nil, err
	}
	if served == 0 {
		return nil, errors.New("nothing was served")
	}
	return reportOf(bench.Phase{
		BrokerMicrosEach: (after.cpu - before.cpu).Seconds() * 1e6 / float64(served),
		MemoryEach:       float64(after.memory-before.memory) / float64(served),
	}), nil
}

// usage is the CPU time that a process has used, and its resident memory in bytes.
type usage struct {
	cpu    time.Duration
	memory int64
}

func usageOf(pid int) (usage, error) {
	cpu, cpuErr := bench.CPUTime(pid)
	memory, memoryErr := bench.ResidentBytes(pid)
	return usage{cpu, memory}, errors.Join(cpuErr, memoryErr)
}
