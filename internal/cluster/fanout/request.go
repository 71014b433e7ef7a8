package fanout

import (
	"cmp"
	"context"
	"reflect"
	"slices"
)

// A Request is a function that every node has under the same name. What it gets and returns
// must survive as JSON.
//
// Its methods only convert types, because Go compiles them again for each pair of types, in each
// package that can reach them. untypedRequest does the work.
type Request[I, O any] struct{ untyped *untypedRequest }

// Add adds a request with the function that answers it on this node. Its ctx has the operator who
// asks, which admin.CallerOf returns. An error for the operator is a *problem.Problem.
func Add[I, O any](
	nodes *Nodes, name string, answer func(context.Context, I) (O, error),
) *Request[I, O] {
	q := &untypedRequest{
		nodes: nodes, name: name, newOutput: func() any { return new(O) },
		answer: func(ctx context.Context, in any) (any, error) {
			out, err := answer(ctx, *in.(*I))
			return &out, err
		},
	}
	// A request of another node is decoded into an I, and q.serve sends the answer back as JSON.
	// Both types are also recorded, so that a test can tell if a release changes their JSON.
	nodes.handle(name, reflect.TypeFor[I](), reflect.TypeFor[O](), q.serve)
	return &Request[I, O]{q}
}

// AddInternal is Add for a request that the nodes send on their own behalf. It never carries an
// operator, even if one has caused it.
func AddInternal[I, O any](
	nodes *Nodes, name string, answer func(context.Context, I) (O, error),
) *Request[I, O] {
	q := Add(nodes, name, answer)
	q.untyped.isInternal = true
	return q
}

// An Answer is what one node has answered.
type Answer[O any] struct {
	Node  string // the name of the node; empty without a cluster
	Value O
}

// Answers are what the nodes have answered, in the order of their names.
type Answers[O any] struct {
	All     []Answer[O]
	Missing []string // the names of the nodes that have not answered
}

// Send asks all nodes at once. With the name or the ID of a node as node, it asks only this
// one. The error is that of this node, or of the only one that is asked.
func (q *Request[I, O]) Send(ctx context.Context, in I, node string) (*Answers[O], error) {
	found, err := q.untyped.sendAll(ctx, &in, node)
	return typedAnswers[O](found), err
}

// SendToOwner sends the request to the node that owns the shard of a key, once. That node may have
// lost the shard when the request arrives. The error is ErrNoOwner, or that of the node or of ctx.
func (q *Request[I, O]) SendToOwner(ctx context.Context, key string, in I) (out O, _ error) {
	found, err := q.untyped.sendToOwner(ctx, key, &in)
	if err != nil {
		return out, err
	}
	return *found.(*O), nil
}

// SendEach asks several nodes at once, each about something else. in has the requests by the names
// of the nodes, as Send returns them.
func (q *Request[I, O]) SendEach(ctx context.Context, in map[string]I) (*Answers[O], error) {
	inputs := make(map[string]any, len(in))
	for name, input := range in {
		inputs[name] = &input
	}
	found, err := q.untyped.sendEach(ctx, inputs)
	return typedAnswers[O](found), err
}

// Find returns the answer of the node that has something, and its name. A node that does not
// have it answers with a problem that has the code unknown. Find asks this node first, and then
// all others at once.
func (q *Request[I, O]) Find(
	ctx context.Context, in I, unknown string,
) (out O, node string, err error) {
	found, node, err := q.untyped.find(ctx, &in, unknown)
	if found != nil {
		out = *found.(*O)
	}
	return out, node, err
}

// typedAnswers converts answers whose values are pointers to O. nil stays nil.
func typedAnswers[O any](found *Answers[any]) *Answers[O] {
	if found == nil {
		return nil
	}
	typed := &Answers[O]{Missing: found.Missing}
	for _, a := range found.All {
		typed.All = append(typed.All, Answer[O]{a.Node, *a.Value.(*O)})
	}
	return typed
}

// Join returns the names of missing nodes of several requests, each once.
func Join(missing ...[]string) []string {
	all := slices.Concat(missing...)
	slices.SortFunc(all, cmp.Compare[string])
	return slices.Compact(all)
}
