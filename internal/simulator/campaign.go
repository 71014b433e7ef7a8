package simulator

import (
	"context"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/uniomq/unio/internal/simulator/check"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// Campaign plays jobs on all cores.
type Campaign struct {
	Out io.Writer
	// Shrink is how long the first failure of each name may be shrunk. Keep is the folder that then
	// gets its plan.
	Shrink time.Duration
	Keep   string
	// Hunt has known faults that count as failures, to get their stories and shrunk plans.
	Hunt []string
	// Twice plays each job again, and fails unless its clients have seen the same at the same
	// times.
	Twice bool
	// KeepGoing goes on after a failure.
	KeepGoing bool
	// Verbose prints a line for each job, and for each known fault in it. Log prints what the
	// servers have logged.
	Verbose, Log bool

	mu       sync.Mutex // It guards Out and the rest.
	report   report
	failures map[string]bool
}

// Run plays the jobs and prints a report. It returns an error if one of them has failed, or
// if ctx has ended.
func (c *Campaign) Run(ctx context.Context, jobs iter.Seq[Job]) error {
	c.failures = make(map[string]bool)
	workers, ctx := errgroup.WithContext(ctx)
	workers.SetLimit(runtime.GOMAXPROCS(0))
	for job := range jobs {
		if ctx.Err() != nil || c.shouldStop() {
			break
		}
		workers.Go(func() error { return c.play(ctx, job) })
	}
	err := workers.Wait()
	c.report.print(c.Out)
	if err != nil {
		return err
	}
	if len(c.failures) > 0 {
		return fmt.Errorf("%d of %d simulations have failed", c.report.failed, c.report.runs)
	}
	return nil
}

func (c *Campaign) shouldStop() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.failures) > 0 && !c.KeepGoing
}

func (c *Campaign) play(ctx context.Context, job Job) error {
	if c.shouldStop() {
		return nil
	}
	o, err := play(ctx, job.Plan, c.Log)
	if err != nil {
		return fmt.Errorf("%s: %w", job.Name, err)
	}
	for _, f := range o.Known {
		if slices.Contains(c.Hunt, f.Name) {
			o.Failures = append(o.Failures, f)
		}
	}
	if c.Twice || job.twice {
		again, err := play(ctx, job.Plan, false)
		if err != nil {
			return fmt.Errorf("%s: %w", job.Name, err)
		}
		if again.Digest != o.Digest {
			o.Failures = append(o.Failures,
				check.Failure{Name: notRepeatable, Text: "the clients of a second run have seen something else"})
		}
	}
	for _, f := range c.record(job, o) {
		if err := c.shrink(ctx, job, f); err != nil {
			return err
		}
	}
	return nil
}

// record adds an outcome to the report, and returns its failures whose names are new.
func (c *Campaign) record(job Job, o *outcome) (fresh []check.Failure) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.report.add(job, o)
	_, _ = c.Out.Write(o.log)
	if c.Verbose {
		fmt.Fprintf(c.Out, "%s: %.0f s in %.1f s of CPU time, digest %s: %s\n", job.Name,
			o.Simulated.Seconds(), o.cpu.Seconds(), o.Digest, describe(job.Plan))
		for _, f := range o.Known {
			fmt.Fprintf(c.Out, "  known fault %s: %s\n", f.Name, f.Text)
		}
	}
	if job.shows != "" && o.find(job.shows) == nil {
		fmt.Fprintf(c.Out, "%s no longer shows its known fault. If that is mended, remove its "+
			"predicate. If not, get a new plan with: make simulate HUNT=%s\n", job.Name, job.shows)
	}
	for _, f := range o.Failures {
		fmt.Fprintf(c.Out, "FAIL %s: %s: %s\n", job.Name, f.Name, f.Text)
		if !c.failures[f.Name] {
			c.failures[f.Name], fresh = true, append(fresh, f)
		}
	}
	return fresh
}

// shrink prints the story of a failure, from the smallest plan that it finds in time.
func (c *Campaign) shrink(ctx context.Context, job Job, f check.Failure) error {
	small, end := job.Plan, time.Now().Add(c.Shrink)
	if c.Shrink > 0 && f.Name != hang && f.Name != notRepeatable {
		small = plan.Shrink(job.Plan, f.Suspects, func(p *plan.Plan) (failed, stop bool) {
			o, err := play(ctx, p, false)
			failed = err == nil && o.find(f.Name) != nil
			if failed {
				f = *o.find(f.Name)
			}
			return failed, err != nil || time.Now().After(end)
		})
	}
	replay := "make simulate"
	if slices.Contains(c.Hunt, f.Name) {
		replay += " HUNT=" + f.Name
	} else if f.Name == notRepeatable {
		replay += " TWICE=1"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\n%s fails with %s. Replay it with: %s %s\n",
		job.Name, f.Name, replay, job.Replay)
	if small != job.Plan {
		path := filepath.Join(c.Keep, fmt.Sprintf("%s-%d.json", f.Name, small.Seed))
		if err := os.MkdirAll(c.Keep, 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, small.Text(), 0o644); err != nil {
			return err
		}
		fmt.Fprintf(&b, "It is shrunk from %d steps to %d. Replay that with: %s PLAN=%s\n",
			len(job.Plan.Steps), len(small.Steps), replay, path)
	}
	fmt.Fprintf(&b, "%s\n%s\n\n", describe(small), strings.Join(f.Story, "\n"))
	c.mu.Lock()
	defer c.mu.Unlock()
	_, err := io.WriteString(c.Out, b.String())
	return err
}

func describe(p *plan.Plan) string {
	return fmt.Sprintf("sites of %v nodes, %d clients; %s", p.Setup.Sites, len(p.Clients),
		strings.Join(p.Traits(), " "))
}
