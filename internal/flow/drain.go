package flow

import (
	"context"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/mode"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/store"
)

// A drain empties and removes the stage of a flow that has lost its mode.
type drain struct{ f *running }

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
				err := drain{f}.run(here, hasTried)
				hasTried()
				if err == nil {
					cancel()
				} else if here.Err() == nil {
					f.s.o.Log.Warn("Flow " + f.name + " cannot pass on the messages that were " +
						"queued for its mode yet: " + err.Error() + ".")
				}
				clock.Sleep(here, openRetry+retryPause(failures))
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

// run calls unsubscribed when the stage has no filters any more.
func (d drain) run(ctx context.Context, unsubscribed func()) error {
	s, id := d.f.s, d.f.stageID()
	if found, err := d.f.hasHadStage(); !found {
		return err
	}
	if s.clustered {
		d.awaitSwitch(ctx)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	discarded, err := s.mailboxes.deleteState(id)
	if err != nil {
		return err
	}
	d.f.logDiscard(discarded)
	endHandover, err := handover{d.f, id, d.f.runners}.begin(ctx)
	if err != nil {
		return err
	}
	left := s.mailboxes.unsent.take(id)
	o := broker.MailboxOptions{
		ID: id, Stored: true, MaxMessages: broker.None, MaxBytes: broker.None,
	}
	c, err := s.o.Broker.ConsumeAfter(ctx, left.c, o)
	endHandover()
	if err == nil {
		left.c = c
		unsubscribed()
		err = d.forwardAll(ctx, &left)
	}
	s.mailboxes.unsent.put(id, left)
	if err != nil {
		return err
	}
	s.mailboxes.closeMailbox(id)
	s.mailboxes.forget(id)
	return nil
}

// forwardAll gives the actions all messages of a stage that has no filters any more.
func (d drain) forwardAll(ctx context.Context, left *remains) error {
	var all []store.Delivery
	for _, j := range left.jobs {
		all = append(all, j.delivery)
	}
	for {
		if err := d.forward(left.c, all); err != nil {
			return err
		}
		left.jobs = nil
		all = left.c.Next(make([]store.Delivery, 0, readSize))
		for _, one := range all {
			if one.Ordinal == 0 {
				left.jobs = append(left.jobs, &job{delivery: one, m: one.Message})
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

func (d drain) forward(c *broker.Consumer, all []store.Delivery) error {
	if len(all) == 0 {
		return nil
	}
	u := broker.Unit{Settle: all}
	for _, one := range all {
		j := job{m: one.Message}
		if j.m.ClientID == "" && j.m.Topic == d.f.retryTopic(flowfile.StageName) {
			j.again(d.f.mount)
		}
		u.Publish = append(u.Publish, d.f.unprocessed(j.m))
	}
	return part.CommitAndWait(c, u)
}

// awaitSwitch waits until no node has an action of the flow that takes only results.
func (d drain) awaitSwitch(ctx context.Context) {
	for _, r := range d.f.runners {
		for marker := r.markerID(); ctx.Err() == nil; clock.Sleep(ctx, settleTime) {
			isMarked, err := d.f.s.o.Cluster.Runs(ctx, marker)
			if err == nil && !isMarked && r.isOpen(ctx) {
				break
			}
		}
	}
	clock.Sleep(ctx, settleTime)
}

// unprocessed returns a message that gives another one to all actions of the flow, as it is.
func (f *running) unprocessed(m *store.Message) *store.Message {
	r := mode.Result{
		Shape: mode.Unprocessed, Time: m.Accepted, Origin: mode.AppendOrigin(nil, m, true),
	}
	return f.resultMessage(r.Encode())
}
