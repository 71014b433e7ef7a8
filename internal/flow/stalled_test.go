package flow_test

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

// stalledStore is a store on a full disk: it opens no session until hasRoom is closed.
type stalledStore struct {
	store.Store
	hasRoom chan struct{}
}

func (s stalledStore) Stalled() error {
	select {
	case <-s.hasRoom:
		return nil
	default:
		return errors.New("no space left on device")
	}
}

func (stalledStore) StopWaiting() {}

func (s stalledStore) Attach(
	ctx context.Context, a store.Attach, done func(store.Attached, error),
) {
	go func() {
		<-s.hasRoom
		s.Store.Attach(ctx, a, done)
	}()
}

func TestFlowsDoNotHoldUpTheStartOnAFullDisk(t *testing.T) {
	t.Parallel()
	s := &site{t: t, dir: t.TempDir(), broker: broker.Make()}
	s.flows = flow.New(flow.Options{
		Log: slog.New(slog.DiscardHandler), Broker: s.broker, Changed: func() {},
	})
	s.load("[flow.f]\nsql = \"SELECT * FROM 'in'\"\naction = [{topic = 'out'}]")
	full := stalledStore{memory.New(), make(chan struct{})}
	s.must(s.broker.Start(broker.Options{Store: full}))
	s.must(s.flows.Start())
	defer s.end()
	s.until(func(a flow.ActionStatus, _ int) bool { return a.State == flow.Failing })
	mailbox := broker.MailboxOptions{ID: "$bridge/b", Stored: true}
	if _, err := s.broker.Consume(t.Context(), mailbox); err == nil {
		t.Error("another mailbox was opened")
	}
	close(full.hasRoom)
	s.until(func(a flow.ActionStatus, _ int) bool { return a.State == flow.Running })
	s.publish("in", "x")
	s.until(func(a flow.ActionStatus, _ int) bool { return a.Sent == 1 })
}
