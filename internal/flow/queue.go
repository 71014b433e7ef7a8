package flow

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

const openRetry = time.Second

// mailboxes opens and removes the sessions in which messages wait for actions.
type mailboxes struct {
	*environment
	births *birthIndex

	unsent   unsent
	discards discards
}

// host has a mailbox open on one machine of the cluster, and calls use there with its name. After
// an error it tells w, and begins again. If the broker is alone, messages wait in the mailbox
// from the time that host returns, or are refused until the store lets it be opened. stop ends all
// that, and waits for it. The mailbox then stays open for the next host, until closeMailbox is
// called: see unsent. backfills says that a new mailbox is to be filled from a stream. prepare may
// be nil.
func (s *mailboxes) host(
	o broker.MailboxOptions, backfills bool, prepare preparation,
	w watcher, use func(ctx context.Context, r *remains, name string) error,
) (stop func()) {
	b, tried := s.o.Broker, make(chan struct{})
	ctx, cancel := context.WithCancel(context.Background())
	awaitsStore, hasStore := context.WithCancel(ctx)
	hasTried := sync.OnceFunc(func() { close(tried) })
	once := func(ctx context.Context) error {
		defer func() {
			if b.Stalled() == nil {
				hasStore()
			}
			hasTried()
		}()
		if err := s.o.Retired.Revive(o); err != nil {
			return err
		}
		if err := b.Stalled(); err != nil { // The start of the broker must not wait for the disk.
			return err
		}
		r := s.unsent.take(o.ID)
		defer func() { s.unsent.put(o.ID, r) }()
		name, err := s.open(ctx, o, backfills, prepare, &r)
		if err != nil {
			return err
		}
		hasStore()
		hasTried()
		return use(ctx, &r, name)
	}
	var done sync.WaitGroup
	done.Go(func() {
		b.RunOnOne(ctx, o.ID, func(here context.Context) {
			keepRunning(here, once, w)
			if ctx.Err() == nil { // another node goes on
				s.closeMailbox(o.ID)
				s.clearSeries(o.ID)
			}
		})
	})
	if !s.clustered {
		<-tried
		if s.o.Cluster != nil {
			s.o.Cluster.RefuseUntil(awaitsStore, o)
		}
	}
	return func() {
		cancel()
		done.Wait()
	}
}

// A preparation is called before a mailbox is opened, and its result after that.
type preparation func(context.Context) (opened func(), _ error)

// open opens a mailbox in the place of the one that r may have, and returns its name.
func (s *mailboxes) open(
	ctx context.Context, o broker.MailboxOptions, backfills bool, prepare preparation, r *remains,
) (name string, _ error) {
	if prepare != nil {
		opened, err := prepare(ctx)
		if err != nil {
			return "", err
		}
		defer opened()
	}
	name, err := s.nameOf(o.ID, backfills)
	if err != nil {
		return "", err
	}
	c, err := s.o.Broker.ConsumeAfter(ctx, r.c, o)
	if err == nil {
		r.c = c
	}
	return name, err
}

// A watcher learns what happens to a mailbox that this node should have open.
type watcher interface {
	// failedHere is called when the mailbox could not be opened or used. The node tries again.
	failedHere(error)
	// leftHere is called when the mailbox is no longer this node's.
	leftHere()
}

// keepRunning calls once again and again until here ends.
func keepRunning(here context.Context, once func(context.Context) error, w watcher) {
	defer w.leftHere()
	for {
		err := once(here)
		if here.Err() != nil {
			return
		}
		if errors.Is(err, errSpill) {
			continue
		}
		if errors.Is(err, mqtt.UseAnotherServer) { // The session has moved, and here ends soon.
			w.leftHere()
		} else {
			w.failedHere(err)
		}
		if !clock.Sleep(here, openRetry) {
			return
		}
	}
}

