package sharded

import (
	"context"
	"slices"

	"github.com/uniomq/unio/internal/cluster/fanout"
)

// Unwanted returns the ids that no node names in its answer to wantedBy. It returns none unless all
// nodes respond.
func Unwanted(
	ctx context.Context, wantedBy *fanout.Request[[]string, []string], ids []string,
) []string {
	found, err := wantedBy.Send(ctx, ids, "")
	if err != nil || len(found.Missing) > 0 {
		return nil
	}
	rest := slices.Clone(ids)
	for _, node := range found.All {
		isWanted := func(id string) bool { return slices.Contains(node.Value, id) }
		rest = slices.DeleteFunc(rest, isWanted)
	}
	return rest
}
