package metering

import (
	"context"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

// An account with a limit for CPUs has one budget of CPU time for all that is done for it: its
// packets, and for a tenant also its flows, device services, admin requests and password hashes.
// Work is charged while it runs, and the next piece waits until the account has paid. Nothing is
// held meanwhile, so one kind of work may cause another (ADR 148).
const (
	// credit is how much work an account that has been idle may do before it has to wait.
	credit = 10 * time.Millisecond
	// maxDebt bounds the wait after a piece of work that has taken very long.
	maxDebt = time.Second
)

// A stopwatch measures one piece of work for an account.
type stopwatch struct {
	cpus  int64 // So many processors pay it off.
	began time.Time
	// thread is the clock of the thread that does the work, and threadBegan its time at the start.
	// Without a thread, all time counts.
	thread      threadClock
	threadBegan time.Duration
	charged     time.Duration
}

// lap returns the time that has not been charged yet, and counts it as charged.
func (s *stopwatch) lap(now time.Time) time.Duration {
	total := now.Sub(s.began)
	if s.thread != 0 {
		total = min(total, s.thread.read()-s.threadBegan)
	}
	more := max(total-s.charged, 0)
	s.charged += more
	return more
}

// start charges the account for the time of a stopwatch, until stop.
func (u *cpuUse) start(s *stopwatch) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.running = append(u.running, s)
}

func (u *cpuUse) stop(s *stopwatch) {
	now := time.Now()
	u.mu.Lock()
	defer u.mu.Unlock()
	u.spend(now, s.lap(now), s.cpus)
	u.running = slices.DeleteFunc(u.running, func(other *stopwatch) bool { return other == s })
}

// spend charges for work that has just been done. mu is held.
func (u *cpuUse) spend(now time.Time, took time.Duration, cpus int64) {
	if began := now.Add(-took); u.paid.Before(began) {
		u.paid = began
	}
	u.paid = u.paid.Add(took / time.Duration(cpus))
	if latest := now.Add(maxDebt); u.paid.After(latest) {
		u.paid = latest
	}
}

// debt returns how long new work must wait, which is not positive if it may begin. Work that is
// still running counts as far as it has come.
func (u *cpuUse) debt(now time.Time) time.Duration {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, s := range u.running {
		u.spend(now, s.lap(now), s.cpus)
	}
	if u.paid.IsZero() {
		return 0
	}
	return u.paid.Sub(now) - credit
}

// awaitPayment waits until the work so far is paid for, or returns the error of ctx. It does not
// wait for what others add meanwhile, so no kind of work can starve another.
func (u *cpuUse) awaitPayment(ctx context.Context) error {
	if debt := u.debt(time.Now()); debt > 0 && !clock.Sleep(ctx, debt) {
		return ctx.Err()
	}
	return nil
}

// Work is a piece of work for a tenant that belongs to no session. The zero value charges nobody.
type Work struct {
	accounts *Accounts
	account  *account
	watch    *stopwatch
}

// AwaitBudget waits until a tenant has paid for its earlier work, or returns the error of ctx. The
// caller must hold nothing that other tenants wait for. all may be nil, and tenant may be empty.
func (all *Accounts) AwaitBudget(ctx context.Context, tenant string) error {
	if all == nil || tenant == "" {
		return nil
	}
	all.mu.Lock()
	a := all.byKey[Key{OfTenant, tenant}]
	all.mu.Unlock()
	if a == nil {
		return nil
	}
	return a.cpu.awaitPayment(ctx)
}

// BeginWork charges a tenant for all time until Work.End. It does not wait: see AwaitBudget. all
// may be nil, and tenant may be empty.
func (all *Accounts) BeginWork(tenant string) Work {
	w := all.prepareWork(tenant)
	if w.account != nil {
		w.account.cpu.start(w.watch)
	}
	return w
}

// BeginWaitingWork is BeginWork for work that may also wait, for example for a disk or another
// node. Only the CPU time of the goroutine is charged, and the same one must call Work.End. Where
// the system cannot tell that time, nothing is charged.
func (all *Accounts) BeginWaitingWork(tenant string) Work {
	if !hasThreadClocks {
		return Work{}
	}
	w := all.prepareWork(tenant)
	if w.account != nil {
		runtime.LockOSThread()
		w.watch.thread = currentThreadClock()
		w.watch.threadBegan = w.watch.thread.read()
		w.account.cpu.start(w.watch)
	}
	return w
}

// prepareWork keeps the account of a tenant until Work.End, if the tenant has a limit.
func (all *Accounts) prepareWork(tenant string) Work {
	if all == nil || tenant == "" || all.CPUsOf == nil {
		return Work{}
	}
	cpus := all.CPUsOf(tenant)
	if cpus == 0 {
		return Work{}
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	a := all.find(Key{OfTenant, strings.Clone(tenant)})
	a.meters++
	return Work{all, a, &stopwatch{cpus: cpus, began: time.Now()}}
}

// End ends the charges for the work.
func (w Work) End() {
	if w.account == nil {
		return
	}
	w.account.cpu.stop(w.watch)
	if w.watch.thread != 0 {
		runtime.UnlockOSThread()
	}
	w.accounts.mu.Lock()
	defer w.accounts.mu.Unlock()
	w.account.meters--
	if w.account.meters == 0 {
		w.accounts.unused[w.account] = true
	}
}
