package api

import (
	"context"
	"slices"

	"github.com/uniomq/unio/internal/admin/fanout"
	"github.com/uniomq/unio/internal/admin/sharded"
)

// shareWanted lets the nodes ask each other which bridges they have.
func (f Feature) shareWanted(m *fanout.Machines) {
	question := fanout.Add(m, "bridges-wanted",
		func(_ context.Context, ids []string) ([]string, error) { return f.Wanted(ids), nil })
	f.AskWith(func(ctx context.Context, ids []string) []string {
		found, err := question.Ask(sharded.AsNode(ctx), ids, "")
		if err != nil || len(found.Missing) > 0 {
			return nil
		}
		for _, node := range found.All {
			isWanted := func(id string) bool { return slices.Contains(node.Value, id) }
			ids = slices.DeleteFunc(ids, isWanted)
		}
		return ids
	})
}
