package api

import "github.com/uniomq/unio/internal/admin/bulk"

// An erasure of messages belongs to the streams. It also reaches the copies that the operations
// keep, with these methods.

// Deletions returns the copies of deleted retained messages. It is nil before Start.
func (o *Operations) Deletions() *bulk.Undo { return o.undo }

// EraseLastValues removes the topics of a filter from the trees of this node.
func (o *Operations) EraseLastValues(filter string) {
	o.tree.Erase(filter)
	o.tenantTree.Erase(filter)
}
