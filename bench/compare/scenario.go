package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/cli/bench"
)

// metric is one figure of a scenario, and one line of the table. A lower value is always better.
type metric struct {
	name  string
	unit  string
	chart string // the chart that shows it
	of    func(r *bench.Report) float64
}

// scenario is a run of unio bench.
type scenario struct {
	name  string
	args  []string
	timed bool // runs for a time, see lab.duration, and not for a number of messages
	setup
	metrics []metric
}

// setup is what a scenario needs beyond a plain listener.
type setup struct {
	stored bool   // Unio stores the data on the disk, and syncs it
	scheme string // "ws" or "mqtts"; empty: plain TCP
	beside string // another run of unio bench at the same time
}

// in returns the scenario as it runs in a round. Memory takes long to settle, and does not depend
// on the machine's noise, so only the first round measures it.
func (s scenario) in(round int) scenario {
	if i := slices.Index(s.args, "12s"); round > 0 && i > 0 {
		s.args = slices.Delete(slices.Clone(s.args), i-1, i+1)
		s.metrics = slices.DeleteFunc(slices.Clone(s.metrics),
			func(m metric) bool { return m.chart == chartMemory })
	}
	return s
}

// The charts.
const (
	chartCPU     = "cpu"
	chartLatency = "latency"
	chartMemory  = "memory"
)

func phaseOf(r *bench.Report, name string) *bench.Phase {
	for i := range r.Phases {
		if r.Phases[i].Name == name {
			return &r.Phases[i]
		}
	}
	return &bench.Phase{}
}

func cpu(name, phase string) metric {
	return metric{name: name, unit: "CPU us", chart: chartCPU, of: func(r *bench.Report) float64 {
		return phaseOf(r, phase).BrokerMicrosEach
	}}
}

func memory(name, phase string) metric {
	return metric{name: name, unit: "bytes", chart: chartMemory, of: func(r *bench.Report) float64 {
		return phaseOf(r, phase).MemoryEach
	}}
}

func latency(name, phase string) metric {
	return metric{name: name, unit: "us", chart: chartLatency, of: func(r *bench.Report) float64 {
		if l := phaseOf(r, phase).Latency; l != nil {
			return l.P99
		}
		return 0
	}}
}

func args(text string) []string { return strings.Fields(text) }

// firstBatched is the name of the first scenario whose clients send in batches.
const firstBatched = "one-to-one QoS 0, 16 bytes, windows of 20"

// scenarios returns the scenarios of the comparison: those of a fleet, then the batched ones.
func scenarios(quick bool) []scenario {
	// many is the number of filters, retained messages and queued messages
	many, idle := 100_000, 5000
	if quick {
		many, idle = 5000, 1000
	}
	fleet := []scenario{
		{
			"1000 pairs, 5 messages/s each, QoS 0",
			args("one-to-one --pairs 1000 --rate 5000"), true,
			setup{},
			[]metric{
				cpu("per message", "publish"),
				latency("p99 latency", "publish"),
			},
		},
		{
			"100 pairs, 10 messages/s each, QoS 1", args("one-to-one -q 1 --rate 1000"),
			true,
			setup{},
			[]metric{latency("p99 latency", "publish")},
		},
		{
			"200 pairs, one message in flight each, QoS 0",
			args("one-to-one --pairs 200 --window 1"), true,
			setup{},
			[]metric{cpu("per message", "publish")},
		},
		{
			"1000 publishers to a shared group of one, QoS 0", args("shared --subscribers 1"), true,
			setup{},
			[]metric{cpu("per message", "publish")},
		},
		{
			"1000 publishers to a shared group of one, QoS 1", args("shared --subscribers 1 -q 1"),
			true,
			setup{},
			[]metric{cpu("per message", "publish")},
		},
		{
			grouped(idle) + " idle connections with a subscription each",
			args("idle --for 12s --connections " + strconv.Itoa(idle)), false,
			setup{},
			[]metric{
				memory("per connection, after 12 seconds", "hold"),
				cpu("to connect and subscribe", "connect"),
			},
		},
		{
			"connect and disconnect", args("connect"), true,
			setup{},
			[]metric{
				cpu("per connection", "connect"),
				latency("p99 time to CONNACK", "connect"),
			},
		},
	}
	batched := []scenario{
		{
			firstBatched, args("one-to-one --size 16"), true,
			setup{},
			[]metric{cpu("per message", "publish")},
		},
		{
			"one-to-one QoS 1, 64 bytes, windows of 20", args("one-to-one -q 1"), true,
			setup{},
			[]metric{cpu("per message", "publish")},
		},
		{
			"one-to-one QoS 2, 64 bytes, windows of 20", args("one-to-one -q 2"), true,
			setup{},
			[]metric{cpu("per message", "publish")},
		},
		{"fan-out 1 to 1000, QoS 0", args("fan-out"), true, setup{}, []metric{
			cpu("per message", "publish"),
		}},
		{"fan-out 1 to 1000, QoS 1", args("fan-out -q 1"), true, setup{}, []metric{
			cpu("per message", "publish"),
		}},
		{
			grouped(many) + " filters, exact and wildcard",
			args("wildcards --settle 12s --filters " + strconv.Itoa(many)), true,
			setup{},
			[]metric{
				cpu("per message", "publish"),
				cpu("per subscription", "subscribe"),
				memory("per filter, after 12 seconds", "subscribe"),
			},
		},
		{
			grouped(many) + " retained messages",
			args("retained --settle 12s -n " + strconv.Itoa(many)), false,
			setup{},
			[]metric{
				cpu("to store", "store"), cpu("to send", "send"),
				memory("per message, after 12 seconds", "store"),
			},
		},
		{
			"offline queues, " + grouped(many) + " messages QoS 1",
			args("offline -q 1 -n " + strconv.Itoa(many)), false,
			setup{},
			[]metric{cpu("to queue", "queue"), cpu("to drain", "drain")},
		},
		{
			"offline queues, synced to disk by Unio only",
			args("offline -q 1 -n " + strconv.Itoa(many)), false,
			setup{stored: true},
			[]metric{cpu("to queue", "queue"), cpu("to drain", "drain")},
		},
	}
	return slices.Concat(fleet, latencyScenarios(), layerScenarios(idle), batched, sizeScenarios())
}

