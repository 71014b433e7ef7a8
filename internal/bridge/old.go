package bridge

import (
	"errors"
	"fmt"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/store"
)

// The store remembers the mailboxes of bridges. So the mailbox of a bridge that is not in the
// configuration any more is removed at the next start, and does not collect messages for ever.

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
	}
	s.Commit(tx)
	return <-done
}

// forgetOld removes the mailboxes of bridges that are not in the configuration any more. In a
// cluster, other machines may still have these bridges, so forgetOld only warns.
func (s *Bridges) forgetOld() error {
	wanted := make(map[string]bool, len(s.wanted))
	for i := range s.wanted {
		wanted[s.wanted[i].LocalClientID] = !s.wanted[i].LocalCleanSession
	}
	old := make(map[string]string)
	err := s.broker.Store().Scan(store.Range{Table: table}, func(id string, name []byte) bool {
		if !wanted[id] {
			old[id] = string(name)
		}
		return true
	})
	errs := []error{err}
	for id, name := range old {
		if err := nameVersion.Check([]byte(name)); err != nil {
			errs = append(errs, fmt.Errorf("the mailbox %s in the store: %w", id, err))
			continue
		}
		if s.clustered {
			s.log.Warn(fmt.Sprintf("The cluster has a bridge %s that is missing from this node's "+
				"configuration: add it, because this node may have to run it. If no node needs "+
				"it any more, delete its session with 'unio kick --remove %s'.", name, id))
			continue
		}
		part.RemoveMailbox(s.log, s.broker, id, "Bridge "+name)
		errs = append(errs, remember(s.broker.Store(), id, name, false))
	}
	return errors.Join(errs...)
}
