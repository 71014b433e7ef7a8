package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/cli/bench"
)

// section is a table of README.md, with the text above it.
type section struct {
	text      string
	scenarios []scenario
}

func sections(quick bool) []section {
	// many is the number of filters, retained messages and queued messages
	many, idle := 100_000, 5000
	if quick {
		many, idle = 5000, 1000
	}
	fleet := slices.Concat(fleetScenarios(idle), latencyScenarios(), layerScenarios(idle))
	for i, s := range fleet {
		if slices.ContainsFunc(s.metrics, func(m metric) bool { return m.chart == chartLatency }) {
			fleet[i].repeat = latencyRounds
		}
	}
	return []section{
		{fleetText, fleet},
		{batchedText, slices.Concat(batchedScenarios(many), sizeScenarios())},
		{stormText, []scenario{stormScenario(quick)}},
		{suiteText, suiteScenarios(quick)},
	}
}

// scenarios returns the scenarios of README.md.
func scenarios(quick bool) []scenario {
	var all []scenario
	for _, s := range sections(quick) {
		all = append(all, s.scenarios...)
	}
	return all
}

// timed returns a scenario that runs for a time.
func timed(name, load string, metrics ...metric) scenario {
	return scenario{name: name, args: args(load), timed: true, metrics: metrics}
}

// The metrics of most scenarios.
var (
	perMessage = cpu("per message", "publish")
	p99Latency = latency("p99 latency", "publish")
)

func fleetScenarios(idle int) []scenario {
	fleet := timed("1000 pairs, 5 messages/s each, QoS 0", "one-to-one --pairs 1000 --rate 5000",
		perMessage, p99Latency)
	return []scenario{
		fleet,
		timed("100 pairs, 10 messages/s each, QoS 1", "one-to-one -q 1 --rate 1000", p99Latency),
		rateScenario(1000),
		timed("200 pairs, one message in flight each, QoS 0", "one-to-one --pairs 200 --window 1",
			perMessage),
		timed("1000 publishers to a shared group of one, QoS 0", "shared --subscribers 1",
			perMessage),
		timed("1000 publishers to a shared group of one, QoS 1", "shared --subscribers 1 -q 1",
			perMessage),
		{
			name: grouped(idle) + " idle connections with a subscription each",
			args: args("idle --connections " + strconv.Itoa(idle)), settle: "--for",
			metrics: []metric{
				memory("per connection, after 16 seconds", "hold"),
				cpu("to connect and subscribe", "connect"),
			},
		},
		timed("connect and disconnect", "connect",
			cpu("per connection", "connect"), latency("p99 time to CONNACK", "connect")),
		{
			name: "one message by unio pub, or by mosquitto_pub", run: (*lab).publishOnce,
			by: func(p *peer) bool { return p.name == "unio" || p.name == "mosquitto" },
			metrics: []metric{{name: "per call", unit: "ms", of: func(r *bench.Report) float64 {
				return phaseOf(r, "publish").Seconds * 1000
			}}},
		},
	}
}

// publishOnce measures how long a call of a broker's command for publishing takes, in the loop of a
// script. The broker is Unio for both commands.
func (l *lab) publishOnce(ctx context.Context, p *peer) (*bench.Report, error) {
	const calls = 20
	r, err := l.start(ctx, l.peers[0], 0)
	if err != nil {
		return nil, err
	}
	defer r.halt()
	command := []string{"mosquitto_pub"}
	if p.name == "unio" {
		command = []string{p.binary, "pub"}
	}
	host, port, _ := strings.Cut(r.addr, ":")
	command = append(command, "-h", host, "-p", port, "-t", "once", "-m", "on")
	c := newPrograms(ctx, l, port)
	defer c.stopAll()
	began := time.Now()
	loop := []string{"-ec", strings.Repeat(`"$@";`, calls), "sh"}
	script, err := c.start(nil, nil, "sh", append(loop, command...)...)
	if err != nil {
		return nil, err
	}
	err = c.wait(script)
	return reportOf(bench.Phase{Seconds: time.Since(began).Seconds() / calls}), err
}

