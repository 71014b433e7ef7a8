package flow

import (
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/uniomq/unio/internal/flow/sparkplug"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/store"
)

// An edit of a statement may exclude messages that are queued already. They must not vanish, so
// the store remembers when the statement of each mailbox has changed.

type lastEdit struct {
	Statement string `json:"statement"` // its SHA-256
	At        int64  `json:"at"`        // as store.Message.Accepted; 0: never
}

var errExcluded = errors.New("it was queued before the statement was edited, and has no result")

// recallEdit sets r.edited.
func (r *runner) recallEdit() error {
	s := r.f.s.o.Broker.Store()
	var last lastEdit
	data, found, err := s.Get(format.FlowEditTable, r.id)
	if found {
		err = format.FlowEdit.Unmarshal(data, &last)
	}
	sum := fmt.Sprintf("%x", sha256.Sum256([]byte(r.f.SQL)))
	if r.edited = last.At; err != nil || sum == last.Statement {
		return err
	}
	if found {
		r.edited = clock.Now().UnixMilli()
	}
	if data, err = format.FlowEdit.Marshal(lastEdit{sum, r.edited}); err != nil {
		return err
	}
	return state.Commit(s, func(tx *store.Tx) error {
		return tx.Put(format.FlowEditTable, r.id, data)
	})
}

// excluded returns the error for a queued message that has no result, or nil.
func (r *runner) excluded(m *store.Message) error {
	if r.edited == 0 || m.Accepted > r.edited ||
		r.births != nil && (sparkplug.Births{}).Concerns([]byte(m.Topic)) {
		return nil
	}
	return errExcluded
}
