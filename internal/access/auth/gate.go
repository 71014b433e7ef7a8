package auth

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/cores"
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/mqtt"
)

// defaultHashMemory limits the memory of all hashes together, in bytes, until Gate.SetMemory.
const defaultHashMemory = 32 << 20

// gateRoom is the capacity of a Gate. A hash takes the share of it that it needs of the processors
// or of the memory, whichever is larger.
const gateRoom = 1 << 30

// spareAfter is how long a login waits before it may use the processor that is otherwise left free.
const spareAfter = time.Second

// noticeableWait is the time from which a login counts as having waited for its tenant's share.
const noticeableWait = time.Millisecond

// maxRefused is the number of refused pairs of user name and password that are remembered. Each
// needs about 300 bytes.
const maxRefused = 8192

// maxKnownTenants is the number of tenants that are remembered after a successful login.
const maxKnownTenants = 4096

// ErrGone means that a password was not checked because the client closed the connection while it
// waited for the check.
var ErrGone = fmt.Errorf("the client hung up before its password was checked: %w", mqtt.ServerBusy)

var errNoTurn = fmt.Errorf("wait for the check of the password: %w", mqtt.ServerBusy)

// A Gate limits how many password hashes are computed at the same time. A flood of CONNECT packets
// can then not take all processors or all memory from the connected clients. Client addresses take
// turns, and so do the tenants at one address: a flood delays the clients of others by a few hashes
// only. One tenant uses at most half of the processors. A login waits at most until its context
// ends. If the client has closed the connection when its turn comes, and has left no message, the
// password is not checked.
//
// The Gate remembers passwords that did not match and does not hash them again. It stores an HMAC
// of the user name, the password and the hash, under a key of this process. If a reload or a
// command gives the user another hash, the password is checked again.
type Gate struct {
	// Budgets is charged for the hashes of tenants. It may be nil, and is set before any use.
	Budgets *metering.Accounts

	turns     *fairpool.Slots
	minWeight int64        // the weight of a hash that needs almost no memory
	memory    atomic.Int64 // bytes, see SetMemory
	held      atomic.Int64 // bytes, see Held
	garbage   garbage
	// usual has a value for each hash that does not use the spare processor.
	usual    chan struct{}
	matched  atomic.Bool // the last password that was checked was right
	refused  *cache
	computed atomic.Int64 // number of hashes
	// tenantHashes has a unit for each hash that is computed for a tenant.
	tenantHashes fairpool.Slots
	knownTenants *cache // those that a login has proved
}

// NewGate returns a Gate. One Gate per process is enough.
func NewGate() *Gate { return newGate(cores.Count()) }

func newGate(processors int) *Gate {
	g := &Gate{
		turns: newSlots(gateRoom), minWeight: gateRoom / int64(processors),
		usual:   make(chan struct{}, max(processors-1, 1)),
		refused: newCache(maxRefused, math.MaxInt64),

		knownTenants: newCache(maxKnownTenants, math.MaxInt64),
	}
	g.tenantHashes.SetLimits(0, max(processors/2, 1))
	g.memory.Store(defaultHashMemory)
	return g
}

// SetMemory limits the memory of all hashes together to this many bytes. A hash that needs more is
// computed alone. With 0 the limit is 32 MiB, or an eighth of heapLimit if that is less and not 0.
func (g *Gate) SetMemory(bytes, heapLimit int64) {
	if bytes == 0 {
		bytes = defaultHashMemory
		if heapLimit > 0 {
			bytes = min(bytes, heapLimit/8)
		}
	}
	g.memory.Store(max(bytes, 1))
}

// turnKey is the context key of the function of WithOwnTurns.
type turnKey struct{}

// WithOwnTurns returns a context whose hashes wait for takeTurn instead of a turn at the Gate. So
// they neither wait for those of MQTT clients, nor hold them up. takeTurn must bound them.
func WithOwnTurns(
	ctx context.Context, takeTurn func(context.Context) (leave func(), _ error),
) context.Context {
	return context.WithValue(ctx, turnKey{}, takeTurn)
}

// ownTurnsOf returns the function of WithOwnTurns, or nil.
func ownTurnsOf(ctx context.Context) func(context.Context) (func(), error) {
	takeTurn, _ := ctx.Value(turnKey{}).(func(context.Context) (func(), error))
	return takeTurn
}

// Matches waits for its turn and then checks the client's password with h.Matches. The error is or
// wraps mqtt.ServerBusy.
func (g *Gate) Matches(ctx context.Context, r *Request, h *Hash) (bool, error) {
	pair := pairOf(r, h)
	if g.wasRefused(pair) {
		return false, nil
	}
	// The clients of a node that leaves its cluster all log in at once.
	proof := sha256.Sum256(fmt.Appendf(nil, "%s\x00%s", h.String(), r.Password))
	if broker.Proven(ctx, proof) {
		return true, nil
	}
	leave, err := g.enter(ctx, r.Client, h.memory)
	if err != nil {
		return false, err
	}
	defer leave()
	if g.wasRefused(pair) { // another login with the same password was refused meanwhile
		return false, nil
	}
	defer g.compute(r.Client, h.memory)()
	ok := h.Matches(r.Password)
	if ownTurnsOf(ctx) == nil {
		g.matched.Store(ok)
	}
	if !ok {
		g.refused.put(pair, Answer{}, time.Now())
		return false, nil
	}
	broker.Prove(ctx, proof)
	return true, nil
}

