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
}

// NewFlags adds the flags to a set.
func NewFlags(set *flag.FlagSet) *Flags {
	f := new(Flags)
	c, o := &f.campaign, &f.options
	set.DurationVar(&f.length, "simulate.time", 0, "play new seeds for this long")
	set.Uint64Var(&f.seed, "simulate.seed", 0, "play this seed; with a time, begin with it")
	set.StringVar(&f.plan, "simulate.plan", "", "play the plan in this file")
	set.BoolVar(&f.gate, "simulate.gate", false, "play the fixed seeds and the kept plans")

	set.Func("simulate.sites", "draw only sites of these sizes, such as 3 or 1,1", f.setSites)
	set.IntVar(&o.Clients, "simulate.clients", 0, "draw so many clients")
	set.DurationVar(&o.Length, "simulate.length", 0, "draw steps for this much virtual time")
	set.BoolVar(&o.Stock, "simulate.stock", false, "draw only what Go's own runtime can simulate")

	set.DurationVar(&c.Shrink, "simulate.shrink", 0, "shrink each failure for this long")
	set.Func("simulate.hunt", "treat these known faults as failures, such as A,B", f.setHunt)
	set.BoolVar(&c.KeepGoing, "simulate.all", false, "go on after a failure")
	set.BoolVar(&c.Twice, "simulate.twice", false, "fail unless a second run shows the same")
	set.BoolVar(&c.Verbose, "simulate.verbose", false, "print a line for each simulation")
	set.BoolVar(&c.Log, "simulate.log", false, "print what the servers log")
	return f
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
	case f.length < 0 || f.options.Length < 0 || f.options.Clients < 0:
		err = errors.New("expected no negative time, length or number of clients")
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
