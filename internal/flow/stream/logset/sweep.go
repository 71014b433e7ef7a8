package logset

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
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

func (s *Set) sweepAgain(unwanted []string) {
	s.changing.Lock()
	defer s.changing.Unlock()
	if !s.closed {
		s.sweep(unwanted)
	}
}

// sweep removes the logs of this node that are not needed. No other node needs those of unwanted.
// The caller holds changing.
func (s *Set) sweep(unwanted []string) {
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
		isObsolete := s.obsolete != nil && s.obsolete(id)
		switch {
		case members[id] != nil || s.Clustered() && !owned.Has(store.ShardOf(id)):
		case isLocal || slices.Contains(unwanted, id) || isObsolete:
			if err := s.remove(id, isObsolete); err != nil {
				s.Log.Warn("The log " + id + " cannot be removed yet: " + err.Error() + ".")
			}
		default:
			if _, exists := s.Broker.Session(id, ""); exists {
				orphans = append(orphans, id)
			}
		}
	}
	s.orphans.Store(&orphans)
}

// A Removal says that a log has lost its messages, because no file defines it any more.
type Removal struct {
	ID       string
	Messages int64
	At       time.Time
}

// Removals returns those of the last hour.
func (s *Set) Removals() []Removal {
	return slices.DeleteFunc(slices.Clone(*s.removals.Load()),
		func(r Removal) bool { return clock.Now().Sub(r.At) > time.Hour })
}

// remove removes a closed log and its record.
func (s *Set) remove(id string, isObsolete bool) error {
	if _, exists := s.Broker.Session(id, ""); exists {
		l, err := broker.OpenLog(context.Background(), s.Broker, broker.LogOptions{ID: id})
		if err != nil {
			return err
		}
		n := l.Size().Messages
		if n > 0 {
			s.Log.Warn(fmt.Sprintf("The log %s is removed, along with its %d messages.", id, n))
		}
		if n > 0 && !isObsolete {
			s.removals.Store(new(append(s.Removals(), Removal{id, n, clock.Now().UTC()})))
		}
		l.Close(true)
	}
	return state.Commit(s.Broker.Store(), func(tx *store.Tx) error {
		tx.Delete(format.LogTable, id)
		return nil
	})
}
