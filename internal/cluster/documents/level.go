package documents

import (
	"context"
	"fmt"
	"slices"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/store/wire"
)

// replaceDocument proposes a new text for a document, which takes effect only if that still has the
// given version. It returns files.ErrOlder for a text that a node of an earlier release could not
// use, because that node would go on with the old one.
func (k *Keeper) replaceDocument(ctx context.Context, f *File, version uint64, text []byte) error {
	if level := k.Level(); level > 0 && level < k.kinds.level(f, text) {
		return files.ErrOlder
	}
	return k.changes.Change(ctx, replica.Change{
		Name: f.Name, Kind: replica.Replace, Version: version, Data: text,
	})
}

// Problems describes the documents that this node or another one cannot use. A text may need a
// cluster level, and k.Level is the highest one that all nodes know, or 0 while that is unknown.
func (k *Keeper) Problems() (all []string) {
	level := k.Level()
	var inForce []entry
	k.mu.Lock()
	for _, e := range k.entries {
		inForce = append(inForce, *e)
	}
	k.mu.Unlock()
	for i := range inForce {
		switch e := &inForce[i]; {
		case e.refusal != nil: // Putting the latest version in force has failed here.
			all = append(all, fmt.Sprintf("this node cannot use the cluster's version of %s, and "+
				"keeps an earlier one: %v", e.Name, e.refusal))
		// The cluster level is known, some node has an earlier release, and the document that is in
		// force needs a higher level than that node has.
		case level > 0 && level < wire.Newest() && e.version > 0 &&
			level < k.kinds.level(&e.File, e.text):
			all = append(all, fmt.Sprintf("a node with an earlier release cannot use the cluster's "+
				"version of %s, and keeps an earlier one: upgrade it", e.Name))
		}
	}
	slices.Sort(all)
	return all
}
