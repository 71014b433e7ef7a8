package sharded

import (
	"context"
	"slices"

	"github.com/uniomq/unio/internal/cluster/fanout"
)

// Unwanted sends some ids, such as those of stored mailboxes, to all nodes. Each answers wantedBy
// with those that it still uses. Unwanted returns the ids that no node names. It returns none
// unless all nodes respond, because a missing one may use any of them.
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
