package world

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/brokerpart"
	"github.com/uniomq/unio/internal/lib/network"
	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/process"
	"github.com/uniomq/unio/internal/simulator/simdisk"
	"github.com/uniomq/unio/internal/simulator/simnet"
	"github.com/uniomq/unio/store/disk"
)

const (
	diskCapacity = 64 << 30
	// shutdownTimeout is unio.ShutdownTimeout.
	shutdownTimeout = 10 * time.Second
	// restartDelay is how long the service manager waits after a server has failed.
	restartDelay = 2 * time.Second
)

// node is a host with a disk, and a service manager that keeps a server running on it.
type node struct {
	world *world
	index int
	site  int
	host  *simnet.Host
	disk  *simdisk.Disk
	api   *adminClient

	isDissolved atomic.Bool // Its configuration has no lines for a cluster.

	mu  sync.Mutex
	run *run // It is nil while the server is meant to be down.
	// stopping is the run that has got SIGTERM, until it has exited.
	stopping    *run
	enlisted    bool // See world.members.
	claimed     bool // See claim.
	wasStarted  bool // Only the spare node uses it.
	isClone     bool // It runs a copy of another node, and nobody restarts it.
	clockOffset time.Duration
	level       int // See plan.Setup.Level.
	// onFailure is asked when a server has failed. It reports whether a fault explains that, and
	// may repair the disk.
	onFailure func(error) bool
}

// run is one process of a server.
type run struct {
	process *process.Process
	stack   *simnet.Stack
	level   int
	began   time.Duration
	stop    context.CancelFunc
	started chan struct{} // It is closed when the server serves clients.
	exited  chan struct{}

	server Server // It may be used once started is closed.
}

func newNode(w *world, index int) (*node, error) {
	setup := &w.plan.Setup
	n := &node{
		world: w, index: index, site: setup.SiteOf(index), level: setup.Level,
		host: w.network.AddHost(addressOf(nodeAddresses, index)),
	}
	n.api = newAdminClient(n.host)
	var err error
	n.disk, err = simdisk.New(filepath.Join(w.options.Dir, n.String()), diskCapacity,
		time.Duration(setup.SyncTime), w.plan.Seed+uint64(index))
	return n, err
}

func (n *node) String() string { return fmt.Sprint("node", n.index) }

// with calls a function under the node's lock.
func (n *node) with(fn func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	fn()
}

// upgrade makes the node's next server know the newest cluster level.
func (n *node) upgrade() { n.with(func() { n.level = 0 }) }

func (n *node) enlist() { n.with(func() { n.enlisted = true }) }
func (n *node) delist() { n.with(func() { n.enlisted = false }) }

func (n *node) isEnlisted() (is bool) {
	n.with(func() { is = n.enlisted })
	return is
}

// claim reports whether the caller may stop and start the node, until it calls release.
func (n *node) claim() (ok bool) {
	n.with(func() {
		ok = n.enlisted && !n.claimed
		n.claimed = n.claimed || ok
	})
	return ok
}

func (n *node) release() { n.with(func() { n.claimed = false }) }

func (n *node) current() (r *run) {
	n.with(func() { r = n.run })
	return r
}

// start starts a server, and does not wait for it.
func (n *node) start() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.launch(0)
}

// launch starts a server after a delay. The caller has the lock.
func (n *node) launch(delay time.Duration) {
	ctx, stop := context.WithCancel(context.Background())
	r := &run{
		process: process.New(n.clockOffset), level: n.level, stack: n.host.NewStack(), stop: stop,
		began: n.world.now(), started: make(chan struct{}), exited: make(chan struct{}),
	}
	r.process.Preempt(time.Duration(n.world.plan.Setup.Preemption))
	n.run = r
	n.noteClock(true)
	go func() {
		defer close(r.exited)
		defer stop()
		r.process.Enter()
		time.Sleep(delay)
		if ctx.Err() != nil {
			return
		}
		if err := n.serve(ctx, r); err != nil && ctx.Err() == nil {
			n.failed(r, err)
		}
	}()
}

// serve does what unio.Server.Run does.
func (n *node) serve(ctx context.Context, r *run) error {
	cfg, err := n.configure()
	if err != nil {
		return err
	}
	if err := n.disk.ResetDates(); err != nil {
		return err
	}
	r.server, err = n.world.options.NewServer(brokerpart.Machine{
		Network: network.Network{Stack: r.stack}, FS: n.disk.Mount(), Level: r.level,
		// A goroutine that waits for a real socket would stop virtual time.
		ListenForBackups: func(*disk.Store) error { return nil },
	}, cfg, n.logger(r), n.world.interceptors)
	if err != nil {
		return err
	}
	if err := r.server.StartContext(ctx); err != nil {
		return err
	}
	close(r.started)
	err = r.server.Wait(ctx)
	last, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	return errors.Join(err, r.server.Shutdown(last))
}

// rejoinAdvice is in the errors of a node that needs an empty disk. The operator follows it.
const rejoinAdvice = "join --force"

