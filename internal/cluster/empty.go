package cluster

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// A node that joins gets its store from the cluster, so it must have no data to lose. What a broker
// writes by merely running with its configuration is no data: empty mailboxes of things, flows and
// bridges, and the records about them. checkNoData decides that for the command and for the broker.

// bookkeepingTables have only what a broker writes again by itself.
var bookkeepingTables = []string{
	format.BridgeHostTable,
	format.ClockTable, format.FlowMailboxTable, format.FlowEditTable, format.BridgeMailboxTable,
	format.BridgeTopicsTable, format.FlowBackfillTable, format.LogTable, format.RetiredTable,
	format.BridgeTransferTable, format.BridgeMarkTable, format.ErasureTable,
}

// documentTables have the documents with what operators have created.
var documentTables = []string{format.FlowTable, format.ConsoleTable}

// CheckJoin returns an error if a broker that is in no cluster has data, so that it would refuse to
// join one. The broker may be running.
func CheckJoin(cfg *config.Config) error {
	err := checkNoData(cfg.StorePath())
	if errors.Is(err, disk.ErrInUse) {
		err = checkNoDataWhileRunning(cfg.StorePath())
	}
	if errors.Is(err, disk.ErrNotEmpty) {
		return fmt.Errorf("a node that joins must have no data, but %s: %w. Stop the broker and "+
			"move that folder away, or create the cluster with this node by 'unio cluster init'",
			cfg.StorePath(), err)
	}
	if err != nil {
		return fmt.Errorf("a node that joins must have no data, and %s cannot be checked: %w",
			cfg.StorePath(), err)
	}
	return nil
}

// checkEmpty returns an error if a node without an identity, which is the file with its ID and its
// cluster, cannot join, because it has data.
func checkEmpty(cfg *config.Config) error {
	if err := checkNoData(cfg.StorePath()); err != nil {
		return fmt.Errorf("there is no %s, so this node joins as a new one and must have no "+
			"data: %s: %w. Move the data away, or create the cluster with this node. If it was in "+
			"the cluster before, %s",
			filepath.Join(cfg.ClusterFolder(), identityFile), cfg.StorePath(), err, replica.IfLost)
	}
	return nil
}

// discardEmptyStore removes a store without data, so that the node has nothing that the other
// replicas lack. The folder stays, because it may be a mount point.
func discardEmptyStore(cfg *config.Config) error {
	if err := checkEmpty(cfg); err != nil {
		return err
	}
	entries, err := os.ReadDir(cfg.StorePath())
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		// lost+found belongs to the file system.
		if e.Name() != "lost+found" {
			err = errors.Join(err, os.RemoveAll(filepath.Join(cfg.StorePath(), e.Name())))
		}
	}
	return err
}

// checkNoData returns an error that wraps disk.ErrNotEmpty, and names an example, if the store in a
// folder has data. It wraps disk.ErrInUse if a broker has the store open.
func checkNoData(dir string) error {
	// CheckEmpty objects to any content, also to lost+found and to what a broker writes by itself.
	// isEmptyFolder and FindData excuse these two.
	found := disk.CheckEmpty(dir)
	if found == nil || isEmptyFolder(dir) {
		return nil
	}
	if !errors.Is(found, disk.ErrNotEmpty) {
		return found
	}
	r, err := disk.OpenReader(dir)
	if err != nil {
		return found // the folder has other files than a store
	}
	return errors.Join(FindData(r), r.Close())
}

// checkNoDataWhileRunning checks a store that a running broker has locked. It restores a backup
// from that broker into a temporary folder, and returns an error if that has data.
func checkNoDataWhileRunning(dir string) error {
	temporary, err := os.MkdirTemp("", "unio-join")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(temporary) }() // the result is valid in any case
	copied := filepath.Join(temporary, "store")
	r, w := io.Pipe()
	var wg sync.WaitGroup
	wg.Go(func() {
		_, err := disk.AskBackup(w, dir)
		w.CloseWithError(err)
	})
	_, err = disk.Restore(copied, bufio.NewReader(r), disk.NewFolder{})
	// This unblocks the writer if Restore has stopped early. It never fails.
	_ = r.Close()
	wg.Wait()
	if err != nil {
		return fmt.Errorf("%w; stop the broker first", err)
	}
	return checkNoData(copied)
}

// FindData returns an error that wraps disk.ErrNotEmpty and names the first data in a store: a
// record, a session, a queued message or a retained one. It ignores what a broker writes by itself.
func FindData(r *disk.Reader) error {
	has := func(what string, args ...any) error {
		return fmt.Errorf("%w: it has %s", disk.ErrNotEmpty, fmt.Sprintf(what, args...))
	}
	bridges := make(map[string]bool) // their mailboxes may have any client id
	err := r.Values(func(v *store.Value) error {
		if v.Table == format.BridgeMailboxTable {
			bridges[v.Key] = true
		}
		if slices.Contains(bookkeepingTables, v.Table) ||
			slices.Contains(documentTables, v.Table) && isEmptyDocument(v.Data) {
			return nil
		}
		return has("the record %q in the table %q", v.Key, v.Table)
	})
	if err != nil {
		return err
	}
	err = r.Sessions(func(s *disk.Stored) error {
		isPrefix := func(prefix string) bool { return strings.HasPrefix(s.ClientID, prefix) }
		switch {
		// The mailboxes of bridges, and the broker's own sessions with a reserved prefix, count
		// only if they have messages.
		case !bridges[s.ClientID] && !slices.ContainsFunc(broker.ReservedIDs, isPrefix):
			return has("the session of the client %q", s.ClientID)
		// Received has the packet ids of incoming QoS 2 messages that are not released yet.
		case s.Queued+s.InFlight+len(s.Received) > 0:
			return has("messages in the queue of %q", s.ClientID)
		}
		return nil
	})
	if err != nil {
		return err
	}
	return r.Retained(func(m *store.Message) error {
		return has("a retained message on %q", m.Topic)
	})
}

// isEmptyDocument reports whether a JSON object has nothing but its version, as after an operator
// has deleted all that it had.
func isEmptyDocument(text []byte) bool {
	var members map[string]json.RawMessage
	if json.Unmarshal(text, &members) != nil {
		return false
	}
	delete(members, "version")
	for _, value := range members {
		if !slices.Contains([]string{"{}", `""`, "null"}, string(value)) {
			return false
		}
	}
	return true
}
