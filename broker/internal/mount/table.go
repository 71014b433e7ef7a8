package mount

import (
	"bytes"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// A Table has the mount points that listeners have now or had before. Its zero value is empty, and
// reading it needs no lock.
type Table struct {
	mu  sync.Mutex // It is held while all is replaced.
	all atomic.Pointer[[]Entry]
}

// An Entry is a mount point with the name of its listener.
type Entry struct{ Listener, Point string }

// Add adds the current mount point of a listener, unless that is empty.
func (t *Table) Add(listener, point string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e, all := Entry{listener, point}, t.All()
	if point != "" && !slices.Contains(all, e) {
		t.all.Store(new(append(slices.Clip(all), e)))
	}
}

// All returns the entries, the oldest first. The caller must not change them.
func (t *Table) All() []Entry {
	if all := t.all.Load(); all != nil {
		return *all
	}
	return nil
}

// PointOf returns the mount point under which a client of a listener has published a topic, or "".
func (t *Table) PointOf(listener, name string) string {
	for _, e := range t.All() {
		if e.Listener == listener && strings.HasPrefix(name, e.Point) {
			return e.Point
		}
	}
	return ""
}

// Unmount returns a topic as the clients of a listener see it. The newest mount point counts.
func (t *Table) Unmount(listener string, name []byte) []byte {
	for _, e := range slices.Backward(t.All()) {
		rest, ok := bytes.CutPrefix(name, []byte(e.Point))
		if ok && e.Listener == listener {
			return rest
		}
	}
	return name
}

// IsUnused reports whether no mount point can apply to a topic name. It is the quick part of
// MayHide.
func (t *Table) IsUnused(name []byte) bool {
	return t.all.Load() == nil && name[0] != TenantRoot[0]
}

// MayHide reports whether a topic name may be hidden from the clients of some mount point, because
// for them it would begin with $ or be empty. If it is false, the caller need not call Hides.
func (t *Table) MayHide(name []byte) bool {
	if bytes.Contains(name, []byte("/$")) {
		return true
	}
	tenant, rest := SplitTenant(name)
	return len(rest) == 0 || len(tenant) == 0 && bytes.HasPrefix(name, []byte(TenantRoot)) ||
		slices.ContainsFunc(t.All(), func(e Entry) bool { return e.Point == string(name) })
}