// shareFull makes all nodes of a cluster know when a mailbox is full, until stop is called. filled
// says that it may be full now.
func (s *mailboxes) shareFull(o broker.MailboxOptions, full func() bool) (filled, stop func()) {
	if !s.clustered {
		return func() {}, func() {}
	}
	return s.o.Cluster.Filled, s.o.Cluster.ShareFull(o, full)
}

// table has a name for each mailbox of a flow that the store has. The name is a part of the ids of
// its messages. It is another one after the mailbox was removed, because the ordinals then begin
// again. The table also tells which mailboxes there are.
const table = format.FlowMailboxTable

// nameVersion is that of the values in table. Version 1 is the bare name.
const nameVersion = format.FlowMailbox

// nameOf returns the name of a mailbox, and makes one if the mailbox is new.
func (s *mailboxes) nameOf(id string, backfills bool) (string, error) {
	b := s.o.Broker
	name, found, err := b.Store().Get(table, id)
	if err == nil {
		err = checkName(id, name)
	}
	if _, old := b.Session(id, ""); err != nil || found && old {
		return string(name), err
	}
	if name = []byte(rand.Text()[:nameLength]); s.clustered {
		name[0] = clusterMark
	}
	return string(name), state.Commit(b.Store(), func(tx *store.Tx) error {
		return errors.Join(tx.Put(table, id, name), stageBackfill(tx, id, backfills))
	})
}

// clusterMark begins the names that a cluster has made. Its store does not have the Document.
const clusterMark = 'c'

const nameLength = 13 // 65 random bits

// forget removes the name of a mailbox.
func forget(s store.Store, id string) error {
	return state.Commit(s, func(tx *store.Tx) error {
		tx.Delete(table, id)
		tx.Delete(format.FlowEditTable, id)
		tx.Delete(format.FlowBackfillTable, id)
		tx.Delete(format.FlowSourceTable, id)
		return nil
	})
}

// remembered returns the ids of all mailboxes with a name, and whether a cluster has made it.
func remembered(s store.Store) (map[string]bool, error) {
	all := make(map[string]bool)
	var newer error
	err := s.Scan(store.Range{Table: table}, func(id string, name []byte) bool {
		all[id], newer = len(name) > 0 && name[0] == clusterMark, checkName(id, name)
		return newer == nil
	})
	if err = errors.Join(err, newer); err != nil {
		return nil, err
	}
	return all, nil
}

func checkName(id string, name []byte) error {
	if err := nameVersion.Check(name); err != nil {
		return fmt.Errorf("the mailbox %s in the store: %w", id, err)
	}
	return nil
}

// forgetOld retires the mailboxes of flows that do not exist any more.
func (s *mailboxes) forgetOld() error {
	old, err := remembered(s.o.Broker.Store())
	now := s.current.Load()
	for id, ofCluster := range old {
		name, _, _ := strings.Cut(strings.TrimPrefix(id, mailboxIDs), "/")
		switch {
		case now.flows[name].keeps(id) || s.o.Retired.Confirm(id):
		case s.clustered || ofCluster: // this machine may be the one that lacks something
			s.o.Log.Warn("Messages may be queued in the " +
				"session " + id + ", but this node has no such " +
				"flow. Add the flow, or remove the session.")
		case ownerOf(name) == "":
			s.retire(id, now.flows[name] == nil)
		default:
			s.forget(id)
		}
	}
	return err
}

// forget removes a mailbox that is closed, if this machine has it.
func (s *mailboxes) forget(id string) {
	if n := part.RemoveMailbox(s.o.Log, s.o.Broker, id, "Flow "+id[len(mailboxIDs):]); n > 0 {
		name, action, _ := strings.Cut(id[len(mailboxIDs):], "/")
		s.discards.add(Discarded{name, action, n, time.Now().UTC()})
	}
	_, _ = s.deleteState(id)           // the store fails, or another node has it
	_ = s.births.forgetBirths(id)      // the store fails, or another node has them
	_ = forget(s.o.Broker.Store(), id) // a name that stays is not used again: see nameOf
}
