// Package simulator runs whole servers in virtual time, under faults and with hundreds of clients,
// and judges what the clients have seen. CONTRIBUTING.md says how to use it, and ADR 138 why it is
// built as it is.
//
// Package plan draws what happens, world plays it on simnet and simdisk, history has what was seen,
// and check judges that. This package runs each simulation in a child process, shrinks the plans
// that fail, and reports. The tests that call it are in package unio, because only they can give a
// server another machine.
package simulator

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"iter"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/simulator/check"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/internal/simulator/process"
)

// Job is a plan to play.
type Job struct {
	Plan *plan.Plan
	// Name is "seed N" or the path of a file, and Replay the arguments of make that play it again.
	Name, Replay string
	twice        bool   // See Campaign.Twice.
	shows        string // It is the known fault for which the plan is kept, if there is one.
}

// FromSeed returns the job of a seed.
func FromSeed(seed uint64, o plan.Options) Job {
	o.Stock = o.Stock || !process.Patched
	job := Job{Plan: plan.Generate(seed, o), Name: fmt.Sprint("seed ", seed)}
	job.Replay = fmt.Sprint("SEED=", seed)
	if o.Sites != nil {
		job.Replay += " SITES=" + strings.ReplaceAll(strings.Trim(fmt.Sprint(o.Sites), "[]"), " ", ",")
	}
	if o.Clients > 0 {
		job.Replay += fmt.Sprint(" CLIENTS=", o.Clients)
	}
	if o.Length > 0 {
		job.Replay += fmt.Sprint(" LENGTH=", o.Length)
	}
	if o.Stock {
		job.Replay += " STOCK=1"
	}
	return job
}

// FromFile returns the job of a plan that was saved.
func FromFile(path string) (Job, error) {
	text, err := files.Read(path, files.MaxText)
	if err != nil {
		return Job{}, err
	}
	p, err := plan.Parse(text)
	if err != nil {
		return Job{}, fmt.Errorf("%s: %w", path, err)
	}
	if p.NeedsPatchedRuntime() && !process.Patched {
		return Job{}, fmt.Errorf("%s needs the simulator's runtime: use make simulate PLAN=%[1]s", path)
	}
	job := Job{Plan: p, Name: path, Replay: "PLAN=" + path}
	name := strings.TrimSuffix(filepath.Base(path), ".json")
	if slices.Contains(check.KnownFaults(), name) {
		job.shows = name
	}
	return job, nil
}

// newSeed does not use the runtime's generator, which the simulator's runtime always starts alike.
func newSeed() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // It never fails.
	return binary.BigEndian.Uint64(b[:])
}

// NewSeeds returns jobs with consecutive seeds, until a time has passed. They begin with first, or
// with a random seed if that is 0.
func NewSeeds(first uint64, length time.Duration, o plan.Options) iter.Seq[Job] {
	const digits = 1e10 // A seed is short enough to be typed.
	if first == 0 {
		first = newSeed() % digits
	}
	return func(yield func(Job) bool) {
		end := time.Now().Add(length)
		for seed := first; time.Now().Before(end) && yield(FromSeed(seed, o)); seed++ {
		}
	}
}

// Cost is the virtual time and the CPU time of a simulation.
type Cost struct{ Simulated, CPU time.Duration }

// Measure plays a job, whatever its verdict.
func Measure(ctx context.Context, job Job) (Cost, error) {
	o, err := play(ctx, job.Plan, false)
	if err != nil {
		return Cost{}, err
	}
	return Cost{o.Simulated, o.cpu}, nil
}
