package bridge

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/bridge/deadletter"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/retired"
	"github.com/uniomq/unio/store"
)

// The store remembers the mailboxes of bridges. So the mailbox of a bridge that is not in the
// configuration any more is retired at the next start, and does not collect messages for ever.

// table is the table of the store with the local client ids of all bridges.
const table = format.BridgeMailboxTable

// nameVersion is that of the values in table. Version 1 is the bare name of the bridge.
const nameVersion = format.BridgeMailbox

// remember notes that the bridge has a mailbox, or that it has none any more. The note is in the
// shard of the mailbox.
func (b *bridge) remember(has bool) error {
	if b.cfg.LocalCleanSession {
		return nil
	}
	if has {
		if err := b.recallTopics(); err != nil {
			return err
		}
	}
	return remember(b.broker.Store(), b.cfg.LocalClientID, b.cfg.Name, has)
}

func remember(s store.Store, id, name string, has bool) error {
	done := make(chan error, 1)
	tx := &store.Tx{Wait: true, Done: func(err error) { done <- err }}
	if has {
		if err := tx.Put(table, id, []byte(name)); err != nil {
			return err
		}
	} else {
		tx.Delete(table, id)
		tx.Delete(format.BridgeTopicsTable, id)
		tx.Delete(format.BridgeTransferTable, id)
		marks := store.Range{Table: format.BridgeMarkTable, Prefix: id + "\x00"}
		if err := s.Scan(marks, func(key string, _ []byte) bool {
			tx.Delete(marks.Table, key)
			return true
		}); err != nil {
			return err
		}
	}
	s.Commit(tx)
	if err := <-done; err != nil || has {
		return err
	}
	return deadletter.DeleteAll(s, id)
}

func ownerOf(name string) retired.Owner { return retired.Owner{Kind: retired.Bridge, Name: name} }

// fateAmong returns what becomes of the queue of a bridge that ends. needed is as from sessions.
func (b *settings) fateAmong(needed map[string]bool, isClustered bool) fate {
	switch isStored, isNeeded := needed[b.LocalClientID]; {
	case isStored:
		return queueStays
	case isNeeded || b.reach.Confined:
		return queueGoes
	case isClustered:
		return queueIsOrphaned
	}
	return queueRetires
}

// EffectsOf returns the queues that a reload with a configuration would retire.
func (s *Bridges) EffectsOf(
	_ context.Context, next *config.Config,
) (all []retired.Effect, _ error) {
	now, _ := s.snapshot()
	for i := range now.Bridges {
		b := &now.Bridges[i]
		hasItsQueue := func(other config.Bridge) bool {
			return other.LocalClientID == b.LocalClientID
		}
		if !slices.ContainsFunc(next.Bridges, hasItsQueue) {
			all = append(all,
				retired.Effect{Owner: ownerOf(b.Name), Retires: []string{s.queueOf(b)}})
		}
	}
	return all, nil
}

// forgetOld retires the mailboxes of bridges that are not in the configuration any more. In a
// cluster, other machines may still have these bridges, so forgetOld only warns.
func (s *Bridges) forgetOld() error {
	wanted := s.sessions()
	old := make(map[string]string)
	err := s.broker.Store().Scan(store.Range{Table: table}, func(id string, name []byte) bool {
		if !wanted[id] {
			old[id] = string(name)
		}
		return true
	})
	errs := []error{err}
	for id, name := range old {
		if s.o.Retired.Confirm(id) {
			continue
		}
		if err := nameVersion.Check([]byte(name)); err != nil {
			errs = append(errs, fmt.Errorf("the mailbox %s in the store: %w", id, err))
			continue
		}
		if s.clustered {
			s.log.Warn(fmt.Sprintf("The cluster has a bridge %s that is missing from this node's "+
				"configuration: add it, because this node may have to run it. If no node has "+
				"it any more, it is retired.", name))
			continue
		}
		if _, isNeeded := wanted[id]; !isNeeded && s.o.Retired.Retire(id, ownerOf(name), false) {
			continue
		}
		part.RemoveMailbox(s.log, s.broker, id, "Bridge "+name)
		errs = append(errs, remember(s.broker.Store(), id, name, false))
	}
	return errors.Join(errs...)
}

// sessions returns the local client ids of all bridges, and whether their sessions are stored. An
// inactive bridge keeps its queue. mu is held.
func (s *Bridges) sessions() map[string]bool {
	all := make(map[string]bool)
	for name := range s.inactive {
		all[sessionOf(name)] = true
	}
	for _, b := range s.wanted {
		all[b.LocalClientID] = !b.LocalCleanSession
	}
	return all
}

// forgetInactive removes the queues of bridges that were inactive, if no bridge needs them now.
func (s *Bridges) forgetInactive(before map[string]error) {
	s.mu.Lock()
	needed := s.sessions()
	s.mu.Unlock()
	for name := range before {
		if _, keep := needed[sessionOf(name)]; !keep {
			part.RemoveMailbox(s.log, s.broker, sessionOf(name), "Bridge "+name)
			_ = remember(s.broker.Store(), sessionOf(name), name, false) // another node may own it
		}
	}
}
