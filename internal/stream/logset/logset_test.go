package logset

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/retired"
	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

const prefix = broker.LogIDs + "test/"

func newSet(t *testing.T) *Set {
	t.Helper()
	return newSetOn(t, nil)
}

func newSetOn(t *testing.T, on store.Store) *Set {
	t.Helper()
	b := brokertest.Start(t, broker.Options{Store: on}, memnet.Listen())
	s := New(Host{Log: slog.New(slog.DiscardHandler), Broker: b}, prefix,
		func(id string) retired.Owner { return retired.Owner{Kind: retired.Stream, Name: id} })
	t.Cleanup(s.Close)
	return s
}

// The store of a cluster lacks the definitions of the API, so a copy of it must keep their logs.
func TestASingleBrokerKeepsTheLogOfACluster(t *testing.T) {
	t.Parallel()
	s := newSet(t)
	const ofCluster, own = prefix + "cluster", prefix + "own"
	err := state.Commit(s.Broker.Store(), func(tx *store.Tx) error {
		return tx.Put(format.LogTable, ofCluster, testenv.ReadFile(t, "testdata/log-1.json"))
	})
	spec := &Spec{Options: broker.LogOptions{ID: own}}
	if err := errors.Join(err, s.remember(spec, nil)); err != nil {
		t.Fatal(err)
	}
	for _, id := range []string{ofCluster, own} {
		l, err := broker.OpenLog(t.Context(), s.Broker, broker.LogOptions{ID: id})
		if err != nil {
			t.Fatal(err)
		}
		l.Close(false)
	}
	s.Update(nil, nil)
	_, hasOwn := s.Broker.Session(own, "")
	if hasOwn || !slices.Equal(s.Orphans(), []string{ofCluster}) {
		t.Errorf("its own log exists: %v; the orphans are %v", hasOwn, s.Orphans())
	}
	s.Update(nil, func(id string) bool { return id == ofCluster })
	if ids, err := s.Stored(); len(ids)+len(s.Orphans()) > 0 || err != nil {
		t.Errorf("an obsolete log stays: %v, %v", ids, err)
	}
}

func TestALogIsOpenedAgainAfterAnError(t *testing.T) {
	t.Parallel()
	s, broken := newSet(t), errors.New("broken")
	const id = prefix + "a"
	sizes, failures := make(chan int64, 1), make(chan error, 1)
	s.Update([]Spec{{
		Options: broker.LogOptions{ID: id, Filters: []string{"#"}},
		Run: func(ctx context.Context, l *broker.Log) error {
			sizes <- l.Size().Messages
			select {
			case err := <-failures:
				return err
			case <-ctx.Done():
				return nil
			}
		},
	}}, nil)
	testenv.Receive(t, sizes)
	if err := s.Broker.Publish(&store.Message{Topic: "a"}); err != nil {
		t.Fatal(err)
	}
	failures <- broken
	if n := testenv.Receive(t, sizes); n != 1 || s.Err(id) != nil {
		t.Errorf("the log has %d messages, and the error %v", n, s.Err(id))
	}
}

// stalledStore cannot write while a test says so.
type stalledStore struct {
	*memory.Store
	isStalled atomic.Bool
}

func (*stalledStore) StopWaiting() {}

func (s *stalledStore) Stalled() error {
	if s.isStalled.Load() {
		return errors.New("the disk is full")
	}
	return nil
}

func TestALogThatIsDeletedOnAFullDiskIsGone(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk := &stalledStore{Store: memory.New()}
		s := newSetOn(t, disk)
		const id = prefix + "a"
		s.Update([]Spec{{
			Options: broker.LogOptions{ID: id, Filters: []string{"#"}},
			Run:     func(ctx context.Context, l *broker.Log) error { return l.Await(ctx, 0) },
		}}, nil)
		disk.isStalled.Store(true)
		s.Update(nil, func(string) bool { return true })
		if _, exists := s.Broker.Session(id, ""); exists {
			t.Error("the log still takes messages")
		}
		disk.isStalled.Store(false)
		<-time.After(2 * checkPeriod)
		if ids, err := s.Stored(); len(ids) > 0 || err != nil {
			t.Errorf("its record stays: %v, %v", ids, err)
		}
	})
}

func TestTheCoverageKeepsItsFormat(t *testing.T) {
	t.Parallel()
	rewrite := func(text []byte) ([]byte, error) {
		var r record
		if err := format.Log.Unmarshal(text, &r); err != nil {
			return nil, err
		}
		return format.Log.Marshal(r)
	}
	golden.Document(t, "coverage", format.Log, rewrite)
	golden.Document(t, "covered", format.Log, rewrite)
	golden.Document(t, "erased", format.Log, rewrite)
}
