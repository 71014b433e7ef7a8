package api

import (
	"context"

	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/sharded"
)

// shareWanted lets the nodes ask each other which bridges they have.
func (f Feature) shareWanted(m *fanout.Nodes) {
	question := fanout.AddInternal(m, "bridges-wanted",
		func(_ context.Context, ids []string) ([]string, error) { return f.Wanted(ids), nil })
	f.AskWith(func(ctx context.Context, ids []string) []string {
		return sharded.Unwanted(ctx, question, ids)
	})
}
