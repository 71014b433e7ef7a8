// Package standalone gives the store of a single broker what the nodes of a cluster have shared.
package standalone

import (
	"errors"

	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/auth/guard"
	"github.com/uniomq/unio/internal/access/learn"
	"github.com/uniomq/unio/internal/admin/exposure"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/internal/stream/pins"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// StoreDocuments gives a single broker the documents of a cluster that are in no file, and removes
// them from shared. The store has those from before the cluster was created.
func StoreDocuments(folder string, shared map[string][]byte) error {
	tables := map[string]string{
		guard.Document: format.BanTable, flow.Document: format.FlowTable,
		bridge.Document: format.ConsoleTable, access.Document: format.ConsoleTable,
		catalog.Document: format.ConsoleTable, learn.Document: format.ConsoleTable,
		exposure.Document: format.ConsoleTable, pins.Document: format.ConsoleTable,
	}
	texts := make(map[string][]byte)
	for name := range tables {
		if len(shared[name]) > 0 {
			texts[name] = shared[name]
		}
		delete(shared, name)
	}
	if len(texts) == 0 {
		return nil
	}
	s, err := OpenToChange(folder)
	if err != nil {
		return err
	}
	for name, text := range texts {
		switch {
		case err != nil:
		case name == guard.Document:
			err = guard.Import(s, text)
		default:
			err = state.Commit(s, func(tx *store.Tx) error {
				return tx.Put(tables[name], name, text)
			})
		}
	}
	return errors.Join(err, s.Close())
}

// OpenToChange opens a store without a cluster, so that values can be written to it.
func OpenToChange(folder string) (*disk.Store, error) {
	s, err := disk.Open(folder, disk.Options{})
	if err != nil {
		return nil, err
	}
	// What ended sessions have left stays for the broker.
	r := store.Recovery{Now: clock.Now(), Orphaned: func(store.Ref, []store.Delivery, func()) {}}
	if err := s.Start(func([]any) {}, r); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}
