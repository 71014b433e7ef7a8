package logset

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/retired"
	"github.com/uniomq/unio/store"
)

// records returns the records of the Set's logs that the store of this node has, by id.
func (s *Set) records() (map[string]record, error) {
	all := make(map[string]record)
	var damaged error
	err := s.Broker.Store().Scan(store.Range{Table: format.LogTable},
		func(id string, data []byte) bool {
			if strings.HasPrefix(id, s.prefix) {
				var r record
				damaged = format.Log.Unmarshal(data, &r)
				all[id] = r
			}
			return damaged == nil
		})
	return all, errors.Join(err, damaged)
}

// Stored returns the ids of the Set's logs that the store of this node has, with or without a Spec,
// except those that are retired.
func (s *Set) Stored() (ids []string, _ error) {
	all, err := s.records()
	for id := range all {
		if !s.Retired.Has(id) {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// Owned returns the ids of all logs of the Set that this node owns, also of those that are retired.
func (s *Set) Owned() (ids []string, _ error) {
	all, err := s.records()
	owned, _ := s.Broker.Shards()
	for id := range all {
		_, exists := s.Broker.Session(id, "")
		if exists && owned.Has(store.ShardOf(id)) {
			ids = append(ids, id)
		}
	}
	return ids, err
}

func (s *Set) sweepAgain(unwanted []string) {
	s.changing.Lock()
	defer s.changing.Unlock()
	if !s.closed {
		s.sweep(unwanted)
	}
}

// sweep retires or removes the logs of this node that are not needed, and reports whether it has
// finished. No other node needs those of unwanted. The caller holds changing.
func (s *Set) sweep(unwanted []string) (isFinished bool) {
	all, err := s.records()
	if err != nil {
		s.Log.Error("The list of logs cannot be read: " + err.Error() + ".")
		return false
	}
	members := *s.members.Load()
	owned, _ := s.Broker.Shards()
	var orphans []string
	isFinished = true
	for _, id := range slices.Sorted(maps.Keys(all)) {
		isLocal := !s.Clustered() && !all[id].Cluster
		isObsolete := s.obsolete != nil && s.obsolete(id)
		switch {
		case members[id] != nil || !owned.Has(store.ShardOf(id)):
		case isObsolete:
			isFinished = s.remove(id) && isFinished
		case isLocal || slices.Contains(unwanted, id) || s.Retired.Has(id):
			owner := s.ownerOf(id)
			hasReaders := owner.Kind != retired.Delayed // They also wait for a log that is empty.
			isFinished = (s.Retired.Retire(id, owner, hasReaders) || s.remove(id)) && isFinished
		default:
			if _, exists := s.Broker.Session(id, ""); exists {
				orphans = append(orphans, id)
			}
		}
	}
	s.orphans.Store(&orphans)
	return isFinished
}

// remove removes a closed log, which takes no more messages from then on. It reports whether it has
// also removed its record, for which the store must be able to write.
func (s *Set) remove(id string) bool {
	if session, exists := s.Broker.Session(id, ""); exists {
		if n := retired.Count(session); n > 0 {
			s.Log.Warn(fmt.Sprintf("The log %s is removed, along with its %d messages.", id, n))
		}
		s.Broker.RemoveSession(id)
	}
	return s.Broker.Stalled() == nil && s.forget(id) == nil
}

// forget removes the record of a log.
func (s *Set) forget(id string) error {
	return state.Commit(s.Broker.Store(), func(tx *store.Tx) error {
		tx.Delete(format.LogTable, id)
		return nil
	})
}
