package flow

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/uniomq/unio/internal/flow/mode"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/store"
)

// stateRange has the segments of the stage with an id. Their keys are in the shard of its mailbox.
func stateRange(id string) store.Range {
	return store.Range{Table: format.FlowStateTable, Prefix: id + "#"}
}

func (s *mailboxes) readState(id string) (mode.Stored, error) {
	stored := mode.Stored{NewName: func(number uint64) string {
		prefix := stateRange(id).Prefix + strconv.FormatUint(number, 10) + "-"
		return store.KeyIn(store.ShardOf(id), prefix)
	}}
	err := s.o.Broker.Store().Scan(stateRange(id), func(key string, data []byte) bool {
		stored.Segments = append(stored.Segments, mode.Segment{Name: key, Data: data})
		return true
	})
	return stored, err
}

// deleteState removes the state of a stage from the store, and returns how many keys it has had.
func (s *mailboxes) deleteState(id string) (keys int, _ error) {
	stored, err := s.readState(id)
	if err != nil || len(stored.Segments) == 0 {
		return 0, err
	}
	_, keys, _, _ = mode.Load(mode.Settings{}, stored) // What cannot be read is removed as well.
	return keys, state.Commit(s.o.Broker.Store(), func(tx *store.Tx) error {
		for _, segment := range stored.Segments {
			tx.Delete(format.FlowStateTable, segment.Name)
		}
		return nil
	})
}

// fingerprint stands for the parts of a flow whose change discards its state. A deadband, and the
// periods of throttle and silence, apply to the state as it is.
func (f *running) fingerprint() string {
	key := f.Mode.Keys.Key
	if f.Mode.KeysByTopic() {
		key = ""
	}
	dialect := f.Statement.Profile().Dialect()
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %s %q %s %d", f.SQL, dialect, key,
		f.Mode.Name(), f.Mode.Window.Milliseconds()))
	return string(sum[:12])
}

func (f *running) logDiscard(keys int) {
	if keys > 0 {
		f.s.o.Log.Warn(fmt.Sprintf("Flow %s discards the state of %d keys, because its sql, key "+
			"or mode has changed.", f.name, keys))
	}
}

// begin waits until the actions can get results, and loads the state.
func (s *stageRun) begin() error {
	f := s.r.f
	stored, err := f.s.mailboxes.readState(s.r.id)
	if err != nil {
		return err
	}
	stored.Fingerprint = f.fingerprint()
	table, discarded, isNew, err := mode.Load(f.Mode.Settings, stored)
	if err != nil {
		return fmt.Errorf("the state in the store: %w", err)
	}
	if err := awaitOpen(s.w.ctx, f.actionRunners()...); err != nil {
		return err
	}
	if f.s.clustered && !clock.Sleep(s.w.ctx, settleTime) {
		return s.w.ctx.Err()
	}
	f.logDiscard(discarded)
	table.Continue(nowInMilliseconds())
	if isNew {
		for _, key := range f.ExpectedKeys() {
			table.Expect(key)
		}
	}
	s.r.status.answered(0)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.table, s.wake = table, func() { s.w.jobs.Put(nil) }
	s.countKeys()
	return nil
}

func (s *stageRun) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, waiter := range s.awaitingSave {
		waiter <- ErrKeysElsewhere
	}
	s.table, s.awaitingSave = nil, nil
	s.keys.Store(0)
	s.silentKeys.Store(0)
	s.hint.Store(nil)
}

// countKeys updates the numbers of the status. mu is held.
func (st *stage) countKeys() {
	all, silent := st.table.Count()
	st.keys.Store(int64(all))
	st.silentKeys.Store(int64(silent))
	if hint := st.table.Hint(); hint != "" && st.hint.Load() == nil {
		st.hint.Store(new(hint))
	}
}

// currentHint is empty for a flow without a stage.
func (st *stage) currentHint() string {
	if st == nil || st.hint.Load() == nil {
		return ""
	}
	return *st.hint.Load()
}

// keyCounts returns nil for a flow without a stage.
func (st *stage) keyCounts() *KeyCounts {
	if st == nil {
		return nil
	}
	return &KeyCounts{Count: int(st.keys.Load()), Silent: int(st.silentKeys.Load())}
}

// KeyStatus describes one key of a flow with a mode.
type KeyStatus struct {
	Key      string    `json:"key"`
	State    string    `json:"state" enum:"active,silent"`
	LastSeen time.Time `json:"last_seen,omitzero" doc:"missing for a watched topic that has had no message"`
}

// The errors about keys.
var (
	ErrKeysElsewhere = errors.New("no node has the keys of this flow at the moment: try again")
	ErrUnknownKey    = errors.New("the flow does not have this key")
)

func (s *Flows) findStage(flow string) (*stage, error) {
	f, err := s.find(flow)
	if err != nil {
		return nil, err
	}
	if f.stage == nil {
		return nil, Mistake{errors.New("the flow has no keys: expected one with changes, " +
			"throttle, window or silence")}
	}
	return f.stage, nil
}

// A KeyQuery selects the keys of a flow.
type KeyQuery struct {
	State string  // "active", "silent", or "" for both
	After *string // the last key of the previous page; nil for the first page
	Limit int
}

// ListKeys returns keys of a flow with a qualified name, in the order of their bytes.
func (s *Flows) ListKeys(flow string, q KeyQuery) ([]KeyStatus, error) {
	st, err := s.findStage(flow)
	if err != nil {
		return nil, err
	}
	stateOf := func(k mode.Key) string {
		if k.IsSilent {
			return "silent"
		}
		return "active"
	}
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.table == nil {
		return nil, ErrKeysElsewhere
	}
	found := st.table.Keys(q.Limit, func(k mode.Key) bool {
		return (q.State == "" || q.State == stateOf(k)) && (q.After == nil || k.Name > *q.After)
	})
	all := make([]KeyStatus, len(found))
	for i, k := range found {
		all[i] = KeyStatus{Key: k.Name, State: stateOf(k)}
		if k.LastSeen != 0 {
			all[i].LastSeen = time.UnixMilli(k.LastSeen).UTC()
		}
	}
	return all, nil
}

// DeleteKey removes a key of a flow with its state, and waits until that is durable.
func (s *Flows) DeleteKey(ctx context.Context, flow, key string) error {
	st, err := s.findStage(flow)
	if err != nil {
		return err
	}
	saved := make(chan error, 1)
	if err := st.forgetKey(key, saved); err != nil {
		return err
	}
	select {
	case err := <-saved:
		return err
	case <-ctx.Done():
		return ErrDeletionPending
	}
}

// ErrDeletionPending says that a key is gone from the memory of a stage that cannot commit.
var ErrDeletionPending = errors.New("the key is deleted, but the flow cannot store that yet, so " +
	"a restart may bring the key back: see the status of the flow")

func (st *stage) forgetKey(key string, saved chan<- error) error {
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.table == nil {
		return ErrKeysElsewhere
	}
	if !st.table.Forget(key) {
		return ErrUnknownKey
	}
	st.countKeys()
	st.awaitingSave = append(st.awaitingSave, saved)
	st.wake()
	return nil
}
