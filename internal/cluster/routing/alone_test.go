package routing_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// A backup of a cluster may have messages in its outboxes. A broker that is alone delivers them,
// but not to a shard that has them already.
func TestABrokerAloneDeliversWhatAClusterHasLeft(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		open := func() *disk.Store {
			s, err := disk.Open("store", disk.Options{
				FS: fs, Failed: func(err error) { t.Error(err) },
			})
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		ref := leaveParcels(t, open())
		for range 2 { // the second start finds nothing in the outbox
			b, err := broker.New(broker.Options{Store: open()})
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			if w, err := b.Store().Waiting(ref); err != nil || w.Messages != 1 {
				t.Errorf("%d messages wait for the client, want 1: %v", w.Messages, err)
			}
			if err := b.Shutdown(context.Background()); err != nil {
				t.Error(err)
			}
		}
	})
}

// leaveParcels makes a session that has subscribed to "t", and puts two messages for it into the
// outbox of another shard. The session's shard has already seen the first one.
func leaveParcels(t *testing.T, s *disk.Store) store.Ref {
	t.Helper()
	if err := s.Start(func([]any) {}, store.Recovery{Now: time.Now()}); err != nil {
		t.Fatal(err)
	}
	const id, outbox = "x", 7
	refs := make(chan store.Ref, 1)
	s.Attach(t.Context(), store.Attach{
		ClientID: id, Keep: true, Expiry: store.ExpiryNever, Now: time.Now(),
	}, func(at store.Attached, err error) {
		if err != nil {
			t.Error(err)
		}
		refs <- at.Ref
	})
	ref := <-refs
	p := broker.Parcel{Message: &store.Message{Topic: "t", Payload: []byte("p"), QoS: 2}}
	p.Shards.Add(store.ShardOf(id))
	commit := func(fill func(*store.Tx)) []store.Command {
		done := make(chan error, 1)
		tx := &store.Tx{Wait: true, Done: func(err error) { done <- err }}
		fill(tx)
		s.Commit(tx)
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		return tx.Commands
	}
	sent := commit(func(tx *store.Tx) {
		tx.Subscribe(ref, store.Subscription{Filter: "t", Options: 2})
		tx.Send(outbox, p.Append(nil))
		tx.Send(outbox, p.Append(nil))
	})
	commit(func(tx *store.Tx) {
		tx.Once(store.ShardOf(id), store.OutboxOf(outbox), sent[1].Ordinal)
		tx.Detach(ref, time.Now(), store.ExpiryNever, time.Time{})
	})
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	return ref
}
