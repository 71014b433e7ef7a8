package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/signal"
	"sync"
	"time"
)

// maxHold is how long new clients wait for a reload, at most.
const maxHold = 5 * time.Second

// reloads are the reloads that SIGHUP and "unio signal" have asked for, and that have not ended.
// New clients wait for them. The goroutine that handles signals runs them.
type reloads struct {
	// arrived gets each SIGHUP, too. It is read only with mu held, so a login finds the signal
	// either there or as a reload, however late the goroutine for signals wakes up.
	arrived chan os.Signal
	asked   chan struct{} // has a value after ask

	mu            sync.Mutex // guards the fields below
	next, running *reload    // nil for none
}

// reload is one reload. It serves all who have asked before it began.
type reload struct {
	hold    context.Context // ends with the reload, or after maxHold
	release context.CancelFunc
	done    chan struct{} // closed when err is set
	err     error
}

// awaitReloads begins to notice SIGHUP.
func awaitReloads() *reloads {
	r := &reloads{arrived: make(chan os.Signal, 1), asked: make(chan struct{}, 1)}
	if hangup, ok := named["config-reload"]; ok {
		signal.Notify(r.arrived, hangup)
	}
	return r
}

// look makes sure that there is a next reload if a signal has arrived, or if asked is true. The
// caller holds mu.
func (r *reloads) look(asked bool) {
	select {
	case <-r.arrived:
		asked = true
	default:
	}
	if asked && r.next == nil {
		r.next = &reload{done: make(chan struct{})}
		r.next.hold, r.next.release = context.WithTimeout(context.Background(), maxHold)
	}
}

// holdLogin is unio.Server.HoldLogin. A client does not wait for reloads that are asked for later.
func (r *reloads) holdLogin() <-chan struct{} {
	deliverHangup()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.look(false)
	if last := cmp.Or(r.next, r.running); last != nil {
		return last.hold.Done()
	}
	return nil
}

// ask asks for a reload as SIGHUP does, and returns it.
func (r *reloads) ask() *reload {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.look(true)
	select {
	case r.asked <- struct{}{}:
	default:
	}
	return r.next
}

// runReload runs the next reload.
func (p *process) runReload() {
	r := p.reloads
	deliverHangup() // to arrived, too
	r.mu.Lock()
	r.look(true)
	select {
	case <-r.asked:
	default:
	}
	now := r.next
	r.next, r.running = nil, now
	r.mu.Unlock()

	inTime := context.AfterFunc(now.hold, func() {
		p.log.Warn(fmt.Sprintf("The reload is taking more than %v: until it finishes, the old "+
			"configuration applies to new clients.", maxHold))
	})
	now.err = p.reload()
	inTime()

	r.mu.Lock()
	r.running = nil
	r.mu.Unlock()
	now.release()
	close(now.done)
}
