package flow

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/mode"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/store"
)

// When a flow gets or loses its mode, its messages change from the actions' mailboxes to that of
// the stage, or back. In a cluster these mailboxes are on different nodes, which get the change at
// different times. So a mailbox gives up its filters only when the other side has them. A message
// that arrives in between takes both ways.

// modeLevel is the level of a cluster in which all nodes know flows with state.
const modeLevel = 5

const (
	// peerCheck is how often a stage and its actions ask whether the other side is ready, and
	// peerPatience is how long they do so before they report a failure.
	peerCheck    = 50 * time.Millisecond
	peerPatience = 10 * time.Second
	// settleTime is how long subscriptions and messages may be on their way between nodes.
	settleTime = 250 * time.Millisecond
)

// checkModeLevel returns an error while a node of the cluster does not know flows with state.
func (s *Flows) checkModeLevel() error {
	if s.clustered && s.o.Cluster.Level() < modeLevel {
		return files.ErrOlder
	}
	return nil
}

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
				return fmt.Errorf("the queue of %s is not open: in a cluster, give all nodes the "+
					"same flow_file", r.a.Name)
			}
		}
	}
	return nil
}

// awaitStage is called before the mailbox of a runner is opened.
func (r *runner) awaitStage(ctx context.Context) error {
	if !r.readsResults() || !r.f.s.clustered { // A single broker has started the stage first.
		return nil
	}
	return awaitOpen(ctx, r.f.stage.r)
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

// awaitSwitch waits until no node has an action of the flow that takes only results.
func (f *running) awaitSwitch(ctx context.Context) {
	for _, r := range f.runners {
		for marker := r.markerID(); ctx.Err() == nil; clock.Sleep(ctx, settleTime) {
			isMarked, err := f.s.o.Cluster.Runs(ctx, marker)
			if err == nil && !isMarked && r.isOpen(ctx) {
				break
			}
		}
	}
	clock.Sleep(ctx, settleTime)
}

// startDrain removes the stage that a flow without a mode may have had, in the background. The
// messages that wait in it go to the actions. If the broker is alone, the stage gets no further
// ones from the time that startDrain returns.
func (f *running) startDrain() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var done sync.WaitGroup
	tried := make(chan struct{})
	hasTried := sync.OnceFunc(func() { close(tried) })
	done.Go(func() {
		defer hasTried()
		f.s.o.Broker.RunOnOne(ctx, f.stageID(), func(here context.Context) {
			for failures := 0; here.Err() == nil; failures++ {
				err := f.drain(here, hasTried)
				hasTried()
				if err == nil {
					cancel()
				} else if here.Err() == nil {
					f.s.o.Log.Warn("Flow " + f.name + " cannot pass on the messages that were " +
						"queued for its mode yet: " + err.Error() + ".")
				}
				clock.Sleep(here, openRetry+backoff(failures))
			}
		})
	})
	if !f.s.clustered {
		<-tried
	}
	return func() {
		cancel()
		done.Wait()
	}
}

// hasHadStage reports whether this node's store has the mailbox of a stage for the flow.
func (f *running) hasHadStage() (bool, error) {
	if f.hasAction(flowfile.StageName) { // An action has this name, so the mailbox is its own.
		return false, nil
	}
	_, found, err := f.s.o.Broker.Store().Get(table, f.stageID())
	return found, err
}

// drain calls unsubscribed when the stage has no filters any more.
func (f *running) drain(ctx context.Context, unsubscribed func()) error {
	s, id := f.s, f.stageID()
	if found, err := f.hasHadStage(); !found {
		return err
	}
	if s.clustered {
		f.awaitSwitch(ctx)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	discarded, err := s.deleteState(id)
	if err != nil {
		return err
	}
	f.logDiscard(discarded)
	left := s.unsent.take(id)
	o := broker.MailboxOptions{
		ID: id, Stored: true, MaxMessages: broker.None, MaxBytes: broker.None,
	}
	c, err := s.o.Broker.ConsumeAfter(ctx, left.c, o)
	if err == nil {
		left.c = c
		unsubscribed()
		err = f.forwardAll(ctx, &left)
	}
	s.unsent.put(id, left)
	if err != nil {
		return err
	}
	s.closeMailbox(id)
	s.forget(id)
	return nil
}

// forwardAll gives the actions all messages of a stage that has no filters any more.
func (f *running) forwardAll(ctx context.Context, left *remains) error {
	var all []store.Delivery
	for _, j := range left.jobs {
		all = append(all, j.delivery)
	}
	for {
		if err := f.forward(left.c, all); err != nil {
			return err
		}
		left.jobs = nil
		all = left.c.Next(make([]store.Delivery, 0, readSize))
		for _, d := range all {
			if d.Ordinal == 0 {
				left.jobs = append(left.jobs, &job{delivery: d, m: d.Message})
			}
		}
		if len(all) > 0 {
			continue
		}
		select {
		case <-left.c.Ready():
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(settleTime):
			if left.c.Waiting() <= 0 {
				return nil
			}
		}
	}
}

func (f *running) forward(c *broker.Consumer, all []store.Delivery) error {
	if len(all) == 0 {
		return nil
	}
	u := broker.Unit{Settle: all}
	for _, d := range all {
		j := job{m: d.Message}
		if j.m.ClientID == "" && j.m.Topic == f.retryTopic(flowfile.StageName) {
			j.again(f.mount)
		}
		u.Publish = append(u.Publish, f.unprocessed(j.m))
	}
	return commitAndWait(c, u)
}

// unprocessed returns a message that gives another one to all actions of the flow, as it is.
func (f *running) unprocessed(m *store.Message) *store.Message {
	r := mode.Result{
		Shape: mode.Unprocessed, Time: m.Accepted, Origin: mode.AppendOrigin(nil, m, true),
	}
	return f.resultMessage(r.Encode(), 1)
}
