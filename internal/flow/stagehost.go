package flow

import (
	"context"
	"fmt"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
)

const (
	// peerCheck is how often a stage and its actions ask whether the other side is ready, and
	// peerPatience is how long they do so before they report a failure.
	peerCheck    = 50 * time.Millisecond
	peerPatience = 10 * time.Second
	// settleTime is how long subscriptions and messages may be on their way between nodes.
	settleTime = 250 * time.Millisecond
)

func (f *running) stageID() string { return mailboxIDs + f.name + "/" + flowfile.StageName }

// actionRunners returns the runners of the flow without that of its stage.
func (f *running) actionRunners() []*runner {
	if f.stage == nil {
		return f.runners
	}
	return f.runners[:len(f.runners)-1]
}

// isOpen reports whether the mailbox of a runner is open on some node.
func (r *runner) isOpen(ctx context.Context) bool {
	if !r.f.s.clustered {
		return r.status.consumer.Load() != nil
	}
	ctx, cancel := context.WithTimeout(ctx, openRetry)
	defer cancel()
	isOpen, _ := r.f.s.o.Cluster.Runs(ctx, r.id) // The caller asks again.
	return isOpen
}

// awaitOpen waits a while until the mailboxes of some runners are open.
func awaitOpen(ctx context.Context, runners ...*runner) error {
	began := time.Now()
	for _, r := range runners {
		for !r.isOpen(ctx) {
			if !clock.Sleep(ctx, peerCheck) || time.Since(began) > peerPatience {
				return r.errNotOpen()
			}
		}
	}
	return nil
}

func (r *runner) errNotOpen() error {
	return fmt.Errorf("the queue of %s is not open: in a cluster, give all nodes the same "+
		"flow_file", r.a.Name)
}

// awaitStage is called before the mailbox of a runner is opened, and its result after that.
func (r *runner) awaitStage(ctx context.Context) (opened func(), _ error) {
	if !r.readsResults() || !r.f.s.clustered { // A single broker has started the stage first.
		return func() {}, nil
	}
	if err := awaitOpen(ctx, r.f.stage.r); err != nil {
		return nil, err
	}
	return handover{r.f, r.id, []*runner{r.f.stage.r}}.begin(ctx)
}

// markerID returns the id of an empty mailbox that is open while an action takes only results. It
// is in the action's shard, where other nodes can ask about it.
func (r *runner) markerID() string { return store.KeyIn(store.ShardOf(r.id), r.id+"#results-") }

// openMarker opens that mailbox, if the action needs one.
func (r *runner) openMarker(ctx context.Context) (closeMarker func(), _ error) {
	if !r.readsResults() || !r.f.s.clustered {
		return func() {}, nil
	}
	c, err := r.f.s.o.Broker.Consume(ctx, broker.MailboxOptions{ID: r.markerID()})
	if err != nil {
		return nil, err
	}
	return func() { c.Close(true) }, nil
}
