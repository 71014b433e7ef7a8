package unio

import (
	"context"
	"flag"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/brokerpart"
	"github.com/uniomq/unio/internal/simulator"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/internal/simulator/world"
)

// simulation has the flags that make simulate sets.
var simulation = simulator.NewFlags(flag.CommandLine)

func newSimulatedServer(
	m brokerpart.Machine, cfg *config.Config, log *slog.Logger, interceptors []broker.Interceptor,
) (world.Server, error) {
	return newOn(m, cfg, log, []Hooks{{Interceptors: interceptors}})
}

// TestSimulation plays a short seed for each layout, unless the flags ask for something else. Go's
// own runtime does not repeat a run, so the cluster has a seed without faults.
func TestSimulation(t *testing.T) {
	simulator.PlayIfChild(t, newSimulatedServer)
	t.Parallel()
	campaign, jobs, err := simulation.Campaign(filepath.Join("testdata", "simulation"))
	if err != nil {
		t.Fatal(err)
	}
	campaign.Out, campaign.Keep = os.Stdout, filepath.Join("bin", "simulation")
	ctx := t.Context()
	if jobs != nil {
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, os.Interrupt)
		defer stop()
	} else {
		campaign.Out, campaign.Keep = t.Output(), t.TempDir()
		jobs = slices.Values([]simulator.Job{
			shortJob(1, 1), shortJob(2, 1, 1), calmClusterJob(),
		})
	}
	if err := campaign.Run(ctx, jobs); err != nil {
		t.Fatal(err)
	}
}

func shortJob(seed uint64, sites ...int) simulator.Job {
	return simulator.FromSeed(seed, plan.Options{
		Stock: true, Sites: sites, Clients: 30, Length: 25 * time.Second,
	})
}

// calmClusterJob returns the first short job of a cluster without faults, whatever the generator
// makes of the seeds.
func calmClusterJob() simulator.Job {
	isFault := func(s plan.Step) bool { return s.Client == "" && s.Do != plan.Create }
	for seed := uint64(1); ; seed++ {
		if job := shortJob(seed, 3); !slices.ContainsFunc(job.Plan.Steps, isFault) {
			return job
		}
	}
}

// BenchmarkSimulation plays the seeds 1 to N with three nodes and 200 clients. The CPU time
// includes the start of each process, that of the cluster, and the checks.
func BenchmarkSimulation(b *testing.B) {
	var simulated, cpu time.Duration
	for seed := uint64(1); b.Loop(); seed++ {
		job := simulator.FromSeed(seed, plan.Options{Sites: []int{3}, Clients: 200})
		result, err := simulator.Measure(b.Context(), job)
		if err != nil {
			b.Fatal(err)
		}
		simulated += result.Simulated
		cpu += result.CPU
	}
	b.ReportMetric(float64(simulated)/float64(cpu), "simulated/CPU")
}
