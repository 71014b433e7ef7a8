package main

import (
	"context"
	"fmt"
	"os/exec"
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
	"message or subscription, in microseconds.\n\n"

// growthReport measures how costs grow, and fairness, and writes growth.md.
func (l *lab) growthReport(ctx context.Context) error {
	var b strings.Builder
	b.WriteString(growthText + l.machine() + "\n" + l.brokers())
	for _, s := range sweeps(l.quick) {
		text, err := l.sweep(ctx, &s)
		if err != nil {
			return err
		}
		b.WriteString(text)
	}
	text, err := l.fairness(ctx)
	if err != nil {
		return err
	}
	b.WriteString(text)
	return l.write("growth.md", b.String())
}

// sweep measures a sweep, writes its chart, and returns its section of the page.
func (l *lab) sweep(ctx context.Context, s *sweep) (string, error) {
	var b strings.Builder
	fmt.Fprintf(&b, "\n## %s\n\n![%s](growth-%s.svg)\n\n| %s |", s.title, s.title, s.name, s.x)
	for _, n := range s.steps {
		fmt.Fprintf(&b, " %s |", grouped(n))
	}
	b.WriteString("\n|---|" + strings.Repeat("--:|", len(s.steps)) + "\n")
	var curves []curve
	var trouble []string
	rows := map[string]string{}
	for _, p := range l.peers {
		found := make([]curve, len(s.metrics))
		for i, m := range s.metrics {
			found[i].name = p.name + ", " + m.name
		}
		for _, n := range s.steps {
			o := l.step(ctx, p, s, n)
			if ctx.Err() != nil {
				return "", ctx.Err()
			}
			l.tell(0, &scenario{name: s.name + " " + grouped(n), metrics: s.metrics}, p, o)
			if o.err != nil {
				trouble = append(trouble,
					fmt.Sprintf("%s with %s: %s", p.name, grouped(n), firstLine(o.err.Error())))
			}
			for i, m := range s.metrics {
				cell := " - |"
				if o.err == nil && m.of(o.report) > 0 {
					found[i].points = append(found[i].points, point{float64(n), m.of(o.report)})
					cell = " " + figure(m.of(o.report)) + " |"
				}
				rows[found[i].name] += cell
			}
		}
		curves = append(curves, found...)
	}
	for _, c := range curves {
		fmt.Fprintf(&b, "| %s |%s\n", c.name, rows[c.name])
	}
	for _, t := range trouble {
		fmt.Fprintf(&b, "\nDid not work: %s\n", t)
	}
	return b.String(), l.write("growth-"+s.name+".svg", lineChart(s.title, s.x, "CPU us", curves))
}

// step measures a broker with one of the sweep's numbers.
func (l *lab) step(ctx context.Context, p *peer, s *sweep, n int) outcome {
	sc := scenario{args: s.args(n), timed: s.timed}
	if !s.idle {
		return l.measure(ctx, p, &sc)
	}
	r, err := l.start(ctx, p)
	if err != nil {
		return outcome{err: err}
	}
	defer r.halt()
	end, err := l.background(ctx, r, fmt.Sprintf("idle --connections %d --for 1h", n), "hold")
	if err != nil {
		return outcome{err: err}
	}
	defer end()
	report, err := l.load(ctx, r,
		append(sc.args, "--for", l.duration().String(), "--warmup", "200ms"))
	return outcome{report, err}
}

// background starts another unio bench, and waits until it prints the name of a phase. The returned
// function ends it. It runs with a lower priority than the load that is measured, because both
// share a core.
func (l *lab) background(
	ctx context.Context, r *running, text, phase string,
) (end func(), err error) {
	a := append([]string{"-i", "0", "taskset", "-c", strconv.Itoa(l.loadCore), l.unio, "bench"},
		args(text)...)
	cmd := exec.CommandContext(ctx, "chrt", append(a, "--broker", r.addr)...)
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

const fairnessText = "\n## Fairness\n\nThe p99 latency, in microseconds, of 10 pairs that send " +
	"500 messages/s in total at QoS 1, next to a\nnoisy neighbour. More than twice the first " +
	"column is unfair. The neighbour's load generator shares a\ncore with theirs, at the lowest " +
	"priority (`chrt -i 0`), and causes a part of the delay.\n\n"

// fairness measures the latency of a few clients, and returns the section about it. It measures
// them alone, while another publisher sends as fast as it can, and while other subscribers do not
// read.
func (l *lab) fairness(ctx context.Context) (string, error) {
	disturbances := []struct{ name, args, phase string }{
		{"alone", "", ""},
		{
			"with one flooding publisher",
			flood, "publish",
		},
		{
			"with 1 MB/s to one stalled subscriber",
			"slow --size 1000 --rate 1000 --for 1h --warmup 0", "publish",
		},
		{
			"with a flood of 4 KiB messages to 30 stalled subscribers",
			"slow --subscribers 30 -q 1 --size 4096 --for 1h --warmup 0", "publish",
		},
	}
	var b strings.Builder
	b.WriteString(fairnessText + "| broker |")
	for _, d := range disturbances {
		fmt.Fprintf(&b, " %s |", d.name)
	}
	b.WriteString("\n|---|" + strings.Repeat("--:|", len(disturbances)) + "\n")
	for _, p := range l.peers {
		fmt.Fprintf(&b, "| %s |", p.name)
		alone := 0.0
		for _, d := range disturbances {
			p99, err := l.bystander(ctx, p, d.args, d.phase)
			if ctx.Err() != nil {
				return "", ctx.Err()
			}
			fmt.Fprintf(l.log, "fairness  %-60s %-10s  p99 %s us  %v\n",
				d.name, p.name, figure(p99), err)
			switch {
			case err != nil:
				fmt.Fprintf(&b, " %s |", firstLine(err.Error()))
			case d.args == "":
				alone = p99
				fmt.Fprintf(&b, " %s |", figure(p99))
			default:
				fmt.Fprintf(&b, " %s (%.1f times) |", figure(p99), p99/alone)
			}
		}
		b.WriteString("\n")
	}
	return b.String(), nil
}

func (l *lab) bystander(ctx context.Context, p *peer, disturbance, phase string) (float64, error) {
	var all []float64
	for range l.rounds {
		r, err := l.start(ctx, p)
		if err != nil {
			return 0, err
		}
		end := func() {}
		if disturbance != "" {
			if end, err = l.background(ctx, r, disturbance, phase); err != nil {
				r.halt()
				return 0, err
			}
		}
		report, err := l.load(ctx, r, args(
			"one-to-one --pairs 10 -q 1 --rate 500 --warmup 200ms --for "+(2*l.duration()).String(),
		))
		end()
		r.halt()
		if err != nil {
			return 0, err
		}
		all = append(all, latency("", "publish").of(report))
	}
	v, _ := medianOf(all)
	return v, nil
}
