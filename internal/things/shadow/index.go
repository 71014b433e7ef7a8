package shadow

import (
	"cmp"
	"maps"
	"slices"

	"github.com/uniomq/unio/internal/things/shard"
)

// index lists the named shadows of a thing, and its classic shadow while that is deleted.
type index struct {
	// DeletedAt has the time of each shadow's deletion in seconds since 1970, by the shadow's name.
	// It is zero for a shadow that exists.
	DeletedAt map[string]int64 `json:"deleted"`
}

// addToIndex notes that the thing of tx gets a shadow. wasDeleted is true if the version of an
// earlier shadow with this name is still remembered.
func (sh *Shadows) addToIndex(tx *shard.Tx, name string, wasDeleted bool) {
	switch {
	case name != "":
		sh.changeIndex(tx, func(deleted map[string]int64) {
			deleted[name] = 0
			if len(deleted)-len(deletedNames(deleted)) > maxNamed {
				tx.Fail(invalid("A thing has at most %d named shadows", maxNamed))
			}
		})
	case wasDeleted:
		sh.changeIndex(tx, func(deleted map[string]int64) { delete(deleted, "") })
	}
}

// deletedNames returns the names of the deleted shadows in an index, the latest deletion first.
func deletedNames(deletedAt map[string]int64) []string {
	names := slices.DeleteFunc(slices.Collect(maps.Keys(deletedAt)),
		func(name string) bool { return deletedAt[name] == 0 })
	slices.SortFunc(names, func(a, b string) int {
		return cmp.Or(cmp.Compare(deletedAt[b], deletedAt[a]), cmp.Compare(a, b))
	})
	return names
}

// changeIndex applies change to the index of the thing of tx. It also forgets the shadows that were
// deleted long ago or are beyond maxDeleted, and sets the timer for the next one.
func (sh *Shadows) changeIndex(tx *shard.Tx, change func(deleted map[string]int64)) {
	idx := cmp.Or(indexes.Get(tx), &index{map[string]int64{}})
	var nextExpiry int64
	change(idx.DeletedAt)
	for i, name := range deletedNames(idx.DeletedAt) {
		end := idx.DeletedAt[name] + versionRetentionSeconds
		if end > tx.Now.Unix() && i < maxDeleted {
			nextExpiry = end
			continue
		}
		documents.Of(name).Store(tx, nil)
		imports.Of(name).Store(tx, nil)
		delete(idx.DeletedAt, name)
	}
	sh.expiryTimer.Set(tx, nextExpiry)
	if len(idx.DeletedAt) == 0 {
		idx = nil
	}
	indexes.Put(tx, idx)
}
