package logset

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/store"
)

// record is what format.LogTable has for each log, under its id. So the logs can be found without a
// walk through all sessions.
type record struct {
	// Cluster is true if a cluster has created the log. Its store does not have the definitions of
	// the API, so a single broker that starts from its backup must not remove the log.
	Cluster bool `json:"cluster"`
}

// remember writes the record of a log, unless it has one.
func (s *Set) remember(id string) error {
	_, found, err := s.Broker.Store().Get(format.LogTable, id)
	if err != nil || found {
		return err
	}
	data, err := format.Log.Marshal(record{Cluster: s.Clustered()})
	if err != nil {
		return err
	}
	return state.Commit(s.Broker.Store(), func(tx *store.Tx) error {
		return tx.Put(format.LogTable, id, data)
	})
}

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

// Stored returns the ids of the Set's logs that the store of this node has, with or without a Spec.
func (s *Set) Stored() (ids []string, _ error) {
	all, err := s.records()
	for id := range all {
		ids = append(ids, id)
	}
	return ids, err
}

func (s *Set) sweepAgain() {
	s.changing.Lock()
	defer s.changing.Unlock()
	if !s.closed {
		s.sweep()
	}
}

// sweep removes the logs of this node that are not needed. The caller holds changing.
func (s *Set) sweep() {
	all, err := s.records()
	if err != nil {
		s.Log.Error("The list of logs cannot be read: " + err.Error() + ".")
		return
	}
	members := *s.members.Load()
	owned, _ := s.Broker.Shards()
	var orphans []string
	for id, r := range all {
		isLocal := !s.Clustered() && !r.Cluster
		switch {
		case members[id] != nil || s.Clustered() && !owned.Has(store.ShardOf(id)):
		case isLocal || s.retired[id] || s.obsolete != nil && s.obsolete(id):
			if err := s.remove(id); err != nil {
				s.Log.Warn("The log " + id + " cannot be removed yet: " + err.Error() + ".")
			}
		default:
			if _, exists := s.Broker.Session(id, ""); exists {
				orphans = append(orphans, id)
			}
		}
	}
	s.orphans.Store(&orphans)
	maps.DeleteFunc(s.retired, func(id string, _ bool) bool {
		_, stored := all[id]
		return !stored
	})
}

// remove removes a closed log and its record.
func (s *Set) remove(id string) error {
	if _, exists := s.Broker.Session(id, ""); exists {
		l, err := broker.OpenLog(context.Background(), s.Broker, broker.LogOptions{ID: id})
		if err != nil {
			return err
		}
		if n := l.Size().Messages; n > 0 {
			s.Log.Warn(fmt.Sprintf("The log %s is removed, along with its %d messages.", id, n))
		}
		l.Close(true)
	}
	return state.Commit(s.Broker.Store(), func(tx *store.Tx) error {
		tx.Delete(format.LogTable, id)
		return nil
	})
}
