package stream

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/internal/lib/files"
)

// A marker is an empty file beside the store, whose name says that a log has missed messages since
// a date. It stands for a gap until the store has that. A disk with no byte free can still make it.
type marker struct {
	prefix string // It is the path without the date, or empty if there is no folder.
	wanted atomic.Int64

	mu     sync.Mutex // It is held while the file changes.
	stored int64
}

const markerPrefix = "gap-"

func markerName(id string) string {
	return fmt.Sprintf("%s%.8x", markerPrefix, sha256.Sum256([]byte(id)))
}

func newMarker(folder, id string) *marker {
	if folder == "" {
		return new(marker)
	}
	return &marker{prefix: filepath.Join(folder, markerName(id)) + "-"}
}

// findMarkers returns the dates of the markers in a folder, by their markerName.
func findMarkers(folder string) map[string]int64 {
	found := make(map[string]int64)
	entries, _ := os.ReadDir(folder) // The store reports a folder that cannot be read.
	for _, e := range entries {
		rest, isMarker := strings.CutPrefix(e.Name(), markerPrefix)
		hash, date, _ := strings.Cut(rest, "-")
		if from, err := strconv.ParseInt(date, 10, 64); isMarker && err == nil {
			found[markerPrefix+hash] = from
		}
	}
	return found
}

// inherit takes over the file of an earlier run.
func (m *marker) inherit(from int64) {
	m.stored = from
	m.wanted.Store(from)
}

// set makes the file say a date, or removes it for 0. It does not wait for the disk.
func (m *marker) set(from int64) {
	if m.prefix != "" && m.wanted.Swap(from) != from {
		go m.update()
	}
}

// update ignores errors, because the store gets the gap as well as soon as it can.
func (m *marker) update() {
	m.mu.Lock()
	defer m.mu.Unlock()
	wanted := m.wanted.Load()
	if wanted == m.stored {
		return
	}
	if wanted != 0 {
		if f, _, err := files.Append(fmt.Sprint(m.prefix, wanted), 0o600); err == nil {
			_ = f.Close()
		}
	}
	if m.stored != 0 {
		_ = os.Remove(fmt.Sprint(m.prefix, m.stored))
	}
	m.stored = wanted
}
