//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
)

// A lab measures one build.
type lab struct {
	source, work, binary string

	mu sync.Mutex
	// idle has the figures of a broker without clients, for each setting.
	idle map[setting]func() (figures, error)
}

// A measurement gives some figures of one row.
type measurement struct {
	row string
	// isCheap says that the gate can afford the measurement, and that a busy machine does not
	// change its figures.
	isCheap bool
	run     func(context.Context) (figures, error)
}

// measurements returns all that the ledger consists of, in the order of its file.
func (l *lab) measurements() []measurement {
	all := []measurement{{"build", true, func(ctx context.Context) (figures, error) {
		return measureBuild(ctx, l.source, l.binary)
	}}}
	for _, hasPersistence := range []bool{false, true} {
		suffix := ""
		if hasPersistence {
			suffix = "+persistence"
		}
		for _, s := range settingsOf(load{holds: true}, hasPersistence) {
			run := func(ctx context.Context) (figures, error) { return l.liveIdle(ctx, s) }
			all = append(all, measurement{start + suffix, s.meter == &memoryMeter, run})
		}
		for _, one := range loads {
			for _, s := range settingsOf(one, hasPersistence) {
				run := func(ctx context.Context) (figures, error) {
					return l.perOperation(ctx, one, s)
				}
				isTimed := one.isTimed || one.syncs && hasPersistence
				isCheap := s.meter == &memoryMeter && !isTimed
				all = append(all, measurement{one.name + suffix, isCheap, run})
			}
		}
	}
	return all
}

// settingsOf returns a setting for each broker that the figures of a load need.
func settingsOf(one load, hasPersistence bool) (all []setting) {
	s := setting{hasPersistence: hasPersistence, needsLogin: one.needsLogin}
	for _, s.meter = range []*meter{&instructionMeter, &systemCallMeter, &memoryMeter} {
		all = append(all, s)
	}
	if one.holds {
		s.measuresHeld = true
		all = append(all, s)
	}
	return all
}

func (l *lab) liveIdle(ctx context.Context, s setting) (figures, error) {
	return l.live(ctx, s, func(*clients) error { return nil })
}

// baseline is like liveIdle, but measures each setting only once in a round.
func (l *lab) baseline(ctx context.Context, s setting) (figures, error) {
	l.mu.Lock()
	measure := l.idle[s]
	if measure == nil {
		measure = sync.OnceValues(func() (figures, error) { return l.liveIdle(ctx, s) })
		l.idle[s] = measure
	}
	l.mu.Unlock()
	return measure()
}

// perOperation returns what each operation of a load adds to a broker without clients.
func (l *lab) perOperation(ctx context.Context, one load, s setting) (figures, error) {
	idle, err := l.baseline(ctx, s)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, lifeTimeout)
	defer cancel()
	loaded, err := l.live(ctx, s, func(c *clients) error { return one.run(ctx, c, one.operations) })
	for name, total := range loaded {
		loaded[name] = max(total-idle[name], 0) / float64(one.operations)
	}
	return loaded, err
}

// selected returns the measurements that the flags ask for.
func selected(all []measurement, o *options) []measurement {
	return slices.DeleteFunc(all, func(m measurement) bool {
		isWanted := o.only == "" || slices.Contains(strings.Split(o.only, ","), m.row)
		return o.quick && !m.isCheap || !isWanted
	})
}

// round runs some measurements, several at a time, and returns their figures in the same order.
func (l *lab) round(ctx context.Context, some []measurement) ([]figures, error) {
	const atOnce = 4
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	l.idle = map[setting]func() (figures, error){}
	results, places := make([]figures, len(some)), make(chan struct{}, atOnce)
	var running sync.WaitGroup
	for i, m := range some {
		places <- struct{}{}
		running.Go(func() {
			defer func() { <-places }()
			result, err := m.run(ctx)
			if err != nil {
				stop(fmt.Errorf("%s: %w", m.row, err))
			}
			results[i] = result
		})
	}
	running.Wait()
	return results, context.Cause(ctx)
}
