package mode

import (
	"slices"
	"strings"
)

// Key describes one key of a Table.
type Key struct {
	Name     string
	IsSilent bool
	LastSeen int64 // 0: it has had no message
}

// Count returns how many keys there are, and how many of them are silent.
func (t *Table) Count() (all, silent int) { return len(t.entries), t.silent }

// Keys returns the first keys in the order of their names for which wanted returns true.
func (t *Table) Keys(limit int, wanted func(Key) bool) []Key {
	var found []Key
	isFull, last := false, ""
	keepFirst := func() {
		slices.SortFunc(found, func(a, b Key) int { return strings.Compare(a.Name, b.Name) })
		found = found[:min(len(found), limit)]
	}
	for name, e := range t.entries {
		key := Key{Name: name, IsSilent: e.isSilent, LastSeen: e.lastSeen}
		if isFull && name > last || !wanted(key) {
			continue
		}
		found = append(found, key)
		if len(found) == 2*limit {
			keepFirst()
			isFull, last = true, found[limit-1].Name
		}
	}
	keepFirst()
	return found
}
