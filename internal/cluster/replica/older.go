package replica

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/storage/integrity"
	"github.com/uniomq/unio/store/disk"
)

// highestApplied returns the last entry of a group that any of its shards has applied.
func (g *group) highestApplied(applied func(shard byte) uint64) (index uint64) {
	for _, shard := range g.shards() {
		index = max(index, applied(shard))
	}
	return index
}

// checkStore returns an error if the store lacks entries that the log has trimmed. applied is the
// last entry that the store has. The node would otherwise take its old shards for current ones.
func (l *groupLog) checkStore(applied uint64) error {
	first, _ := l.FirstIndex()
	// A new log begins after entry 1. A recovery goes on alone with what it has.
	recovered := applied > 0 && len(l.conf.GetConfState().GetVoters()) == 1
	if max(applied, 1)+1 >= first || recovered {
		return nil
	}
	return fmt.Errorf("the store is older than the logs: it has entry %d, and they begin "+
		"with %d; %s", applied, first, IfLost)
}

// peekLogs reads the logs in a folder, which may be in use. It returns nil if they are missing or
// damaged.
func peekLogs(dir string) *offlineLogs {
	db, _, err := integrity.Open(vfs.Default, dir, integrity.Options{})
	if err != nil {
		return nil
	}
	s := &offlineLogs{db: db, members: make(members)}
	if errors.Join(s.read(), db.Close()) != nil {
		return nil
	}
	return s
}

// Used reports whether the logs in a folder have taken part in a cluster.
func Used(dir string) bool {
	s := peekLogs(dir)
	if s == nil {
		return false
	}
	last, _ := s.logs[metaGroup].LastIndex()
	return last > 0
}

// Compare finds out whether the logs or the store of a node are an older copy. Both may be in
// use. It says nothing about files that it cannot read.
//
// The error is that of Start for an older store. Older logs are only a warning, because only a
// leader can tell for sure. The store is also ahead if the node was killed right after it had
// fetched a shard, or while its disk was full.
func Compare(logs, store string, id uint64) (warning string, err error) {
	err = integrity.Retry(func() (err error) { // a running broker may have trimmed a log
		warning, err = compareOnce(logs, store, id)
		return err
	})
	return warning, err
}

// compareOnce compares how far the store and the log of each complete group are. It returns an
// error if the store is behind the beginning of a log, and a warning if it is beyond the end. If
// either cannot be read, it returns neither, because whoever opens them reports that.
func compareOnce(logs, store string, id uint64) (warning string, _ error) {
	var s *offlineLogs
	applied, err := disk.AppliedIn(store) // A running broker writes it last, so it is read first.
	if err == nil {
		s = peekLogs(logs)
	}
	for n := 0; s != nil && n < Groups; n++ {
		if s.loading[n] { // Its shards are being fetched or were dropped, so they may be anything.
			continue
		}
		l, g := s.logs[n], group{number: byte(n)}
		stored := g.highestApplied(func(shard byte) uint64 { return applied[shard] })
		if err := l.checkStore(stored); err != nil {
			return "", fmt.Errorf("%s: group %d: %w", logs, n, err)
		}
		// The log of a group in which this node is no member says nothing about the store.
		if last, _ := l.LastIndex(); last < stored && l.hasMember(id) {
			warning = fmt.Sprintf("%s: group %d: the logs are older than the store: they end "+
				"with entry %d, and it has %d. If they are an older copy, the node stops when it "+
				"meets the others; then %s", logs, n, last, stored, IfLost)
		}
	}
	return warning, nil
}
