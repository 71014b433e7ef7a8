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

// An Op is an operation on the stored data of one key, such as a thing's name. It runs as a
// transaction on the node that owns the key's shard. Its input and output travel as JSON. If it
// returns an error, it changes nothing. It may run twice if a node fails meanwhile.
type Op[I, O any] struct {
	// service runs the transactions on the shards.
	service *Service
	// name identifies the Op in requests between nodes.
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

// opCall asks the owner of a shard to run an operation (an Op) as a transaction. It travels between
// nodes as JSON, so the names of its fields must stay.
type opCall struct {
	// Op is the name of the operation.
	Op string
	// Tenant is the tenant whose data the operation uses. It is empty for the broker's own things.
	Tenant string
	// Key says whose data the operation uses, such as the name of a thing. It selects the shard.
	Key string
	// Input is the argument of the operation.
	Input json.RawMessage
}

// opResult is the result of an operation (an Op) that the owner of a shard has run as a
// transaction. It travels between nodes as JSON, so the names of its fields must stay.
type opResult struct {
	// Output is what the operation has returned. It is nil after an error.
	Output json.RawMessage `json:",omitempty"`
	// Tasks are the follow-ups, work outside the shard, that the caller runs after the commit.
	Tasks []task `json:",omitempty"`
	// Error is why the operation has failed, or nil.
	Error *iot.Error `json:",omitempty"`
}

// Do runs the Op for a key. It returns when the changes are durable and their follow-ups are done.
func (o *Op[I, O]) Do(c iot.Call, key string, in I) (out O, _ error) {
	all, err := o.DoAll(c, []string{key}, in)
	if err != nil {
		return out, err
	}
	return all[0], nil
}

// DoAll runs the Op for several keys, in a separate transaction for each. It returns the first
// error.
func (o *Op[I, O]) DoAll(c iot.Call, keys []string, in I) ([]O, error) {
	input, err := json.Marshal(in)
	if err != nil {
		return nil, err
	}
	results, err := o.service.opRequest.Send(c,
		iot.Map(keys, func(key string) opCall { return opCall{o.name, c.Tenant, key, input} })...)
	var failure iot.FirstError
	failure.Add(err)
	failure.Add(o.service.runTasksOfResults(c, keys, results))
	all := make([]O, len(results))
	for i, r := range results {
		if r.Error != nil {
			return nil, r.Error
		}
		failure.Add(json.Unmarshal(r.Output, &all[i]))
	}
	return all, failure.Err()
}

// callGroup runs functions concurrently, so that the transactions (Ops) that they start can share
// commits.
type callGroup struct {
	errgroup.Group
	// service runs the transactions on the shards.
	service *Service
}

func (s *Service) newCallGroup() *callGroup {
	const maxConcurrent = 32
	g := &callGroup{service: s}
	g.SetLimit(maxConcurrent)
	return g
}

// run starts fn in a goroutine of the group. A panic becomes an error.
func (g *callGroup) run(fn func() error) { g.Go(func() error { return g.service.catchPanic(fn) }) }

// shardCalls has the transactions (calls of Ops) that one request between nodes asks one shard to
// run.
type shardCalls struct {
	// requests are the calls to run.
	requests []opCall
	// results points to the place for the result of each call.
	results []*opResult
	// done gets the result of the commit.
	done chan error
}

// run runs each call as a transaction of the batch.
func (c *shardCalls) run(b *batch) {
	for i, r := range c.requests {
		err := b.run(r.Tenant, r.Key, func(tx *Tx) error {
			op := b.ops[r.Op]
			if op == nil {
				return unknownOpError(r.Op)
			}
			out, err := op(tx, r.Input)
			c.results[i].Tasks = tx.tasks
			if err == nil {
				c.results[i].Output, err = json.Marshal(out)
			}
			return err
		})
		if err != nil {
			*c.results[i] = opResult{Error: iot.ErrorOf(err)}
		}
	}
}

// serveOps runs calls of Ops in the shards of this node, and returns their results after the
// commits.
func (s *Service) serveOps(ctx context.Context, requests []opCall) ([]opResult, error) {
	if !s.Started() {
		return nil, errors.New("a node lacks 'things true'")
	}
	if err := s.broker.Stalled(); err != nil {
		return nil, err
	}
	results := make([]opResult, len(requests))
	byShard := make(map[byte]*shardCalls)
	done := make(chan error, len(requests))
	for i, r := range requests {
		shard := store.ShardOf(r.Key)
		c := cmp.Or(byShard[shard], &shardCalls{done: done})
		c.requests = append(c.requests, r)
		c.results = append(c.results, &results[i])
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

// unknownOpError returns the error for an Op or a FollowUp that this node's release does not have.
func unknownOpError(op string) error {
	return iot.Internal.Errorf("a node lacks the operation %s: upgrade it", op)
}
