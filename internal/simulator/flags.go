package simulator

import (
	"errors"
	"flag"
	"fmt"
	"iter"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/simulator/check"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// Flags say what a campaign plays. CONTRIBUTING.md describes them as the variables of make
// simulate.
type Flags struct {
	campaign Campaign
	options  plan.Options
	length   time.Duration
	seed     uint64
	plan     string
	gate     bool
	err      error // It has all wrong values.
}

// NewFlags adds the flags to a set.
func NewFlags(set *flag.FlagSet) *Flags {
	f := new(Flags)
	c, o := &f.campaign, &f.options
	// Package flag would bury an error under the usage of all the flags of a test.
	add := func(name, usage string, parse func(string) error) {
		set.Func("simulate."+name, usage, func(text string) error {
			if err := parse(text); err != nil {
				variable := strings.ToUpper(name)
				f.err = errors.Join(f.err, fmt.Errorf("%s=%s: %w", variable, text, err))
			}
			return nil
		})
	}
	add("time", "play new seeds for this long", duration(&f.length, time.Millisecond))
	add("seed", "play this seed; with a time, begin with it", positive(&f.seed))
	set.StringVar(&f.plan, "simulate.plan", "", "play the plan in this file")
	set.BoolVar(&f.gate, "simulate.gate", false, "play the fixed seeds and the kept plans")

	add("sites", "draw only sites of these sizes, such as 3 or 1,1", f.setSites)
	add("clients", "draw so many clients", positive(&o.Clients))
	add("length", "draw steps for this much virtual time", duration(&o.Length, time.Millisecond))
	set.BoolVar(&o.Stock, "simulate.stock", false, "draw only what Go's own runtime can simulate")

	add("shrink", "shrink each failure for this long", duration(&c.Shrink, 0))
	add("hunt", "treat these known faults as failures, such as A,B", f.setHunt)
	set.BoolVar(&c.KeepGoing, "simulate.all", false, "go on after a failure")
	set.BoolVar(&c.Twice, "simulate.twice", false, "fail unless a second run shows the same")
	set.BoolVar(&c.Verbose, "simulate.verbose", false, "print a line for each simulation")
	set.BoolVar(&c.Log, "simulate.log", false, "print what the servers log")
	return f
}

func duration(d *time.Duration, least time.Duration) func(string) error {
	return func(text string) (err error) {
		*d, err = time.ParseDuration(text)
		if err != nil || *d < least {
			return fmt.Errorf("expected a time of at least %v with a unit, such as 30s or 5m", least)
		}
		return nil
	}
}

func positive[T int | uint64](n *T) func(string) error {
	return func(text string) error {
		parsed, err := strconv.ParseUint(text, 10, 64)
		*n = T(parsed)
		if err != nil || *n <= 0 {
			return errors.New("expected a whole number above 0")
		}
		return nil
	}
}

func (f *Flags) setSites(text string) error {
	f.options.Sites = nil
	for size := range strings.SplitSeq(text, ",") {
		n, _ := strconv.Atoi(size) // It is 0 after an error.
		f.options.Sites = append(f.options.Sites, n)
	}
	return plan.CheckSites(f.options.Sites)
}

func (f *Flags) setHunt(text string) error {
	f.campaign.Hunt = strings.Split(text, ",")
	for _, name := range f.campaign.Hunt {
		if known := check.KnownFaults(); !slices.Contains(known, name) {
			return fmt.Errorf("expected one of the known faults %s", strings.Join(known, ", "))
		}
	}
	return nil
}

// Campaign returns the campaign and the jobs that the flags ask for. There are no jobs if they ask
// for none. kept is the folder with the plans that the gate replays.
func (f *Flags) Campaign(kept string) (*Campaign, iter.Seq[Job], error) {
	var jobs []Job
	var err error
	switch {
	case f.err != nil:
		err = f.err
	case f.plan != "" && (f.length > 0 || f.seed > 0):
		err = errors.New("expected either a plan or seeds")
	case f.length > 0:
		return &f.campaign, NewSeeds(f.seed, f.length, f.options), nil
	case f.seed > 0:
		jobs = []Job{FromSeed(f.seed, f.options)}
	case f.plan != "":
		jobs, err = fromFiles(f.plan)
	case f.gate:
		paths, _ := filepath.Glob(filepath.Join(kept, "*.json")) // The pattern is valid.
		jobs, err = fromFiles(paths...)
		jobs = append(gateSeeds(), jobs...)
	default:
		return &f.campaign, nil, nil
	}
	return &f.campaign, slices.Values(jobs), err
}

func fromFiles(paths ...string) (jobs []Job, _ error) {
	for _, path := range paths {
		job, err := FromFile(path)
		if err != nil {
			return nil, err
		}
		jobs = append(jobs, job)
	}
	return jobs, nil
}

// gateSeeds returns the first seeds of each layout. Two without a cluster are played twice, so
// the gate notices when simulations are no longer repeatable.
func gateSeeds() (jobs []Job) {
	for _, layout := range []struct {
		sites []int
		seeds uint64
	}{{[]int{5}, 1}, {[]int{3, 1}, 1}, {[]int{3}, 3}, {[]int{1, 1}, 4}, {[]int{1}, 6}} {
		for seed := range layout.seeds {
			job := FromSeed(1+seed, plan.Options{Sites: layout.sites, Clients: 100})
			job.twice = seed == 0 && len(job.Plan.Setup.Sites) == job.Plan.Setup.Nodes()
			jobs = append(jobs, job)
		}
	}
	return jobs
}
