package charge

import (
	"context"
	"runtime"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

// An account with a limit for CPUs has one budget of CPU time for all that is done for it: its
// packets, and for a tenant also its flows, device services, admin requests and password hashes.
// Work is charged afterwards, and the next piece waits until the account has paid. Nothing is held
// meanwhile, so one kind of work may cause another (ADR 148).
const (
	// credit is how much work an account that has been idle may do before it has to wait.
	credit = 10 * time.Millisecond
	// maxDebt bounds the wait after a piece of work that has taken very long.
	maxDebt = time.Second
)

// spend charges for work, which so many processors pay off.
func (u *cpuUse) spend(began time.Time, took time.Duration, cpus int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.paid.Before(began) {
		u.paid = began
	}
	u.paid = u.paid.Add(took / time.Duration(cpus))
	if latest := time.Now().Add(maxDebt); u.paid.After(latest) {
		u.paid = latest
	}
}

// debt returns how long new work must wait. It is not positive if work may begin.
func (u *cpuUse) debt(now time.Time) time.Duration {
	u.mu.Lock()
	defer u.mu.Unlock()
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
	cpus     int64
	began    time.Time
	// onThread says that the goroutine keeps its thread, which had used threadTime at the
	// beginning.
	onThread   bool
	threadTime time.Duration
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
	return Work{accounts: all, account: a, cpus: cpus, began: time.Now()}
}

// BeginWaitingWork is BeginWork for work that may also wait, for example for a disk or another
// node. Only the CPU time of the goroutine is charged, and the same one must call Work.End. Where
// the system cannot tell that time, nothing is charged.
func (all *Accounts) BeginWaitingWork(tenant string) Work {
	w := all.BeginWork(tenant)
	if w.account != nil {
		runtime.LockOSThread()
		w.onThread, w.threadTime = true, threadTime()
	}
	return w
}

// End charges for the work.
func (w Work) End() {
	if w.account == nil {
		return
	}
	now := time.Now()
	took := now.Sub(w.began)
	if w.onThread {
		took = min(took, threadTime()-w.threadTime)
		runtime.UnlockOSThread()
	}
	w.account.cpu.spend(now.Add(-took), took, w.cpus)
	w.release()
}

// release lets Sweep forget the account.
func (w Work) release() {
	w.accounts.mu.Lock()
	defer w.accounts.mu.Unlock()
	w.account.meters--
	if w.account.meters == 0 {
		w.accounts.unused[w.account] = true
	}
}
