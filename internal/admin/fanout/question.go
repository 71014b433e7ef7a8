package fanout

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/cluster"
)

// Where is the parameter of operations that are about all machines.
type Where struct {
	Node string `query:"node" maxLength:"300" doc:"only the data of this cluster node: its name or ID, as in /nodes"`
}

// A Question is a function that every machine has under the same name. What it gets and returns
// must survive as JSON.
type Question[I, O any] struct {
	m      *Machines
	name   string
	answer func(context.Context, I) (O, error)
}

// Add adds a question with the function that answers it on this machine. Its ctx has the operator
// who asks, see admin.CallerOf. An error for the operator is a *admin.Problem.
func Add[I, O any](
	m *Machines, name string, answer func(context.Context, I) (O, error),
) *Question[I, O] {
	handle[I, O](m, name, func(w http.ResponseWriter, r *http.Request, in I) error {
		out, err := answer(r.Context(), in)
		if err != nil {
			return err
		}
		return json.NewEncoder(w).Encode(out)
	})
	return &Question[I, O]{m, name, answer}
}

// An Answer is what one machine has answered.
type Answer[O any] struct {
	Node  string // the name of the machine; empty without a cluster
	Value O
}

// Answers are what the machines have answered, in the order of their names.
type Answers[O any] struct {
	All     []Answer[O]
	Missing []string // the names of the machines that have not answered
}

// Ask asks all machines at once. With the name or the ID of a machine as node, it asks only this
// one. The error is that of this machine, or of the only one that is asked.
func (q *Question[I, O]) Ask(ctx context.Context, in I, node string) (*Answers[O], error) {
	all := q.m.Peers()
	if node != "" {
		i := slices.IndexFunc(all, func(p cluster.Peer) bool {
			return p.Name == node || strconv.FormatUint(p.ID, 10) == node
		})
		if i < 0 {
			return nil, admin.NotFound("unknown_node", fmt.Sprintf(
				"the broker has no node %q: /api/v1/nodes has the names", node)).
				WithField("query.node")
		}
		all = all[i : i+1]
	}
	if len(all) == 0 {
		out, err := q.answer(ctx, in)
		return &Answers[O]{All: []Answer[O]{{Value: out}}}, err
	}
	return q.ask(ctx, all, func(string) I { return in })
}

// Each asks several machines at once, each about something else. in has the questions by the names
// of the machines, as Ask returns them.
func (q *Question[I, O]) Each(ctx context.Context, in map[string]I) (*Answers[O], error) {
	some := slices.DeleteFunc(q.m.Peers(), func(p cluster.Peer) bool {
		_, wanted := in[p.Name]
		return !wanted
	})
	return q.ask(ctx, some, func(name string) I { return in[name] })
}

func (q *Question[I, O]) ask(
	ctx context.Context, all []cluster.Peer, in func(name string) I,
) (*Answers[O], error) {
	answers, errs := make([]Answer[O], len(all)), make([]error, len(all))
	var asked sync.WaitGroup
	defer asked.Wait()
	late, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	here := -1
	for i := range all {
		answers[i].Node = all[i].Name
		if all[i].Here {
			here = i
			continue
		}
		asked.Go(func() { answers[i].Value, errs[i] = q.at(late, &all[i], in(all[i].Name)) })
	}
	if here >= 0 { // in this goroutine, because the caller can contain a panic
		answers[here].Value, errs[here] = q.answer(ctx, in(all[here].Name))
		if errs[here] != nil {
			return nil, errs[here]
		}
	}
	asked.Wait()
	out := &Answers[O]{}
	for i, err := range errs {
		if _, answered := errors.AsType[*admin.Problem](err); answered && len(all) == 1 {
			return nil, err
		}
		if err != nil {
			out.Missing = append(out.Missing, nameFor(ctx, all[i].Name))
			continue
		}
		out.All = append(out.All, answers[i])
	}
	return out, ctx.Err()
}

// at asks another machine.
func (q *Question[I, O]) at(ctx context.Context, p *cluster.Peer, in I) (out O, err error) {
	body, err := send(ctx, q.m, p, q.name, in)
	if err != nil {
		return out, err
	}
	defer body.Close()
	if err := json.NewDecoder(io.LimitReader(body, maxText)).Decode(&out); err != nil {
		return out, err
	}
	_, err = io.Copy(io.Discard, body) // otherwise the connection could not be used again
	return out, err
}

// Find returns the answer of the machine that has something, and its name. A machine that does not
// have it answers with a problem that has the code unknown. Find asks this machine first, and then
// all others at once.
func (q *Question[I, O]) Find(
	ctx context.Context, in I, unknown string,
) (out O, node string, err error) {
	all := q.m.Peers()
	out, err = q.answer(ctx, in)
	if len(all) == 0 || !hasCode(err, unknown) {
		if i := slices.IndexFunc(all, isHere); i >= 0 {
			node = all[i].Name
		}
		return out, node, err
	}
	return q.search(ctx, slices.DeleteFunc(all, isHere), in, unknown, err)
}

// search asks other machines, and returns as soon as one says something else than unknown. notHere
// is what this machine has said.
func (q *Question[I, O]) search(
	ctx context.Context, all []cluster.Peer, in I, unknown string, notHere error,
) (out O, node string, err error) {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	type answer struct {
		from string
		out  O
		err  error
	}
	answers := make(chan answer, len(all))
	var asked sync.WaitGroup
	defer asked.Wait()
	defer cancel()
	for i := range all {
		asked.Go(func() {
			out, err := q.at(ctx, &all[i], in)
			answers <- answer{all[i].Name, out, err}
		})
	}
	var missing []string
	for range all {
		a := <-answers
		switch _, refused := errors.AsType[*admin.Problem](a.err); {
		case a.err == nil || refused && !hasCode(a.err, unknown):
			return a.out, a.from, a.err
		case !refused:
			missing = append(missing, nameFor(ctx, a.from))
		}
	}
	slices.Sort(missing)
	return out, "", doubt(notHere, missing)
}

// nameFor returns the name of a missing machine. The operators of tenants learn no names.
func nameFor(ctx context.Context, name string) string {
	if admin.TenantOf(ctx) != "" {
		return "(hidden)"
	}
	return name
}

func isHere(p cluster.Peer) bool { return p.Here }

func hasCode(err error, code string) bool {
	p, ok := errors.AsType[*admin.Problem](err)
	return ok && p.Code == code
}

// doubt returns the error for something that no machine has, or perhaps one that does not answer.
func doubt(unknown error, missing []string) error {
	if len(missing) == 0 {
		return unknown
	}
	return admin.NewProblem(http.StatusServiceUnavailable, "node_missing", fmt.Sprintf(
		"%v. But node %s is not responding, and may have it", unknown,
		strings.Join(missing, " and ")))
}

// Join returns the names of missing machines of several questions, each once.
func Join(missing ...[]string) []string {
	all := slices.Concat(missing...)
	slices.SortFunc(all, cmp.Compare[string])
	return slices.Compact(all)
}
