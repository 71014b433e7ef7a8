package metering

import (
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// Resource is something that accounts use.
type Resource uint8

// The resources.
const (
	// Memory is bytes of connections, sessions, subscriptions and retained messages, and of the
	// queues of a store that has no disk.
	Memory Resource = iota
	// Buffered is bytes of messages on their way: incomplete packets, output that waits for a
	// socket, the queues of clean sessions, and what a store has read ahead.
	Buffered
	// CPUs is the number of goroutines that work for an account at once outside of event loops.
	CPUs

	byteResources = CPUs
)

// Kind says whose an account is. Turns are taken in this order.
type Kind uint8

// The kinds.
const (
	OfClient Kind = iota
	OfAddress
	OfTenant
)

// Key names an account.
type Key struct {
	Kind Kind
	Name string
}

// AddressKey returns the key for an IP address, which an IPv6 address shares with its /64.
func AddressKey(ip netip.Addr) Key {
	network, _ := ip.Prefix(min(ip.BitLen(), 64)) // clients without an address share an account
	return Key{OfAddress, network.String()}
}

// account has what one client, address or tenant uses.
type account struct {
	key         Key
	used        [byteResources]atomic.Int64
	ephemeral   atomic.Int64 // the part of used[Memory] that ends with connections
	uncommitted atomic.Int64 // bytes of transactions that the store has not finished
	shared      [byteResources]sharedObjects
	cpu         cpuUse
	meters      int // Accounts.mu guards it
}

// sharedObjects counts the holders of objects, so that a message for many sessions of an account is
// charged once.
type sharedObjects struct {
	mu      sync.Mutex
	holders map[any]holding
	peak    int // the most entries that holders has had
}

type holding struct {
	count int
	bytes int64
}

// hold returns how many bytes the object adds to the account.
func (s *sharedObjects) hold(object any, bytes int64) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if h, ok := s.holders[object]; ok {
		s.holders[object] = holding{h.count + 1, h.bytes}
		return 0
	}
	if s.holders == nil {
		s.holders = make(map[any]holding)
	}
	s.holders[object] = holding{1, bytes}
	s.peak = max(s.peak, len(s.holders))
	return bytes
}

// smallMap is the number of entries up to which an empty map is kept. A map never shrinks.
const smallMap = 8

// release returns how many bytes the account gets back.
func (s *sharedObjects) release(object any) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	h := s.holders[object]
	if h.count > 1 {
		s.holders[object] = holding{h.count - 1, h.bytes}
		return 0
	}
	delete(s.holders, object)
	if len(s.holders) == 0 && s.peak > smallMap {
		s.holders, s.peak = nil, 0
	}
	return h.bytes
}

// Accounts are all accounts of a node. The zero value is ready.
type Accounts struct {
	// CPUsOf returns the limit for the CPUs of a tenant, or 0 if it has none. It must not wait. If
	// it is nil, only Meters have limits. Set it before any other use.
	CPUsOf func(tenant string) int64

	mu    sync.Mutex
	byKey map[Key]*account
	// unused has the accounts that may have become empty: they have no Meter, and something has
	// been given back or is about to be.
	unused map[*account]bool
}

// find returns an account, and creates it if necessary. mu is held.
func (all *Accounts) find(key Key) *account {
	a := all.byKey[key]
	if a == nil {
		if all.byKey == nil {
			all.byKey, all.unused = make(map[Key]*account), make(map[*account]bool)
		}
		a = &account{key: key}
		all.byKey[key] = a
	}
	return a
}

// AddMemory charges an account for memory that belongs to no session. Negative bytes give it back.
func (all *Accounts) AddMemory(key Key, bytes int64) {
	all.mu.Lock()
	defer all.mu.Unlock()
	a := all.find(key)
	if a.used[Memory].Add(bytes) == 0 && a.meters == 0 {
		all.unused[a] = true
	}
}

// Used returns the bytes that an account uses of Memory or Buffered.
func (all *Accounts) Used(key Key, r Resource) int64 {
	all.mu.Lock()
	defer all.mu.Unlock()
	if a := all.byKey[key]; a != nil {
		return a.used[r].Load()
	}
	return 0
}

// Above returns the Memory of the accounts of a kind that use more than so many bytes, by name.
func (all *Accounts) Above(kind Kind, bytes int64) map[string]int64 {
	all.mu.Lock()
	defer all.mu.Unlock()
	found := make(map[string]int64)
	for key, a := range all.byKey {
		if used := a.used[Memory].Load(); key.Kind == kind && used > bytes {
			found[key.Name] = used
		}
	}
	return found
}

// Sweep forgets the accounts that have no Meter and hold nothing. Call it regularly. An account
// outlives its sessions while their output is still being written, so to reconnect gains nothing.
func (all *Accounts) Sweep() {
	all.mu.Lock()
	defer all.mu.Unlock()
	for a := range all.unused {
		switch {
		case a.meters > 0:
			delete(all.unused, a)
		case a.used[Buffered].Load() != 0 || a.uncommitted.Load() != 0:
		case a.cpu.debt(time.Now()) > 0:
		case a.used[Memory].Load() != 0: // AddMemory notices when that ends
			delete(all.unused, a)
		default:
			delete(all.unused, a)
			delete(all.byKey, a.key)
		}
	}
}