// grouped returns a number as text, with commas between groups of three digits.
func grouped(n int) string {
	s := strconv.Itoa(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// outcome is the result of one run.
type outcome struct {
	report *bench.Report
	err    error
}

// measure starts a broker and runs a scenario against it.
func (l *lab) measure(ctx context.Context, p *peer, s *scenario) outcome {
	if s.stored && p.name == "unio" {
		p = persistent(p, "always")
	}
	if s.scheme != "" {
		if p.name != "unio" && p.name != "mosquitto" {
			return outcome{report: new(bench.Report)}
		}
		p = layered(p, s.scheme)
	}
	r, err := l.start(ctx, p)
	if err != nil {
		return outcome{err: err}
	}
	defer r.halt()
	a := slices.Clone(s.args)
	if s.scheme != "" {
		r.addr = s.scheme + "://" + r.addr
		a = append(a, "--cafile", filepath.Join(r.dir, pemFile))
	}
	if s.beside != "" {
		end, err := l.background(ctx, r, s.beside, "publish")
		if err != nil {
			return outcome{err: err}
		}
		defer end()
	}
	if s.timed {
		a = append(a, "--for", l.duration().String(), "--warmup", (l.duration() / 4).String())
	}
	report, err := l.load(ctx, r, a)
	return outcome{report, err}
}

// duration returns how long a timed run measures.
func (l *lab) duration() time.Duration {
	if l.quick {
		return 400 * time.Millisecond
	}
	return 1500 * time.Millisecond
}

// runTimeout is how long a run may take.
const runTimeout = 90 * time.Second

// load runs unio bench against a running broker, on the core for the load.
func (l *lab) load(ctx context.Context, r *running, a []string) (*bench.Report, error) {
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	a = append([]string{"-c", strconv.Itoa(l.loadCore), l.unio, "bench"}, a...)
	a = append(a, "--broker", r.addr, "--pid", strconv.Itoa(r.pid), "--json", "--quiet",
		"--patience", "5s")
	out, err := exec.CommandContext(ctx, "taskset", a...).Output()
	var report bench.Report
	if len(out) > 0 {
		if jsonErr := json.Unmarshal(out, &report); jsonErr != nil {
			return nil, jsonErr
		}
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = errors.New(strings.TrimPrefix(strings.TrimSpace(string(exit.Stderr)), "Error: "))
	}
	if ctx.Err() != nil {
		err = fmt.Errorf("not finished after %v", runTimeout)
	}
	return &report, err
}
