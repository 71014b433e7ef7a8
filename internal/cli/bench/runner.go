package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// connectingAtOnce is how many connections are opened at a time, in all scenarios but connect.
const connectingAtOnce = 32

// runner is one run.
type runner struct {
	o      Options
	ctx    context.Context // when it ends, the measurement ends
	dialer *dialer
	far    *dialer // of subscribers
	// client ids and topics begin with it, so that this run does not receive the messages of
	// another run
	id       string
	epoch    time.Time // when the run began
	progress io.Writer
	report   Report

	publishers  []*publisher
	subscribers []*subscriber

	delivered, acknowledged, lateness histogram

	paced bool // publishers send at a fixed rate
	// the phase only waits for deliveries; a delivery does not make a publisher send more
	direct bool
	// start is when message 0 of the schedule is due, in nanoseconds since epoch.
	start int64

	operations atomic.Int64  // connections and subscriptions so far
	stopped    atomic.Bool   // publishers begin no new windows
	left       atomic.Int64  // how many events the phase still waits for
	done       chan struct{} // closed when left is 0

	wg      sync.WaitGroup
	closing atomic.Bool
	failed  chan struct{}
	once    sync.Once
	failure error // valid when failed is closed

	mu    sync.Mutex
	conns []net.Conn
}

// Run runs a scenario. If progress is not nil, Run writes a line to it every second. If ctx ends,
// the measurement ends early.
//
// The error is an *OptionError if the options are wrong. The report is nil if there are no results.
// If Run returns both a report and an error, the run ended early because of the error. Without an
// error, the report can still say that messages were lost, see Report.Failure.
func Run(ctx context.Context, o Options, progress io.Writer) (*Report, error) {
	if err := o.complete(); err != nil {
		return nil, &OptionError{err}
	}
	d, err := newDialer(&o)
	if err != nil {
		return nil, &OptionError{err}
	}
	far := d
	if other := o; o.SubscriberBroker != "" {
		other.Broker = o.SubscriberBroker
		if far, err = newDialer(&other); err != nil {
			return nil, &OptionError{err}
		}
	}
	r := &runner{
		o: o, ctx: ctx, dialer: d, epoch: time.Now(), progress: progress, far: far,
		id:     cmp.Or(o.Run, fmt.Sprintf("bench-%08x", rand.Uint32())),
		paced:  o.Rate > 0 && o.Scenario != Connect && o.Scenario != Idle,
		failed: make(chan struct{}),
		report: newReport(&o),
	}
	err = map[string]func() error{
		OneToOne: r.oneToOne, FanOut: r.fan, FanIn: r.fan, Shared: r.shared, Wildcards: r.wildcards,
		Retained: r.retained, Offline: r.offline, Connect: r.connects, Idle: r.idle, Slow: r.slow,
		Reconnect: r.reconnect,
	}[o.Scenario]()
	r.close()
	if len(r.report.Phases) == 0 && err != nil {
		return nil, err
	}
	r.verify()
	return &r.report, err
}

// now returns the time since the run began, in nanoseconds.
func (r *runner) now() int64 { return int64(time.Since(r.epoch)) }

// intended returns when a message was due by the schedule, in nanoseconds since the run began.
func (r *runner) intended(p *publisher, seq uint32) int64 {
	k := int64(seq-p.base)*int64(len(r.publishers)) + int64(p.number)
	return r.start + int64(float64(k)*float64(time.Second)/r.o.Rate)
}

// fail ends the run with an error, such as a lost connection. Errors that come while the run closes
// its connections are ignored.
func (r *runner) fail(err error) {
	if r.closing.Load() {
		return
	}
	r.once.Do(func() {
		r.failure = err
		close(r.failed)
	})
}

// complete counts n events that the phase waits for. The last one ends the phase.
func (r *runner) complete(n int) {
	if r.left.Add(-int64(n)) == 0 {
		close(r.done)
	}
}

// expect begins a phase that waits for n events.
func (r *runner) expect(n int) {
	r.stopped.Store(false)
	r.done = make(chan struct{})
	r.left.Store(int64(n))
}

// wait waits until the phase has ended, or the run has failed.
func (r *runner) wait() error {
	select {
	case <-r.done:
		return nil
	case <-r.failed:
		return r.failure
	}
}

// read starts the reader of a connection.
func (r *runner) read(c *conn, name string, handle func([]byte) error, batch func() error) {
	r.wg.Go(func() {
		r.fail(fmt.Errorf("%s: %w", name, c.serve(handle, batch)))
	})
}

func (r *runner) readPublisher(p *publisher) {
	r.read(p.conn, fmt.Sprintf("publisher %d", p.number), p.handle, p.settle)
}

func (r *runner) readSubscriber(s *subscriber) {
	r.read(s.conn, fmt.Sprintf("subscriber %d", s.number), s.handle, s.settle)
}

// keep adds a connection to those that close closes at the end.
func (r *runner) keep(c net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.conns = append(r.conns, c)
}

// close closes all connections and waits for all goroutines.
func (r *runner) close() {
	r.closing.Store(true)
	for _, c := range r.conns {
		c.Close()
	}
	r.wg.Wait()
}

// each calls f for 0 to n-1, with at most atATime calls at the same time. After the first error it
// makes no new calls, and returns that error.
func (r *runner) each(n, atATime int, f func(i int) error) error {
	var next atomic.Int64
	var group sync.WaitGroup
	var once sync.Once
	var first error
	for range min(atATime, n) {
		group.Go(func() {
			for {
				i := int(next.Add(1)) - 1
				if i >= n {
					return
				}
				err := r.ctx.Err()
				if err == nil {
					err = f(i)
				}
				if err != nil {
					once.Do(func() { first = err })
					next.Store(int64(n))
					return
				}
			}
		})
	}
	group.Wait()
	return first
}

// counters returns the messages sent and received so far.
func (r *runner) counters() (sent, received uint64) {
	for _, p := range r.publishers {
		if p != nil {
			sent += uint64(p.seq.Load())
		}
	}
	for _, s := range r.subscribers {
		if s != nil {
			received += s.received.Load()
		}
	}
	return sent, received
}

// errStandstill says that nothing happened for the time of Options.Patience.
var errStandstill = errors.New("no progress")

// verify adds the lost, repeated and reordered messages of all subscribers to the report. It runs
// after all readers have ended.
func (r *runner) verify() {
	f := &r.report
	f.Verified = f.Size >= stampSize && len(r.subscribers) > 0 && r.o.Scenario != Slow
	for _, s := range r.subscribers {
		if s == nil {
			continue
		}
		f.Duplicates += s.duplicates.Load()
		f.Reordered += s.late.Load()
		if r.o.Scenario == Slow {
			continue
		}
		if !f.Verified {
			if p := r.publishers[s.first]; p != nil {
				f.Lost += uint64(max(int64(p.seq.Load())-int64(s.received.Load()), 0))
			}
			continue
		}
		for _, p := range r.publishers {
			if p != nil {
				f.Lost += uint64(s.book.lost(p.number, p.seq.Load()))
			}
		}
	}
}
