package admin

import (
	"bytes"
	"context"
	"net/http"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/cores"
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
)

const (
	// maxOpenPerAddress is how many requests one address may have open in a publicBudget.
	maxOpenPerAddress = 8
	// Searches may take a quarter of the time of one core. Logins may take half, because a hash
	// takes longer than a search, and each waiting address delays the others by one.
	searchCoreShare, loginCoreShare = 4, 2
	// publicCredit lets a few requests in a row go without a pause.
	publicCredit = 200 * time.Millisecond
	// maxPublicDebt bounds the pause after slow work, such as building the index of the search.
	maxPublicDebt = time.Second
)

// A publicBudget limits one kind of expensive work that callers without a login can cause. One
// piece of it runs at a time, with pauses that leave the rest of that core to MQTT. Addresses take
// turns, so the flood of one address delays another by two pieces at most.
type publicBudget struct {
	what      string // It names the requests in a refusal, such as "searches".
	coreShare int    // The work may take one part in so many of the time of one core.
	open      fairpool.Slots
	working   fairpool.Slots
	// paid is the time at which the share of a core will have paid for all work so far. It belongs
	// to whoever has the slot in working.
	paid time.Time
}

func newPublicBudget(what string, coreShare int) *publicBudget {
	b := &publicBudget{what: what, coreShare: coreShare}
	b.open.SetLimits(0, maxOpenPerAddress)
	b.working.SetLimits(1, 0)
	return b
}

// admit counts a request until release is called. It does not wait.
func (b *publicBudget) admit(ctx context.Context) (release func(), _ *Problem) {
	address := networkOf(ctx).String()
	if !b.open.TryAcquire(address) {
		return nil, tooManyRequests("too many " + b.what +
			" from this address are waiting: try again in a moment")
	}
	return func() { b.open.Release(address) }, nil
}

// takeTurn waits until an admitted request may work, or returns the error of ctx. All time until
// leave is charged, so the caller must not wait for anything meanwhile.
func (b *publicBudget) takeTurn(ctx context.Context) (leave func(), _ error) {
	address := networkOf(ctx).String()
	if err := b.working.Acquire(ctx, address); err != nil {
		return nil, err
	}
	if debt := time.Until(b.paid.Add(-publicCredit)); debt > 0 {
		clock.Sleep(ctx, debt)
	}
	if err := ctx.Err(); err != nil {
		b.working.Release(address)
		return nil, err
	}
	cores.Widen()
	began := time.Now()
	return func() {
		took := time.Since(began)
		debt := max(b.paid.Sub(began), 0) + time.Duration(b.coreShare)*took
		b.paid = began.Add(min(debt, took+maxPublicDebt))
		b.working.Release(address)
	}, nil
}

// noTurn returns the refusal of a request whose turn has not come in time.
func (b *publicBudget) noTurn() *Problem {
	return tooManyRequests("the broker is busy with other " + b.what + ": try again in a moment")
}

// serve answers a request within the budget. The answer must be small.
func (b *publicBudget) serve(h http.Handler, w http.ResponseWriter, r *http.Request) {
	release, p := b.admit(r.Context())
	if p != nil {
		p.Write(w)
		return
	}
	defer release()
	// The answer is sent after the turn, because a client may be slow to read it.
	held := &heldAnswer{header: w.Header(), status: http.StatusOK}
	if b.prepareAnswer(h, held, r) != nil {
		b.noTurn().Write(w)
		return
	}
	w.WriteHeader(held.status)
	_, _ = held.WriteTo(w) // It fails if the client has disconnected.
}

func (b *publicBudget) prepareAnswer(h http.Handler, held *heldAnswer, r *http.Request) error {
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	leave, err := b.takeTurn(ctx)
	if err != nil {
		return err
	}
	defer leave()
	h.ServeHTTP(held, r)
	return nil
}

// heldAnswer is an http.ResponseWriter that keeps the answer in memory.
type heldAnswer struct {
	bytes.Buffer
	header http.Header
	status int
}

// Header implements http.ResponseWriter.
func (a *heldAnswer) Header() http.Header { return a.header }

// WriteHeader implements http.ResponseWriter.
func (a *heldAnswer) WriteHeader(status int) { a.status = status }
