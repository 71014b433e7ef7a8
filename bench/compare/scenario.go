package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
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
	// countsFaults says that 0 is a result, and that the figure is that of the worst round.
	countsFaults bool
}

// format returns a value of the metric as text.
func (m *metric) format(v float64) string {
	if m.countsFaults {
		return grouped(int(v))
	}
	return figure(v)
}

// scenario is a load, by default a run of unio bench.
type scenario struct {
	name    string // is unique among all pages, because it identifies the results
	args    []string
	metrics []metric

	timed  bool          // runs for a time, see lab.duration, and not for a number of messages
	length time.Duration // the time of a timed run, if it is longer than usual
	warmUp time.Duration // the warm-up of a timed run, if it is longer than usual
	repeat repetition
	// settle is the flag of unio bench that makes it wait before it measures memory.
	settle string

	needs  features         // A broker without them does not run the scenario.
	stored bool             // A broker that has persistence uses it.
	by     func(*peer) bool // selects the brokers that run the scenario; nil: all

	loadEnv []string // is added to the environment of unio bench

	// beside is another run of unio bench at the same time. It must have reached besidePhase.
	beside, besidePhase string
	// run replaces the run of unio bench, and starts the broker itself. It may be nil.
	run func(l *lab, ctx context.Context, p *peer) (*bench.Report, error)
}

func (s *scenario) appliesTo(p *peer) bool {
	return p.can.has(s.needs) && (s.by == nil || s.by(p))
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

// delay returns a figure of the latency of messages that no chart shows.
func delay(name string, of func(*bench.Latency) float64) metric {
	return metric{name: name, unit: "us", of: func(r *bench.Report) float64 {
		if l := phaseOf(r, "publish").Latency; l != nil {
			return of(l)
		}
		return 0
	}}
}

// reportOf returns a report with the figures of a load that is not unio bench.
func reportOf(publish bench.Phase) *bench.Report {
	publish.Name = "publish"
	return &bench.Report{Phases: []bench.Phase{publish}}
}

func args(text string) []string { return strings.Fields(text) }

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
	if s.run != nil {
		report, err := s.run(l, ctx, p)
		return outcome{report, err}
	}
	needs := s.needs
	if s.stored {
		needs |= p.can & withPersistence
	}
	r, err := l.start(ctx, p, needs)
	if err != nil {
		return outcome{err: err}
	}
	defer r.halt()
	r.loadEnv = s.loadEnv
	if s.beside != "" {
		end, err := l.background(ctx, r, s.beside, s.besidePhase)
		if err != nil {
			return outcome{err: err}
		}
		defer end()
	}
	a := slices.Clone(s.args)
	if s.timed {
		a = append(a, "--for", l.duration(s.length).String(),
			"--warmup", max(s.warmUp, usualWarmUp).String())
	}
	if s.settle != "" {
		a = append(a, s.settle, l.settleTime().String())
	}
	report, err := l.load(ctx, r, a, runTimeout)
	return outcome{report, err}
}

// duration returns how long a timed run measures that asks for at least a length.
func (l *lab) duration(length time.Duration) time.Duration {
	if l.quick {
		return 400 * time.Millisecond
	}
	return max(length, time.Second)
}

// settleTime returns how long a broker has to free memory before that is measured. Unio does so
// within ten seconds of its last work, which is to note the new clients a second or two after them.
func (l *lab) settleTime() time.Duration {
	if l.quick {
		return time.Second
	}
	return 16 * time.Second
}

const (
	usualWarmUp = 200 * time.Millisecond // precedes a timed run
	runTimeout  = 150 * time.Second      // is how long a run may take
)

// load runs unio bench against a running broker, on the core for the load.
func (l *lab) load(
	ctx context.Context, r *running, a []string, timeout time.Duration,
) (*bench.Report, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	a = slices.Concat([]string{"-c", strconv.Itoa(l.loadCore), l.unio, "bench"}, a, r.target())
	a = append(a, "--pid", strconv.Itoa(r.pid), "--json", "--quiet", "--patience", "5s")
	cmd := exec.CommandContext(ctx, "taskset", a...)
	cmd.Env = append(cmd.Environ(), r.loadEnv...)
	out, err := cmd.Output()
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
		err = fmt.Errorf("not finished after %v", timeout)
	}
	return &report, err
}

// background starts another unio bench, and waits until it prints the name of a phase. The returned
// function ends it. It runs with a lower priority than the load that is measured, because both
// share a core.
func (l *lab) background(
	ctx context.Context, r *running, text, phase string,
) (end func(), err error) {
	a := append([]string{"-i", "0", "taskset", "-c", strconv.Itoa(l.loadCore), l.unio, "bench"},
		args(text)...)
	cmd := exec.CommandContext(ctx, "chrt", append(a, r.target()...)...)
	progress, err := cmd.StderrPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	end = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
	seen := make(chan error, 1)
	go func() {
		buffer, told := make([]byte, 4096), false
		for text := ""; ; {
			n, err := progress.Read(buffer)
			if text += string(buffer[:n]); !told && strings.Contains(text, phase) {
				told = true
				seen <- nil
			}
			if err != nil {
				if !told {
					seen <- fmt.Errorf("the load beside it ended: %s", strings.TrimSpace(text))
				}
				return
			}
		}
	}()
	select {
	case err = <-seen:
	case <-time.After(runTimeout):
		err = fmt.Errorf("the load beside it is not there after %v", runTimeout)
	}
	if err != nil {
		end()
		return nil, err
	}
	return end, nil
}
