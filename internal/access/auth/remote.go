package auth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
)

// RemoteOptions limits the cost of a backend that asks a server.
type RemoteOptions struct {
	Timeout time.Duration // for one answer; 0 means DefaultTimeout
	// CacheSize limits the number of cached answers. Answers with Allow and answers with other
	// verdicts are counted separately. 0 disables both caches.
	CacheSize int
	// CacheTime is how long an answer with Allow is cached. CacheTimeFailed is the same for the
	// other verdicts. 0 disables the cache.
	CacheTime, CacheTimeFailed time.Duration
}

// DefaultTimeout is how long a remote backend may take for one answer.
const DefaultTimeout = 5 * time.Second

// A Bounded Backend has a limited number of connections to its server.
type Bounded interface {
	Backend
	Connections() int
}

// Remote wraps b with a timeout and a cache. An answer is reused for the same user name, password,
// client identifier, address and listener. The cache stores an HMAC of the password under a key of
// this process, not the password. Errors are not cached. The Authenticator closes the wrapped
// backend when no chain uses it any more. If b is Bounded, client IP addresses and tenants take
// turns, and a client that closes the connection while it waits is not checked.
func Remote(b Backend, o RemoteOptions) Backend {
	if o.Timeout <= 0 {
		o.Timeout = DefaultTimeout
	}
	r := &remote{
		Backend: b, o: o, allowed: newCache(o.CacheSize, o.CacheTime),
		refused: newCache(o.CacheSize, o.CacheTimeFailed),
	}
	if bounded, ok := b.(Bounded); ok {
		r.turns = newSlots(bounded.Connections())
	}
	return r
}

type remote struct {
	Backend
	o RemoteOptions
	// separate, so that many refusals do not displace accepted clients
	allowed, refused *cache
	turns            *fairpool.Slots // nil if b is not Bounded: then no client has to wait

	faults [len(requests)]atomic.Pointer[error] // the result of the last request of each kind
}

// Unwrap returns the backend that Remote wraps.
func (r *remote) Unwrap() Backend { return r.Backend }

func (r *remote) Check(ctx context.Context, q *Request) (Answer, error) {
	key := cacheKey(q)
	if a, ok := r.remembered(key); ok {
		return a, nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, r.o.Timeout,
		fmt.Errorf("no answer within %v", r.o.Timeout))
	defer cancel()
	known := q.Client.Tenant == nil || ctx.Value(knownTenantKey{}) != nil
	from := partyOf(q.Client, known)
	ctx = context.WithValue(ctx, partyKey{}, from)
	if r.turns != nil {
		leave, waited, err := from.enter(ctx, r.turns, 1)
		if err != nil {
			return Answer{}, fmt.Errorf("wait for a connection: %w", context.Cause(ctx))
		}
		defer leave()
		if waited && broker.Gone(ctx) {
			return Answer{}, ErrGone
		}
		if a, ok := r.remembered(key); waited && ok { // another login got the answer meanwhile
			return a, nil
		}
	}
	now := time.Now()
	a, err := r.Backend.Check(ctx, q)
	if _, ours := asReason(err); !ours && !errors.Is(err, ErrGone) {
		r.note(ctx, checking, err)
	}
	switch {
	case err != nil:
		if ctx.Err() != nil { // the driver's own error is less clear, and loses the cause
			err = fmt.Errorf("%w (%s)", context.Cause(ctx), err.Error())
		}
		return Answer{}, err
	case a.Verdict == Allow:
		r.allowed.put(key, a, now)
	default:
		r.refused.put(key, a, now)
	}
	return a, nil
}

// knownTenantKey marks the context of a login whose tenant an earlier login has proved.
type knownTenantKey struct{}

// call runs a request about ACLs within the timeout, when it is the client's turn.
func (r *remote) call(
	ctx context.Context, kind int, c *broker.Client, do func(context.Context) error,
) (err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, r.o.Timeout,
		fmt.Errorf("no answer within %v", r.o.Timeout))
	defer cancel()
	defer func() { r.note(ctx, kind, err) }() // before cancel
	from := partyOf(c, true)
	ctx = context.WithValue(ctx, partyKey{}, from)
	if r.turns != nil {
		leave, _, err := from.enter(ctx, r.turns, 1)
		if err != nil {
			return fmt.Errorf("wait for a connection: %w", context.Cause(ctx))
		}
		defer leave()
	}
	if err := do(ctx); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// note keeps the result of a request for Faults. If the caller has cancelled the request, its error
// says nothing about the backend.
func (r *remote) note(ctx context.Context, kind int, err error) {
	if err == nil || !errors.Is(ctx.Err(), context.Canceled) {
		r.faults[kind].Store(&err)
	}
}

// Faults describes the backends whose last request has failed.
func (a *Authenticator) Faults() (all []string) {
	g := a.use()
	defer g.users.Done()
	for _, l := range g.Listeners {
		for _, b := range l.Chain {
			r, ok := b.(*remote)
			if !ok {
				continue
			}
			for i := range r.faults {
				if err := r.faults[i].Load(); err != nil && *err != nil {
					all = append(all, fmt.Sprintf("the last %s by %s failed: %.300s", requests[i],
						r.Name(), *err))
				}
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// The kinds of requests.
const (
	checking = iota
	fetching
	asking
)

var requests = [...]string{checking: "login", fetching: "ACL lookup", asking: "ACL check"}

// remembered returns the cached answer for key.
func (r *remote) remembered(key [32]byte) (Answer, bool) {
	now := time.Now()
	a, ok := r.allowed.get(key, now)
	if !ok {
		a, ok = r.refused.get(key, now)
	}
	if ok {
		a.Reason += ", remembered"
	}
	return a, ok
}

func (r *remote) Valid(c *broker.Client, proof any) bool {
	v, ok := r.Backend.(Validator)
	return !ok || v.Valid(c, proof)
}

func (r *remote) Recheck(ctx context.Context, c *broker.Client, proof any) (bool, error) {
	re, ok := r.Backend.(Rechecker)
	if !ok {
		return true, nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.o.Timeout)
	defer cancel()
	return re.Recheck(context.WithValue(ctx, partyKey{}, partyOf(c, true)), c, proof)
}

// cacheKey identifies everything that an answer may depend on.
func cacheKey(q *Request) [32]byte {
	c := q.Client
	has := "-"
	if c.HasUsername {
		has = "u"
	}
	if q.Password != nil {
		has += "p"
	}
	return tag(has, c.Username, string(q.Password), c.ID, c.IP().String(), c.Listener,
		c.TenantName(), ValueOf('N', c, nil), ValueOf('S', c, nil))
}
