package bulk

import (
	"slices"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/store"
)

// Erase removes the messages whose topics match from one part of a record, so that no undo brings
// them back. With isPreview it changes nothing. It returns their topics, and how many parts the
// record has. A record that has no message left is removed, and then has no parts.
func (u *Undo) Erase(
	id string, part int, matches func(topic string) bool, isPreview bool,
) (topics []string, parts int, _ error) {
	defer u.hold()()
	if err := u.load(); err != nil {
		return nil, 0, err
	}
	if !u.owns(id) {
		return nil, 0, store.ErrNotOwner
	}
	i := slices.IndexFunc(u.records, func(r *Record) bool { return r.ID == id })
	if i < 0 || part >= u.records[i].Parts {
		return nil, 0, nil
	}
	next := *u.records[i]
	all, err := u.readPart(id, part)
	if err != nil {
		return nil, 0, err
	}
	kept := slices.DeleteFunc(all, func(m *store.Message) bool {
		if !matches(m.Topic) {
			return false
		}
		topics = append(topics, m.Topic)
		next.Messages--
		next.Bytes -= m.Size()
		return true
	})
	if isPreview || len(topics) == 0 {
		return topics, next.Parts, nil
	}
	var tx store.Tx
	err = tx.Put(format.ErasureTable, store.KeyIn(store.ShardOf(id), ""), format.NewErasure())
	if err != nil {
		return nil, 0, err
	}
	if next.Messages == 0 {
		return topics, 0, u.dropWith(&tx, i)
	}
	if err := u.putPartWith(&tx, &next, part, kept); err != nil {
		return nil, 0, err
	}
	*u.records[i] = next
	return topics, next.Parts, nil
}
