package auth

import (
	"context"
	"fmt"
	"math"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

// gateMemory limits the memory, in KiB, of all hashes that are computed at the same time. A hash
// that needs more is computed alone.
const gateMemory = 512 << 10

// maxRefused is the number of refused pairs of user name and password that are remembered. Each
// needs about 300 bytes.
const maxRefused = 8192

// ErrGone means that a password was not checked because the client closed the connection while it
// waited for the check.
var ErrGone = fmt.Errorf("the client hung up before its password was checked: %w", mqtt.ServerBusy)

// A Gate limits how many password hashes are computed at the same time. A flood of CONNECT packets
// can then not take all processors or all memory from the connected clients. Client addresses take
// turns: a flood from one address delays the clients of another address by one hash only. A login
// waits at most until its context ends. If the client has closed the connection when its turn
// comes, the password is not checked.
//
// The Gate remembers passwords that did not match and does not hash them again. It stores an HMAC
// of the user name, the password and the hash, under a key of this process. If a reload or a
// command gives the user another hash, the password is checked again.
type Gate struct {
	turns     *turns
	minWeight int64 // the weight of a hash that needs almost no memory
	refused   *cache
	computed  atomic.Int64 // number of hashes
}

// NewGate returns a Gate that leaves one processor free if there is more than one. One Gate per
// process is enough.
func NewGate() *Gate {
	slots := max(runtime.GOMAXPROCS(0)-1, 1)
	return &Gate{
		turns: newTurns(gateMemory), minWeight: gateMemory / int64(slots),
		refused: newCache(maxRefused, math.MaxInt64),
	}
}

// Matches waits for its turn and then checks the client's password with h.Matches. The error is or
// wraps mqtt.ServerBusy.
func (g *Gate) Matches(ctx context.Context, r *Request, h *Hash) (bool, error) {
	pair := pairOf(r, h)
	if g.wasRefused(pair) {
		return false, nil
	}
	leave, err := g.enter(ctx, r.Client, h.memory)
	if err != nil {
		return false, err
	}
	defer leave()
	if g.wasRefused(pair) { // another login with the same password was refused meanwhile
		return false, nil
	}
	g.computed.Add(1)
	if h.Matches(r.Password) {
		return true, nil
	}
	g.refused.put(pair, Answer{}, time.Now())
	return false, nil
}

// NewHash waits for the client's turn and then calls the function NewHash with the default number
// of iterations.
func (g *Gate) NewHash(
	ctx context.Context, c *broker.Client, a Algorithm, password []byte,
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
	g.computed.Add(1)
	return NewHash(a, 0, password)
}

// enter waits until the client may compute a hash that needs this much memory, in KiB. The caller
// calls leave after the hash is computed.
func (g *Gate) enter(
	ctx context.Context, c *broker.Client, memory uint32,
) (leave func(), err error) {
	weight := min(max(g.minWeight, int64(memory)), gateMemory)
	waited, err := g.turns.enter(ctx, Network(c.IP()), weight)
	if err != nil {
		return nil, fmt.Errorf("wait for the check of the password: %w", mqtt.ServerBusy)
	}
	leave = func() { g.turns.leave(weight) }
	if waited && broker.Gone(ctx) {
		leave()
		return nil, ErrGone
	}
	return leave, nil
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
	return tag(r.Client.Username, has, string(r.Password), hash)
}
