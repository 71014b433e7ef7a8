package api

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/lib/clock"
)

const (
	startTime  = 3 * time.Second
	openTime   = fanout.Timeout
	startCheck = 20 * time.Millisecond
)

// progress is how far a node has started a flow.
type progress struct {
	Digest [sha256.Size]byte // of the definition
	Open   []bool            // for each action: its queue is open on this node
}

func (s *routes) progress(_ context.Context, name string) (p progress, _ error) {
	d, _ := s.Flows.Definition(name, true) // a node that lacks the flow has another digest
	text, err := json.Marshal(d)
	// The name is qualified already. A rule may change while its flow stays the same.
	if rule, isRule := flow.NewTopicRules(s.Flows).Get("", name); isRule {
		text, err = json.Marshal(rule)
	}
	p.Digest = sha256.Sum256(text)
	for _, a := range s.Flows.Actions(name) {
		p.Open = append(p.Open, a.State != flow.Elsewhere)
	}
	return p, err
}

// starter returns a function that waits until all nodes that answer have this node's version of a
// flow, and its queues are open. It waits for the former up to startTime, and returns false if it
// has waited openTime for the latter.
//
// The actions of a flow that gains a mode open their queues only once no shard is moving, so a
// rebalance on a busy machine can outlast openTime. Their messages stay queued meanwhile.
func (s *routes) starter() func(ctx context.Context, name string) (isOpen bool) {
	q := fanout.AddInternal(s.Nodes, "flow-progress", s.progress)
	return func(ctx context.Context, name string) bool {
		began := time.Now()
		ctx, cancel := context.WithTimeout(ctx, openTime)
		defer cancel()
		for {
			isSame, isOpen := s.compareProgress(ctx, q, name)
			if isOpen && (isSame || time.Since(began) >= startTime) {
				return true
			}
			if !clock.Sleep(ctx, startCheck) {
				return isOpen
			}
		}
	}
}

// compareProgress reports whether all nodes that answer have this node's version of a flow, and
// whether each of its queues is open on one of them.
func (s *routes) compareProgress(
	ctx context.Context, q *fanout.Request[string, progress], name string,
) (isSame, isOpen bool) {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	own, _ := s.progress(ctx, name) // The request has the same error.
	found, err := q.Send(ctx, name, "")
	if err != nil { // Nothing is known, and asking again would not help.
		return true, ctx.Err() == nil
	}
	isSame = true
	for _, node := range found.All {
		isSame = isSame && node.Value.Digest == own.Digest
		for i := range min(len(own.Open), len(node.Value.Open)) {
			own.Open[i] = own.Open[i] || node.Value.Open[i]
		}
	}
	return isSame, !slices.Contains(own.Open, false)
}