func latencyScenarios() (all []scenario) {
	p50 := delay("p50 latency", func(l *bench.Latency) float64 { return l.P50 })
	for _, qos := range []string{"0", "1"} {
		all = append(all, timed("100 pairs, 100 messages/s each, QoS "+qos,
			"one-to-one --rate 10000 -q "+qos, perMessage, p50, p99Latency))
	}
	return append(all,
		noNeighbour.bystander(), floodingNeighbour.bystander(), floodedNeighbour.bystander())
}

func layerScenarios(idle int) []scenario {
	connect := func(name string, layer features, more string) scenario {
		return scenario{
			name: "connect and disconnect, " + name, args: args("connect " + more), timed: true,
			needs: layer, metrics: []metric{cpu("per connection", "connect")},
		}
	}
	hold := func(name string, layer features) scenario {
		return scenario{
			name: grouped(idle) + " idle connections, " + name, needs: layer,
			args: args("idle --connections " + strconv.Itoa(idle)), settle: "--for",
			metrics: []metric{memory("per connection, after 16 seconds", "hold")},
		}
	}
	// A broker whose TLS library knows ML-KEM pays for it in the other rows.
	classic := connect("TLS with X25519", withTLS, "")
	classic.loadEnv = []string{"GODEBUG=tlsmlkem=0"}
	return []scenario{
		connect("WebSocket", withWebSocket, ""), connect("TLS", withTLS, ""), classic,
		connect("resumed TLS", withTLS, "--resume"),
		hold("WebSocket", withWebSocket), hold("TLS", withTLS),
	}
}

func batchedScenarios(many int) []scenario {
	offline := args("offline -q 1 -n " + strconv.Itoa(many))
	queueAndDrain := []metric{cpu("to queue", "queue"), cpu("to drain", "drain")}
	return []scenario{
		timed("one-to-one QoS 0, 16 bytes, windows of 20", "one-to-one --size 16", perMessage),
		timed("one-to-one QoS 1, 64 bytes, windows of 20", "one-to-one -q 1", perMessage),
		timed("one-to-one QoS 2, 64 bytes, windows of 20", "one-to-one -q 2", perMessage),
		timed("fan-out 1 to 1000, QoS 0", "fan-out", perMessage),
		timed("fan-out 1 to 1000, QoS 1", "fan-out -q 1", perMessage),
		{
			name: grouped(many) + " filters, exact and wildcard", timed: true,
			args: args("wildcards --filters " + strconv.Itoa(many)), settle: "--settle",
			metrics: []metric{
				perMessage, cpu("per subscription", "subscribe"),
				memory("per filter, after 16 seconds", "subscribe"),
			},
		},
		{
			name: grouped(many) + " retained messages",
			args: args("retained -n " + strconv.Itoa(many)), settle: "--settle",
			metrics: []metric{
				cpu("to store", "store"), cpu("to send", "send"),
				memory("per message, after 16 seconds", "store"),
			},
		},
		{
			name: "offline queues, " + grouped(many) + " messages QoS 1", args: offline,
			metrics: queueAndDrain,
		},
		{
			name: "offline queues, synced to disk by Unio only", args: offline, stored: true,
			metrics: queueAndDrain,
		},
	}
}

func sizeScenarios() (all []scenario) {
	for _, s := range []struct {
		name         string
		size, window int
	}{
		{"4 KiB", 4 << 10, 20},
		{"64 KiB", 64 << 10, 4},
		{"256 KiB", 256 << 10, 4},
		{"1 MB", 1e6, 4},
	} {
		all = append(all, timed(
			fmt.Sprintf("10 pairs QoS 1, %s, windows of %d", s.name, s.window),
			fmt.Sprintf("one-to-one -q 1 --pairs 10 --size %d --window %d", s.size, s.window),
			perMessage))
	}
	return all
}
