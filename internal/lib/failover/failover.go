// Package failover finds the server that answers among several.
//
// A silent server must not use up the deadline, and a slow one must not be given up. So the next
// server is tried when the one before has failed or is late, and the late one keeps its chance. The
// first answer wins. Servers that have failed lately are tried last.
package failover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// maxPatience is how long an attempt runs alone, unless the deadline is near.
	maxPatience = 2 * time.Second
	// penalty is how long a server that has failed is tried after the others.
	penalty = time.Minute
)

// History remembers which servers have failed. The zero value is ready for use.
type History struct {
	mu     sync.Mutex
	failed map[string]time.Time
}

// Failed notes that a server has failed.
func (h *History) Failed(server string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.failed == nil {
		h.failed = make(map[string]time.Time)
	}
	h.failed[server] = time.Now()
}

func (h *History) answered(server string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.failed, server)
}

// order returns the servers in the order of the attempts. The latest failure comes last.
func (h *History) order(servers []string) []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.failed, func(_ string, at time.Time) bool { return time.Since(at) > penalty })
	return slices.SortedStableFunc(slices.Values(servers), func(a, b string) int {
		return h.failed[a].Compare(h.failed[b])
	})
}

// A Search describes how to get a result from one of several servers.
type Search[T any] struct {
	Servers []string // at least one, in the order of preference
	// Try asks one server. It returns soon after ctx ends, and its result must outlast ctx. An
	// error means that another server may do better. Several calls may run at the same time.
	Try func(ctx context.Context, server string) (T, error)
	// Discard releases a result that came second. It may be nil.
	Discard func(T)
	// Patience is how long an attempt runs alone at most. 0 means two seconds.
	Patience time.Duration
}

// outcome is the end of an attempt.
type outcome[T any] struct {
	server   string
	result   T
	err      error
	panicked any
}

// First returns the first result, or the errors of all servers that were tried. All calls of Try
// have ended when it returns. A panic in Try continues in the caller's goroutine.
func (s Search[T]) First(ctx context.Context, h *History) (result T, _ error) {
	if len(s.Servers) == 1 {
		return s.Try(ctx, s.Servers[0])
	}
	servers := h.order(s.Servers)
	outcomes := s.race(ctx, servers)
	winner := slices.IndexFunc(outcomes, func(o outcome[T]) bool { return o.err == nil })
	var errs []error
	for i, o := range outcomes {
		switch {
		case o.panicked != nil:
			panic(o.panicked)
		case o.err != nil:
			errs = append(errs, fmt.Errorf("%s: %w", o.server, o.err))
		case i != winner && s.Discard != nil:
			s.Discard(o.result)
		}
	}
	if winner < 0 {
		// A caller that has given up has learned nothing about the servers.
		if !errors.Is(ctx.Err(), context.Canceled) {
			for _, server := range servers[:len(outcomes)] {
				h.Failed(server)
			}
		}
		return result, errors.Join(errs...)
	}
	for _, server := range servers[:slices.Index(servers, outcomes[winner].server)] {
		h.Failed(server)
	}
	h.answered(outcomes[winner].server)
	return outcomes[winner].result, nil
}

// race starts attempts until one succeeds. It returns their outcomes in the order of their ends.
func (s Search[T]) race(ctx context.Context, servers []string) (outcomes []outcome[T]) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended := make(chan outcome[T], len(servers))
	for started := 0; ; {
		var late <-chan time.Time
		if started == 0 || started < len(servers) && ctx.Err() == nil {
			go s.attempt(ctx, servers[started], ended)
			late = time.After(s.patience(ctx, len(servers)-started))
			started++
		}
		if len(outcomes) == started {
			return outcomes
		}
		select {
		case <-late:
		case o := <-ended:
			outcomes = append(outcomes, o)
			if o.err == nil || o.panicked != nil {
				cancel()
			}
		}
	}
}

func (s Search[T]) attempt(ctx context.Context, server string, ended chan<- outcome[T]) {
	o := outcome[T]{server: server}
	defer func() {
		o.panicked = recover()
		ended <- o
	}()
	o.result, o.err = s.Try(ctx, server)
}

// patience returns how long an attempt runs alone, if it is the first of n that remain.
func (s Search[T]) patience(ctx context.Context, n int) time.Duration {
	patience := s.Patience
	if patience == 0 {
		patience = maxPatience
	}
	if deadline, ok := ctx.Deadline(); ok {
		return min(patience, time.Until(deadline)/time.Duration(n))
	}
	return patience
}
