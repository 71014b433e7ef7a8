package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/uniomq/unio/internal/cli/bench"
)

// This file measures the brokers with the load tools of other projects: mosquitto_pub and
// mosquitto_sub from Debian's mosquitto-clients, and tsung.

// trial is a load by one of these tools.
type trial struct {
	name, unit string
	memory     bool // measures the broker's memory, not its CPU time
	stored     bool // Unio stores the data on the disk, and syncs it
	// run calls begin when the measurement is to begin. It returns how many units, such as messages
	// or connections, the broker has served since then. Programs that run has started may still run
	// until c ends.
	run workload
}

func trials(quick bool) []trial {
	lines, users, many := 20_000, 2000, 100_000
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
			run: filters(many),
		},
		{
			name: grouped(many) + " filters by mosquitto_sub -E -c: memory", unit: "filter, bytes",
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
			unit: "message", run: retain,
		},
		{name: "the same: memory", unit: "message, bytes", memory: true, run: retain},
		{
			name: "the same, sent to one mosquitto_sub", unit: "message",
			run: prepared(retain, readers(1, many/20*20, "-t", "second/#")),
		},
		{
			name: "mosquitto_pub -l to 10 offline sessions, QoS 1, synced by Unio",
			unit: "message", stored: true, run: offline(10, lines/2, false),
		},
		{
			name: "the same: drained by mosquitto_sub", unit: "message", stored: true,
			run: offline(10, lines/2, true),
		},
	}
}

const secondText = "# Third-party clients\n\n`make second` measures the broker's CPU time in " +
	"microseconds, or its memory, under load from\nmosquitto_pub, mosquitto_sub and tsung. These " +
	"are slower than `unio bench`, so the broker sleeps and\nwakes more often, and the " +
	"differences shrink. Figures are medians. Below 1 in the last column, Unio loses.\n\n"

// secondReport measures all trials, and writes second.md.
func (l *lab) secondReport(ctx context.Context) error {
	var b strings.Builder
	b.WriteString(secondText + l.machine() + "\n" + l.brokers() +
		"\n| load | per | " + strings.Join(l.names(), " | ") +
		" | mosquitto / Unio |\n|---|---|" + strings.Repeat("--:|", len(l.peers)+1) + "\n")
	for _, t := range trials(l.quick) {
		if !strings.Contains(t.name, l.only) {
			continue
		}
		found := map[string][]float64{}
		var trouble strings.Builder
		for round := range l.rounds {
			for _, p := range l.peers {
				v, err := l.try(ctx, p, &t)
				if ctx.Err() != nil {
					return ctx.Err()
				}
				fmt.Fprintf(l.log, "round %d  %-80s %-10s %s  %v\n",
					round+1, t.name, p.name, figure(v), err)
				if err != nil {
					fmt.Fprintf(&trouble, "\n%s: %s\n", p.name, firstLine(err.Error()))
					continue
				}
				found[p.name] = append(found[p.name], v)
			}
		}
		fmt.Fprintf(&b, "| %s | %s |", t.name, t.unit)
		medians := map[string]float64{}
		for _, p := range l.peers {
			v, ok := medianOf(found[p.name])
			if medians[p.name] = v; ok {
				fmt.Fprintf(&b, " %s |", figure(v))
			} else {
				b.WriteString(" - |")
			}
		}
		if medians["unio"] > 0 && medians["mosquitto"] > 0 {
			fmt.Fprintf(&b, " %.2f |", medians["mosquitto"]/medians["unio"])
		} else {
			b.WriteString(" - |")
		}
		b.WriteString("\n")
		fmt.Fprint(l.log, trouble.String())
	}
	return l.write("second.md", b.String())
}

// try starts a broker and runs one trial. It returns the broker's CPU time in microseconds, or its
// memory in bytes, for each unit that it has served.
func (l *lab) try(ctx context.Context, p *peer, t *trial) (float64, error) {
	if t.stored && p.name == "unio" {
		p = persistent(p, "always")
	}
	r, err := l.start(ctx, p)
	if err != nil {
		return 0, err
	}
	defer r.halt()
	used := func() (float64, error) {
		if t.memory {
			n, err := bench.ResidentBytes(r.pid)
			return float64(n), err
		}
		d, err := bench.CPUTime(r.pid)
		return float64(d.Nanoseconds()) / 1000, err
	}
	_, port, _ := strings.Cut(r.addr, ":")
	c := newPrograms(ctx, l, port)
	defer c.stopAll()
	var before float64
	served, err := t.run(c, func() (err error) {
		before, err = used()
		return err
	})
	if err != nil {
		return 0, errors.Join(err, c.Err())
	}
	after, err := used()
	if err != nil {
		return 0, err
	}
	if served == 0 {
		return 0, errors.New("nothing was served")
	}
	return (after - before) / float64(served), nil
}