// failed is the service manager's answer to a server that has exited by itself.
func (n *node) failed(r *run, err error) {
	n.logger(r).Error("The server exits: " + err.Error())
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.run != r {
		return
	}
	n.loseCounters(r.began)
	r.stack.Kill()
	n.world.must(n.disk.Detach(false))
	if n.onFailure == nil || !n.onFailure(err) {
		n.world.complain(history.Complaint{
			Rule: history.Crash, Subject: "exit", Node: n.index,
			Text: fmt.Sprintf("%v exits without a cause: %v", n, err),
		})
	}
	if n.isClone {
		n.run = nil
		return
	}
	if strings.Contains(err.Error(), rejoinAdvice) {
		n.world.must(n.disk.Erase())
	}
	n.launch(restartDelay)
}

// take returns the current run, which the service manager no longer restarts.
func (n *node) take() (r *run) {
	n.with(func() { r, n.run = n.run, nil })
	return r
}

// noteClock records the offset of the node's clock. The caller has the lock.
func (n *node) noteClock(isStart bool) {
	e := history.ClockEvent{At: n.world.now(), Offset: n.clockOffset, IsStart: isStart}
	n.world.record(func(h *history.History) {
		h.Sites[n.site].Clock = append(h.Sites[n.site].Clock, e)
	})
}

// kill ends the server at once. With a powerCut, the host is also silent for so long. The
// goroutines of the server shut down in the background, cut off from the network and the disk.
func (n *node) kill(powerCut time.Duration) {
	n.saveCounters()
	n.endProcess(powerCut)
}

func (n *node) endProcess(powerCut time.Duration) {
	r := n.take()
	if r == nil {
		return
	}
	// A drop is counted after its transaction's sync, which may have waited for the one before.
	setup := &n.world.plan.Setup
	n.loseCounters(n.world.now() - 2*time.Duration(setup.SyncTime+setup.Preemption))
	if powerCut > 0 {
		r.stack.CutPower(powerCut)
	} else {
		r.stack.Kill()
	}
	n.world.must(n.disk.Detach(powerCut > 0))
	r.stop()
}

// stopPatience is how long the service manager waits before it kills a server that should stop.
const stopPatience = 90 * time.Second

// stop is SIGTERM. It returns when the server has exited.
func (n *node) stop() {
	n.saveCounters()
	signalled := n.world.now()
	n.terminate()
	n.loseCounters(signalled) // A server may drop messages while it stops.
}

func (n *node) terminate() {
	r := n.take()
	if r == nil {
		return
	}
	n.with(func() { n.stopping = r })
	defer n.with(func() { n.stopping = nil })
	r.stop()
	select {
	case <-r.exited:
	case <-time.After(stopPatience):
		n.world.complain(history.Complaint{
			Rule: history.Unfinished, Subject: "shutdown", Node: n.index,
			Text: fmt.Sprintf("%v has not exited %v after SIGTERM", n, stopPatience),
		})
	}
	r.stack.Kill()
	n.world.must(n.disk.Detach(false))
}

// serving returns the server if it has started, and else nil.
func (n *node) serving() *run {
	if r := n.current(); r != nil {
		select {
		case <-r.started:
			return r
		default:
		}
	}
	return nil
}

// awaitStart waits until the server serves clients. The end of the run complains if it never does.
func (n *node) awaitStart() {
	_ = poll(100*time.Millisecond, 90*time.Second, func() error {
		if n.serving() == nil {
			return errors.New("it has not started")
		}
		return nil
	})
}

// reload is SIGHUP. A server that is down or starts gets the new files once it has started.
func (n *node) reload() error {
	n.awaitStart()
	r := n.serving()
	if r == nil {
		return fmt.Errorf("%v does not run", n)
	}
	result := make(chan error)
	go func() {
		r.process.Enter()
		cfg, err := n.configure()
		if err == nil {
			err = r.server.Reload(cfg)
		}
		result <- err
	}()
	return <-result
}

// must ends the simulation if the real disk under the simulated ones fails.
func (w *world) must(err error) {
	if err != nil {
		panic(fmt.Sprintf("the simulator cannot use its folder %s: %v", w.options.Dir, err))
	}
}

// logger returns a log whose lines have the time of the plan. A killed server logs nothing.
func (n *node) logger(r *run) *slog.Logger { return slog.New(logHandler{n, r}) }

type logHandler struct {
	node *node
	run  *run
}

func (logHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo
}
func (h logHandler) WithAttrs([]slog.Attr) slog.Handler { return h }
func (h logHandler) WithGroup(string) slog.Handler      { return h }

func (h logHandler) Handle(_ context.Context, r slog.Record) error {
	if h.run.stack.IsDead() {
		return nil
	}
	w := h.node.world
	_, err := fmt.Fprintf(w.options.Log, "%s %v: %s\n", history.Clock(w.now()), h.node, r.Message)
	return err
}
