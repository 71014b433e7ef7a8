package api

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/admin/fanout"
	"github.com/uniomq/unio/internal/admin/sharded"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/lib/clock"
)

const (
	startTime  = 3 * time.Second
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

// starter returns a function that waits until all nodes have this node's version of a flow, and its
// queues are open. It gives up after startTime, or if a node does not answer.
func (s *routes) starter() func(ctx context.Context, name string) {
	q := fanout.Add(s.Machines, "flow-progress", s.progress)
	return func(ctx context.Context, name string) {
		ctx, cancel := context.WithTimeout(sharded.AsNode(ctx), startTime)
		defer cancel()
		for {
			own, _ := s.progress(ctx, name) // Ask has the same error
			found, err := q.Ask(ctx, name, "")
			if err != nil {
				return
			}
			same := true
			for _, node := range found.All {
				same = same && node.Value.Digest == own.Digest
				for i := range min(len(own.Open), len(node.Value.Open)) {
					own.Open[i] = own.Open[i] || node.Value.Open[i]
				}
			}
			if same && !slices.Contains(own.Open, false) || !clock.Sleep(ctx, startCheck) {
				return
			}
		}
	}
}
