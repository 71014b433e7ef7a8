package bulk_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin/bulk"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
	"github.com/uniomq/unio/store/memory"
	"github.com/uniomq/unio/store/storetest"
)

// begin starts a broker with a store.
func begin(t *testing.T, s store.Store) *broker.Broker {
	t.Helper()
	b, err := broker.New(broker.Options{Store: s})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func end(t *testing.T, b *broker.Broker) {
	t.Helper()
	if err := b.Shutdown(context.Background()); err != nil {
		t.Error(err)
	}
}

// retain makes a payload the retained message of a topic.
func retain(t *testing.T, b *broker.Broker, topic, payload string) {
	t.Helper()
	err := b.Publish(&store.Message{Topic: topic, Payload: []byte(payload), Retain: true})
	if err != nil {
		t.Fatal(err)
	}
}

func matching(b *broker.Broker, filter string) func() iter.Seq[*store.Message] {
	return func() iter.Seq[*store.Message] { return b.Retained().Match(filter, "") }
}

func count(b *broker.Broker, filter string) (n int) {
	for range b.Retained().Match(filter, "") {
		n++
	}
	return n
}

// TestManyRetainedMessagesAreDeletedAndRestored deletes 8,000 messages, cancels that once, and
// undoes it all.
func TestManyRetainedMessagesAreDeletedAndRestored(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		slow := storetest.NewSlow(memory.New(), func() time.Duration { return time.Millisecond })
		b := begin(t, slow)
		defer end(t, b)
		r, u := bulk.New(bulk.Options{}), bulk.NewUndo(b)
		defer u.Close()
		defer r.Close()
		for i := range 8000 {
			retain(t, b, fmt.Sprintf("old/%04d", i), "x")
		}
		retain(t, b, "new/1", "y")
		time.Sleep(time.Minute) // until all is stored
		o := bulk.Order{What: "old/#", By: "admin"}

		work := func() bulk.Work { return u.Delete(o, matching(b, "old/#")) }
		p, err := r.Preview(t.Context(), work())
		if err != nil || p.Count != 8000 || p.Examples[0] != "old/0000" {
			t.Fatalf("the preview is %+v, %v", p, err)
		}
		first, err := r.Start(t.Context(), work(), p.Token, 1000)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(2*time.Second + 50*time.Millisecond)
		if s := state(t, r, first.ID); s.Done != 2100 || s.Total != 8000 || s.Failed > 0 {
			t.Errorf("after 2 s: %+v", s)
		}
		r.Cancel(first.ID)
		synctest.Wait()
		if n := count(b, "#"); n != 8001-2100 {
			t.Errorf("%d messages are left after cancelling", n)
		}
		second := start(t, r, work(), 100_000)
		time.Sleep(time.Second)
		if s := state(t, r, second); s.State != bulk.Done || s.Done != 5900 || count(b, "#") != 1 {
			t.Errorf("%d messages are left after %+v", count(b, "#"), s)
		}

		retain(t, b, "old/0007", "newer")
		all, err := u.Records()
		if err != nil || len(all) != 2 || all[1].ID != first.Undo || all[1].Messages != 2100 ||
			all[0].By != "admin" || all[0].Bytes != 5900*int64(len("old/0000x")) {
			t.Fatalf("the records are %+v, %v", all, err)
		}
		for _, record := range all {
			w, err := u.Restore(record.ID, "admin")
			if err != nil {
				t.Fatal(err)
			}
			s, err := r.Run(t.Context(), w, 100_000)
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			s = state(t, r, s.ID)
			if s.State != bulk.Done || s.Failed > 0 || s.Done != record.Messages {
				t.Errorf("restoring ended with %+v", s)
			}
			if record.ID == first.Undo && s.Skipped != 1 {
				t.Errorf("%d were skipped, want the one that is newer", s.Skipped)
			}
		}
		if n := count(b, "#"); n != 8001 {
			t.Errorf("%d messages are there again", n)
		}
		if m := b.Retained().Get("old/0007"); string(m.Payload) != "newer" {
			t.Errorf("an old message has replaced a newer one: %q", m.Payload)
		}
	})
}

