package shard

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/store"
)

// An Op is a function that runs in the shard of a key. Its input and output travel as JSON. If it
// returns an error, it changes nothing. It may run twice if a node fails meanwhile.
type Op[I, O any] struct {
	s    *Service
	name string
}

// NewOp adds an Op. Call it before Start.
func NewOp[I, O any](s *Service, name string, run func(*Tx, I) (O, error)) *Op[I, O] {
	s.ops[name] = func(tx *Tx, input json.RawMessage) (any, error) {
		var in I
		if err := json.Unmarshal(input, &in); err != nil {
			return nil, err
		}
		return run(tx, in)
	}
	return &Op[I, O]{s, name}
}

// NewChange is NewOp for a function without output.
func NewChange[I any](s *Service, name string, run func(*Tx, I) error) Change[I] {
	return Change[I]{NewOp(s, name, func(tx *Tx, in I) (any, error) { return nil, run(tx, in) })}
}

// A Change is an Op without output.
type Change[I any] struct{ *Op[I, any] }

// Do returns when the change is durable.
func (o Change[I]) Do(c iot.Call, key string, in I) error {
	_, err := o.Op.Do(c, key, in)
	return err
}

type request struct {
	Op, Tenant, Key string
	Input           json.RawMessage
}

type result struct {
	Output json.RawMessage `json:",omitempty"`
	Tasks  []task          `json:",omitempty"`
	Error  *iot.Error      `json:",omitempty"`
}

// Do returns when the changes are durable, and what follows them is done.
func (o *Op[I, O]) Do(c iot.Call, key string, in I) (out O, _ error) {
	all, err := o.DoAll(c, []string{key}, in)
	if err != nil {
		return out, err
	}
	return all[0], nil
}

// DoAll is Do for several keys, each by itself. It returns the first error.
func (o *Op[I, O]) DoAll(c iot.Call, keys []string, in I) ([]O, error) {
	input, err := json.Marshal(in)
	if err != nil {
		return nil, err
	}
	results, err := o.s.ask.Ask(c,
		iot.Map(keys, func(key string) request { return request{o.name, c.Tenant, key, input} })...)
	all, err := make([]O, len(results)), cmp.Or(err, o.s.finishAll(c, keys, results))
	for i, r := range results {
		if r.Error != nil {
			return nil, r.Error
		}
		err = cmp.Or(err, json.Unmarshal(r.Output, &all[i]))
	}
	return all, err
}

// group runs functions that call Ops. Running them together lets them share commits.
type group struct {
	errgroup.Group
	s *Service
}

func (s *Service) newGroup() *group {
	const most = 32
	g := &group{s: s}
	g.SetLimit(most)
	return g
}

func (g *group) run(fn func() error) { g.Go(func() error { return g.s.recovered(fn) }) }

// call has the requests of one question for one shard.
type call struct {
	requests []request
	results  []*result
	done     chan error
}

func (c *call) run(b *batch) {
	for i, r := range c.requests {
		if err := b.run(r.Tenant, r.Key, func(tx *Tx) error {
			op := b.ops[r.Op]
			if op == nil {
				return lacks(r.Op)
			}
			out, err := op(tx, r.Input)
			if c.results[i].Tasks = tx.tasks; err == nil {
				c.results[i].Output, err = json.Marshal(out)
			}
			return err
		}); err != nil {
			*c.results[i] = result{Error: iot.ErrorOf(err)}
		}
	}
}

func (s *Service) answer(ctx context.Context, requests []request) ([]result, error) {
	if !s.Started() {
		return nil, errors.New("a node lacks 'things true'")
	}
	if err := s.broker.Stalled(); err != nil {
		return nil, err
	}
	results, byShard := make([]result, len(requests)), make(map[byte]*call)
	done := make(chan error, len(requests))
	for i, r := range requests {
		shard := store.ShardOf(r.Key)
		c := cmp.Or(byShard[shard], &call{done: done})
		c.requests, c.results = append(c.requests, r), append(c.results, &results[i])
		byShard[shard] = c
	}
	for shard, c := range byShard {
		select {
		case s.calls[shard] <- c:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	for range byShard {
		select {
		case err := <-done:
			if err != nil {
				return nil, err
			}
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return results, nil
}

func lacks(op string) error {
	return iot.Internal.Errorf("a node lacks the operation %s: upgrade it", op)
}
