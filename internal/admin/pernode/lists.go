// Package pernode has what the admin API shares between its operations about several nodes.
package pernode

import (
	"cmp"
	"context"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/cluster/fanout"
)

// Where is the parameter of operations that are about all nodes.
type Where struct {
	Node string `query:"node" maxLength:"300" doc:"only the data of this cluster node: its name or ID, as in /nodes"`
}

// One is the parameter of what each node has for itself.
type One struct {
	Node string `query:"node" maxLength:"300" doc:"the name or ID of a cluster node; by default the one that receives the request"`
}

// ListOfOne returns the handler of a short list that each node has for itself.
func ListOfOne[T any](
	m *fanout.Nodes, name string, here func() []T,
) func(context.Context, *One) (*admin.Items[T], error) {
	list := ListOfAll(m, name, here, func(*T, string) {})
	return func(ctx context.Context, in *One) (*admin.Items[T], error) {
		return list(ctx, &Where{Node: cmp.Or(in.Node, m.Here())})
	}
}

// ListOfAll returns the handler of a short list with the items of all nodes. mark is as for Merge.
func ListOfAll[T any](
	m *fanout.Nodes, name string, here func() []T, mark func(item *T, node string),
) func(context.Context, *Where) (*admin.Items[T], error) {
	q := fanout.Add(m, name, func(context.Context, struct{}) ([]T, error) { return here(), nil })
	return func(ctx context.Context, in *Where) (*admin.Items[T], error) {
		found, err := q.Send(ctx, struct{}{}, in.Node)
		if err != nil {
			return nil, err
		}
		return Merge(found, mark), nil
	}
}

// Merge returns one list with the items of all nodes. mark gives an item the name of its node.
func Merge[T any](found *fanout.Answers[[]T], mark func(item *T, node string)) *admin.Items[T] {
	var all []T
	for _, a := range found.All {
		for i := range a.Value {
			mark(&a.Value[i], a.Node)
		}
		all = append(all, a.Value...)
	}
	out := admin.ItemsOf(all)
	out.Body.Missing = found.Missing
	return out
}