func TestDeletionsAreForgottenAfterADay(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := begin(t, nil)
		defer end(t, b)
		r, u := bulk.New(bulk.Options{}), bulk.NewUndo(b)
		defer u.Close()
		defer r.Close()
		retain(t, b, "a", "x")
		start(t, r, u.Delete(bulk.Order{}, matching(b, "a")), 0)
		time.Sleep(bulk.KeepDeleted - time.Second)
		all, err := u.Records()
		if err != nil || len(all) != 1 {
			t.Fatalf("the records are %+v, %v", all, err)
		}
		time.Sleep(2 * time.Second)
		if _, err := u.Restore(all[0].ID, ""); !errors.Is(err, bulk.ErrNoRecord) {
			t.Errorf("the error is %v", err)
		}
		for _, table := range []string{"jobs/deleted", "jobs/deleted/messages"} {
			err := b.Store().Scan(store.Range{Table: table}, func(key string, _ []byte) bool {
				t.Errorf("%s has still %q", table, key)
				return true
			})
			if err != nil {
				t.Error(err)
			}
		}
	})
}

func TestAnUndoIsBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := begin(t, nil)
		defer end(t, b)
		r, u := bulk.New(bulk.Options{}), bulk.NewUndo(b)
		defer u.Close()
		defer r.Close()
		last := ""
		for i := range bulk.MaxRecords + 1 {
			retain(t, b, "a", "x")
			last = start(t, r, u.Delete(bulk.Order{What: fmt.Sprint(i)}, matching(b, "a")), 0)
			time.Sleep(time.Second)
		}
		all, err := u.Records()
		if err != nil || len(all) != bulk.MaxRecords || all[0].ID != state(t, r, last).Undo ||
			all[len(all)-1].What != "1" {
			t.Errorf("%d records, %v", len(all), err)
		}
		large := &store.Message{Topic: "a", Payload: make([]byte, bulk.MaxUndo+1), Retain: true}
		if err := b.Publish(large); err != nil {
			t.Fatal(err)
		}
		last = start(t, r, u.Delete(bulk.Order{}, matching(b, "a")), 0)
		time.Sleep(time.Second)
		if s := state(t, r, last); s.State != bulk.Stopped || s.Error != bulk.ErrUndoFull.Error() {
			t.Errorf("a message that is too large: %+v", s)
		}
		if all, err := u.Records(); len(all) != bulk.MaxRecords || count(b, "a") != 1 {
			t.Errorf("%d records are left, %v", len(all), err)
		}
		last = start(t, r, bulk.Delete(b, bulk.Order{}, matching(b, "a")), 0)
		time.Sleep(time.Second)
		if s := state(t, r, last); s.State != bulk.Done || count(b, "a") != 0 {
			t.Errorf("without an undo: %+v", s)
		}
	})
}

func TestADeletionCanBeUndoneAfterARestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	open := func() *broker.Broker {
		s, err := disk.Open(dir, disk.Options{})
		if err != nil {
			t.Fatal(err)
		}
		return begin(t, s)
	}
	run := func(b *broker.Broker, w func(u *bulk.Undo) bulk.Work) {
		ended := make(chan bulk.Status, 1)
		r := bulk.New(bulk.Options{Ended: func(s bulk.Status) { ended <- s }})
		u := bulk.NewUndo(b)
		defer u.Close()
		defer r.Close()
		if _, err := r.Run(t.Context(), w(u), 0); err != nil {
			t.Fatal(err)
		}
		if s := <-ended; s.State != bulk.Done || s.Done != 3 || s.Failed+s.Skipped > 0 {
			t.Errorf("the job has ended with %+v", s)
		}
	}
	b := open()
	for _, payload := range []string{"x", "\x00\xff", "z"} {
		retain(t, b, "a/"+fmt.Sprintf("%x", payload), payload)
	}
	before := b.Retained().Get("a/00ff")
	run(b, func(u *bulk.Undo) bulk.Work { return u.Delete(bulk.Order{}, matching(b, "#")) })
	end(t, b)

	b = open()
	if n := count(b, "#"); n != 0 {
		t.Fatalf("%d messages are left", n)
	}
	run(b, func(u *bulk.Undo) bulk.Work {
		all, err := u.Records()
		if err != nil || len(all) != 1 {
			t.Fatalf("the records are %+v, %v", all, err)
		}
		w, err := u.Restore(all[0].ID, "")
		if err != nil {
			t.Fatal(err)
		}
		return w
	})
	end(t, b)

	b = open()
	defer end(t, b)
	m := b.Retained().Get("a/00ff")
	if m == nil || string(m.Payload) != "\x00\xff" || m.Accepted != before.Accepted {
		t.Errorf("the message is %+v, want %+v", m, before)
	}
}