// NewHash is ReplaceHash for a user without a hash.
func (g *Gate) NewHash(
	ctx context.Context, c *broker.Client, a Algorithm, password []byte,
) (*Hash, error) {
	return g.ReplaceHash(ctx, c, nil, a, password)
}

// ReplaceHash waits for the client's turn, and then hashes a password that replaces the hash old,
// which may be nil. See Hash.NextIterations.
func (g *Gate) ReplaceHash(
	ctx context.Context, c *broker.Client, old *Hash, a Algorithm, password []byte,
) (*Hash, error) {
	var memory uint32
	if a == Argon2id {
		memory = newMemory
	}
	leave, err := g.enter(ctx, c, memory)
	if err != nil {
		return nil, err
	}
	defer leave()
	defer g.compute(c, memory)()
	return NewHash(a, old.NextIterations(), password)
}

// compute counts a hash that needs this much memory, in KiB. The caller calls done after the hash,
// and before the next one gets its turn.
func (g *Gate) compute(c *broker.Client, memory uint32) (done func()) {
	cores.Widen()
	bytes := int64(memory) << 10
	g.computed.Add(1)
	g.held.Add(bytes)
	var work metering.Work
	if g.knows(c) { // A name that is made up must not make the limiter look for its tenant.
		work = g.Budgets.BeginWork(c.TenantName())
	}
	return func() {
		work.End()
		g.garbage.add(bytes)
		g.held.Add(-bytes)
	}
}

// Held returns how many bytes of the heap belong to hashes that are being computed.
func (g *Gate) Held() int64 { return g.held.Load() }

// enter waits until the client may compute a hash that needs this much memory, in KiB. The caller
// calls leave after the hash is computed.
func (g *Gate) enter(
	ctx context.Context, c *broker.Client, memory uint32,
) (leave func(), err error) {
	if takeTurn := ownTurnsOf(ctx); takeTurn != nil {
		leave, err = takeTurn(ctx)
		if err != nil {
			return nil, errNoTurn
		}
		return leave, nil
	}
	bytes := int64(memory) << 10
	weight := min(max(g.minWeight, bytes*gateRoom/g.memory.Load()), gateRoom)
	came := time.Now()
	if g.Budgets.AwaitBudget(ctx, c.TenantName()) != nil {
		return nil, errNoTurn
	}
	leaveGate, waited, err := partyOf(c, g.knows(c)).enter(ctx, g.turns, weight)
	if err != nil {
		return nil, errNoTurn
	}
	leave = leaveGate
	if c.Tenant != nil {
		if g.tenantHashes.Acquire(ctx, c.Tenant.Name) != nil {
			leave()
			return nil, errNoTurn
		}
		leave = func() {
			g.tenantHashes.Release(c.Tenant.Name)
			leaveGate()
		}
		waited = waited || time.Since(came) > noticeableWait
	}
	// One processor stays free, unless clients with right passwords queue, as after a power cut.
	if !g.matched.Load() || time.Since(came) < spareAfter {
		waited = waited || len(g.usual) == cap(g.usual)
		select {
		case g.usual <- struct{}{}:
			leaveTurn := leave
			leave = func() { <-g.usual; leaveTurn() }
		case <-ctx.Done():
			leave()
			return nil, errNoTurn
		}
	}
	if waited && broker.Gone(ctx) {
		leave()
		return nil, ErrGone
	}
	return leave, nil
}

// learn notes that the tenant of a client that has logged in exists.
func (g *Gate) learn(c *broker.Client) {
	if c.Tenant != nil {
		g.knownTenants.put(sha256.Sum256([]byte(c.Tenant.Name)), Answer{}, time.Now())
	}
}

// knows reports whether a client names no tenant, or one that learn has noted.
func (g *Gate) knows(c *broker.Client) bool {
	if c.Tenant == nil {
		return true
	}
	_, known := g.knownTenants.get(sha256.Sum256([]byte(c.Tenant.Name)), time.Now())
	return known
}

func (g *Gate) wasRefused(pair [32]byte) bool {
	_, was := g.refused.get(pair, time.Now())
	return was
}

// pairOf identifies a user name, a password and the hash that the password is checked against. All
// unknown users share one empty hash here, so that neither time nor memory reveals whether a user
// exists.
func pairOf(r *Request, h *Hash) [32]byte {
	hash := ""
	if !h.isDecoy {
		hash = h.String()
	}
	has := "-"
	if r.Password != nil {
		has = "p"
	}
	return tag(Qualified(r.Client, r.Client.Username), has, string(r.Password), hash)
}
