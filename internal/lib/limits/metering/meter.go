package metering

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/store"
)

// A Limit bounds one resource of an account.
type Limit struct {
	Key Key
	Of  Resource
	Max int64
	// Exceeded counts that the limit has acted, and returns the error for the client.
	Exceeded func() error
}

// accountLimit is a Limit with its account.
type accountLimit struct {
	Limit
	account *account
}

// limits are those of a Meter, by resource. They never change.
type limits [CPUs + 1][]accountLimit

// Part is a part of a session whose size its Meter remembers, so that Close can give it back.
type Part uint8

// The parts.
const (
	Session    Part = iota // Memory of the session and its subscriptions
	Connection             // Memory of the connection
	Input                  // Buffered bytes that have arrived and are not handled yet
	parts
)

// A Meter charges the accounts of one login. Any goroutine may use it.
type Meter struct {
	registry *Accounts
	accounts []*account
	limits   atomic.Pointer[limits]
	// readerTurn is the turn of the goroutine that reads the connection, or nil.
	readerTurn atomic.Pointer[Turn]

	// Ephemeral says that the session ends with its connection. Set it before any part.
	Ephemeral bool

	mu     sync.Mutex
	parts  [parts]int64
	closed bool
}

// NewMeter returns a Meter for the accounts with these keys. The caller must close it.
func (all *Accounts) NewMeter(keys ...Key) *Meter {
	m := &Meter{registry: all}
	m.limits.Store(new(limits))
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, key := range keys {
		if a := all.find(key); !slices.Contains(m.accounts, a) {
			a.meters++
			m.accounts = append(m.accounts, a)
		}
	}
	return m
}

// SetLimits replaces the limits. It keeps the lowest one for each account and resource, and ignores
// those of accounts that the Meter does not charge.
func (m *Meter) SetLimits(all []Limit) {
	all = slices.Clone(all)
	slices.SortFunc(all, func(a, b Limit) int {
		return cmp.Or(cmp.Compare(a.Key.Kind, b.Key.Kind), cmp.Compare(a.Max, b.Max))
	})
	next := new(limits)
	for _, l := range all {
		i := slices.IndexFunc(m.accounts, func(a *account) bool { return a.key == l.Key })
		sameAccount := func(other accountLimit) bool { return other.Key == l.Key }
		if i >= 0 && !slices.ContainsFunc(next[l.Of], sameAccount) {
			next[l.Of] = append(next[l.Of], accountLimit{l, m.accounts[i]})
		}
	}
	m.limits.Store(next)
}

// Close gives back the parts of the session. Add and Release still work. m may be nil.
func (m *Meter) Close() {
	if m == nil {
		return
	}
	m.mu.Lock()
	if m.closed {
		m.mu.Unlock()
		return
	}
	for p := range parts {
		m.setLocked(p, 0)
	}
	m.closed = true
	m.mu.Unlock()

	m.registry.mu.Lock()
	defer m.registry.mu.Unlock()
	for _, a := range m.accounts {
		a.meters--
		if a.meters == 0 {
			m.registry.unused[a] = true
		}
	}
}

// Set sets the size of a part, and returns the size that it had.
func (m *Meter) Set(p Part, bytes int64) (before int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	before = m.parts[p]
	m.setLocked(p, bytes)
	return before
}

// Grow changes the size of a part. m may be nil.
func (m *Meter) Grow(p Part, bytes int64) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.setLocked(p, max(m.parts[p]+bytes, 0))
}

func (m *Meter) setLocked(p Part, bytes int64) {
	if m.closed || bytes == m.parts[p] {
		return
	}
	resource := Memory
	if p == Input {
		resource = Buffered
	}
	m.Add(resource, bytes-m.parts[p])
	if p == Connection || p == Session && m.Ephemeral {
		for _, a := range m.accounts {
			a.ephemeral.Add(bytes - m.parts[p])
		}
	}
	m.parts[p] = bytes
}

// Add charges for bytes that only this session holds. Negative bytes give them back.
func (m *Meter) Add(r Resource, bytes int64) {
	for _, a := range m.accounts {
		a.used[r].Add(bytes)
	}
}

// Hold charges for an object that other sessions may hold, too. object is a pointer to it.
func (m *Meter) Hold(r Resource, object any, bytes int64) {
	for _, a := range m.accounts {
		a.used[r].Add(a.shared[r].hold(object, bytes))
	}
}

// Release undoes Hold.
func (m *Meter) Release(r Resource, object any) {
	for _, a := range m.accounts {
		a.used[r].Add(-a.shared[r].release(object))
	}
}

// The bytes that a message and a place in a queue need besides their texts.
const (
	messageCost  = 256
	DeliveryCost = 96
)

// MessageCost returns about how many bytes of memory a message needs.
func MessageCost(m *store.Message) int64 {
	return messageCost + m.Size() + int64(len(m.ClientID)+len(m.Username)+len(m.Listener))
}

// HoldMessage charges for a message in a queue.
func (m *Meter) HoldMessage(r Resource, message *store.Message) {
	m.Add(r, DeliveryCost)
	m.Hold(r, message, MessageCost(message))
}

// ReleaseMessage undoes HoldMessage.
func (m *Meter) ReleaseMessage(r Resource, message *store.Message) {
	m.Add(r, -DeliveryCost)
	m.Release(r, message)
}

// AddUncommitted counts bytes of a transaction that the store has got, or has finished.
func (m *Meter) AddUncommitted(bytes int64) {
	for _, a := range m.accounts {
		a.uncommitted.Add(bytes)
	}
}
