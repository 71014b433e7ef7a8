// Package world plays a plan: it runs whole servers, clients and an operator on a simulated network
// and simulated disks, and writes down what can be seen from outside. It judges nothing, apart from
// the operator's complaints about what does not finish.
package world

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/brokerpart"
	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/internal/simulator/process"
	"github.com/uniomq/unio/internal/simulator/simnet"
)

// Server is a unio.Server.
type Server interface {
	StartContext(ctx context.Context) error
	Wait(ctx context.Context) error
	Reload(cfg *config.Config) error
	Shutdown(ctx context.Context) error
}

// NewServer is unio.New on a machine.
type NewServer func(brokerpart.Machine, *config.Config, *slog.Logger, []broker.Interceptor) (Server,
	error)

// Options say how a plan is played.
type Options struct {
	NewServer NewServer
	Dir       string    // It is an empty folder for the disks.
	Log       io.Writer // It gets the logs of the servers.
}

type world struct {
	options Options
	plan    *plan.Plan
	network *simnet.Network
	nodes   []*node // The last two are the one that may join, and the host for a cloned disk.
	webhook *webhook
	hook    *hook
	// interceptors has the hook if the plan ever makes it slow.
	interceptors []broker.Interceptor
	objects      map[string]*object

	draining atomic.Bool // The operator is draining a node.

	tasks sync.WaitGroup // It has the faults and operations under way.

	mu          sync.Mutex // It guards the rest. No other lock is taken while it is held.
	history     *history.History
	clients     map[string]*client     // The roll call adds some while the probes run.
	began       time.Duration          // It is the process.Now at which the plan's time is 0.
	slowStreaks map[int]*history.Probe // See noteAnswer.
	// emptyFlowFiles counts for each site the mistakes that leave its flow file empty now.
	emptyFlowFiles [2]int

	settings          settings
	bridgeDifferences int // See plan.ChangeBridge.
}

// Play runs a plan to its end. It must be called in a bubble of testing/synctest, after
// process.Begin. The error says that the world could not be set up.
func Play(p *plan.Plan, o Options) (*history.History, error) {
	w := &world{
		options: o, plan: p, network: simnet.New(time.Duration(p.Setup.Latency), p.Seed),
		clients: make(map[string]*client), objects: make(map[string]*object),
		history: &history.History{Plan: p}, began: history.Never,
		slowStreaks: make(map[int]*history.Probe),
	}
	w.hook = &hook{random: rand.New(rand.NewPCG(p.Seed, 2))}
	if slices.ContainsFunc(p.Steps, func(s plan.Step) bool { return s.Do == plan.SlowHook }) {
		w.interceptors = []broker.Interceptor{w.hook}
	}
	goroutines := runtime.NumGoroutine()
	if err := w.setUp(); err != nil {
		return nil, err
	}
	stopProbes := w.probeStatus()
	finishLogins := w.startLogins()
	for _, step := range p.Steps {
		w.sleepUntil(time.Duration(step.At))
		switch {
		case step.Client != "":
			w.client(step.Client).do(step)
		case step.Do == plan.LittleRoom:
			w.shortenRoom(step)
		default:
			w.tasks.Go(func() { w.disturb(step) })
		}
	}
	w.sleepUntil(time.Duration(p.Length))
	w.tasks.Wait()
	w.settle()
	stopProbes()
	finishLogins()
	w.audit()
	w.tearDown(goroutines)
	return w.history, nil
}

// now returns the time of the plan. Before the plan has begun it is far in the past.
func (w *world) now() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return process.Now() - w.began
}

func (w *world) sleepUntil(t time.Duration) { time.Sleep(t - w.now()) }

// record calls a function that changes the history.
func (w *world) record(change func(h *history.History)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change(w.history)
}

func (w *world) complain(c history.Complaint) {
	c.At = w.now()
	w.record(func(h *history.History) { h.Complaints = append(h.Complaints, c) })
}

// poll calls try until it succeeds, and returns its last error if that takes too long.
func poll(interval, patience time.Duration, try func() error) error {
	for end := process.Now() + patience; ; time.Sleep(interval) {
		if err := try(); err == nil || process.Now() >= end {
			return err
		}
	}
}

// setUp starts the servers, and creates what exists from the beginning.
func (w *world) setUp() error {
	setup := &w.plan.Setup
	for range setup.Sites {
		w.history.Sites = append(w.history.Sites, &history.Site{Counters: make(map[string]float64)})
	}
	for i := range w.plan.Objects {
		o := newObject(&w.plan.Objects[i])
		w.objects[o.Name] = o
		w.history.Objects = append(w.history.Objects, o.Object)
	}
	w.setUpLogins()
	target, err := startWebhook(w)
	if err != nil {
		return err
	}
	w.webhook = target
	for index := range setup.Nodes() + 2 {
		n, err := newNode(w, index)
		if err != nil {
			return err
		}
		w.nodes = append(w.nodes, n)
	}
	for _, n := range w.nodes[:setup.Nodes()] {
		n.enlist()
		n.start()
	}
	for site := range setup.Sites {
		if err := w.furnish(site); err != nil {
			return fmt.Errorf("site %d: %w %v", site, err, w.history.Complaints)
		}
	}
	for i := range w.plan.Clients {
		w.addClient(&w.plan.Clients[i])
	}
	if err := poll(time.Second, time.Minute, w.checkHealth); err != nil {
		return err
	}
	time.Sleep(2 * time.Second)
	w.record(func(*history.History) { w.began = process.Now() })
	return nil
}

// members returns the nodes of a site to which clients and operators turn, even if they are down.
func (w *world) members(site int) (all []*node) {
	for _, n := range w.nodes {
		if n.site == site && n.isEnlisted() {
			all = append(all, n)
		}
	}
	return all
}

// addressOf returns an address in the network 10.GROUP.0.0/16.
func addressOf(group byte, index int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, group, byte(index / 250), byte(index%250 + 1)})
}

// The groups of addressOf.
const (
	nodeAddresses = iota
	clientAddresses
	webhookAddresses
)
