package fanout

import (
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

	"github.com/uniomq/unio/internal/cluster/peer"
	"github.com/uniomq/unio/internal/lib/problem"
)

// Peers lists all nodes, including this one, which has Here set. It is empty without a cluster. A
// problem is an error that a node has answered, with an HTTP status and a code. Any other error of
// a remote request means that the node has not answered.

// untypedRequest is a Request without type parameters. Each input is a pointer to the Request's
// I, and each output a pointer to its O.
type untypedRequest struct {
	nodes     *Nodes
	name      string
	answer    func(ctx context.Context, in any) (out any, err error)
	newOutput func() any
	// isInternal says that the node itself sends the request, whoever has caused it.
	isInternal bool
}

// senderContext returns the context in which the request is sent. That of an internal request has
// the empty operator, which stands for the node itself, instead of the one who has caused it.
func (q *untypedRequest) senderContext(ctx context.Context) context.Context {
	if q.isInternal {
		return q.nodes.operators.WithOperator(ctx, q.nodes.operators.NewOperator())
	}
	return ctx
}

// ErrNoOwner means that a shard has no owner, or that its owner does not answer.
var ErrNoOwner = errors.New("the shard has no owner that responds")

// sendToOwner sends the request once to the node that owns the shard of a key, and returns its
// answer. It returns ErrNoOwner if there is no owner, or it does not answer.
func (q *untypedRequest) sendToOwner(ctx context.Context, key string, in any) (any, error) {
	// Home returns the name of the owner, or "" if there is none.
	node := q.nodes.Home(key)
	if node == "" && len(q.nodes.Peers()) > 0 { // Without a cluster, this node answers.
		return nil, ErrNoOwner
	}
	found, err := q.sendAll(ctx, in, node)
	if err != nil {
		return nil, err
	}
	if len(found.All) != 1 { // The owner is listed as missing.
		return nil, ErrNoOwner
	}
	return found.All[0].Value, nil
}

// serve answers another node.
func (q *untypedRequest) serve(w http.ResponseWriter, r *http.Request, in any) error {
	out, err := q.answer(r.Context(), in)
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(out)
}

// sendAll sends the request to all nodes, or only to the one whose name or ID is node, if that is
// not empty. Without a cluster it calls the function of this node.
func (q *untypedRequest) sendAll(ctx context.Context, in any, node string) (*Answers[any], error) {
	ctx, all := q.senderContext(ctx), q.nodes.Peers()
	if node != "" {
		i := slices.IndexFunc(all, func(p peer.Peer) bool {
			return p.Name == node || strconv.FormatUint(p.ID, 10) == node
		})
		if i < 0 {
			return nil, problem.New(http.StatusNotFound, "unknown_node", fmt.Sprintf(
				"the broker has no node %q: /api/v1/nodes has the names", node)).
				WithField("query.node")
		}
		all = all[i : i+1]
	}
	if len(all) == 0 { // There is no cluster.
		out, err := q.answer(ctx, in)
		return &Answers[any]{All: []Answer[any]{{Value: out}}}, err
	}
	return q.sendTo(ctx, all, func(string) any { return in })
}

// sendEach sends the request to the nodes whose names are the keys of in, each with its own input.
func (q *untypedRequest) sendEach(ctx context.Context, in map[string]any) (*Answers[any], error) {
	some := slices.DeleteFunc(q.nodes.Peers(), func(p peer.Peer) bool {
		_, wanted := in[p.Name]
		return !wanted
	})
	return q.sendTo(q.senderContext(ctx), some, func(name string) any { return in[name] })
}

// sendTo sends the request to some nodes at once, and collects their answers. in returns the input
// for a node. Another node that fails or times out is listed as missing. An error of this node is
// returned, and so is the problem that the only addressed node has answered.
func (q *untypedRequest) sendTo(
	ctx context.Context, all []peer.Peer, in func(name string) any,
) (*Answers[any], error) {
	answers, errs := make([]Answer[any], len(all)), make([]error, len(all))
	var sending sync.WaitGroup
	defer sending.Wait() // On an early return, cancel runs first and ends the requests.
	withTimeout, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	here := -1
	for i := range all {
		answers[i].Node = all[i].Name
		if all[i].Here {
			here = i
			continue
		}
		sending.Go(func() {
			answers[i].Value, errs[i] = q.sendToPeer(withTimeout, &all[i], in(all[i].Name))
		})
	}
	if here >= 0 { // This node answers in the goroutine of the caller, which can recover a panic.
		answers[here].Value, errs[here] = q.answer(ctx, in(all[here].Name))
		if errs[here] != nil {
			return nil, errs[here]
		}
	}
	sending.Wait()
	out := &Answers[any]{}
	for i, err := range errs {
		if _, answered := errors.AsType[*problem.Problem](err); answered && len(all) == 1 {
			return nil, err
		}
		if err != nil {
			out.Missing = append(out.Missing, q.nodes.visibleName(ctx, all[i].Name))
			continue
		}
		out.All = append(out.All, answers[i])
	}
	return out, ctx.Err()
}

// sendToPeer sends the request to another node, and decodes its answer.
func (q *untypedRequest) sendToPeer(
	ctx context.Context, p *peer.Peer, in any,
) (out any, err error) {
	body, err := send(ctx, q.nodes, p, q.name, in)
	if err != nil {
		return out, err
	}
	defer body.Close()
	out = q.newOutput()
	if err := json.NewDecoder(io.LimitReader(body, maxBodySize)).Decode(out); err != nil {
		return out, err
	}
	_, err = io.Copy(io.Discard, body) // Otherwise the connection could not be used again.
	return out, err
}

// find returns the answer of the node that has what is requested, and its name. It tries this node
// first. If that answers with a problem that has unknownCode, it tries all others.
func (q *untypedRequest) find(
	ctx context.Context, in any, unknownCode string,
) (out any, node string, err error) {
	ctx, all := q.senderContext(ctx), q.nodes.Peers()
	out, err = q.answer(ctx, in)
	if len(all) == 0 || !hasCode(err, unknownCode) {
		if i := slices.IndexFunc(all, isHere); i >= 0 {
			node = all[i].Name
		}
		return out, node, err
	}
	return q.search(ctx, slices.DeleteFunc(all, isHere), in, unknownCode, err)
}

// search sends the request to other nodes at once, and returns the first answer or problem other
// than unknownCode. If there is none, it returns notHere, the error of this node, or a problem that
// names the nodes which have not answered.
func (q *untypedRequest) search(
	ctx context.Context, all []peer.Peer, in any, unknownCode string, notHere error,
) (out any, node string, err error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	type answer struct {
		from string
		out  any
		err  error
	}
	answers := make(chan answer, len(all)) // No sender waits, even after an early return.
	var sending sync.WaitGroup
	defer sending.Wait()
	defer cancel() // It runs before Wait, and ends the requests that are still open.
	for i := range all {
		sending.Go(func() {
			out, err := q.sendToPeer(ctx, &all[i], in)
			answers <- answer{all[i].Name, out, err}
		})
	}
	var missing []string
	for range all {
		a := <-answers
		switch _, refused := errors.AsType[*problem.Problem](a.err); {
		case a.err == nil || refused && !hasCode(a.err, unknownCode):
			return a.out, a.from, a.err
		case !refused: // The node has not answered.
			missing = append(missing, q.nodes.visibleName(ctx, a.from))
		}
	}
	slices.Sort(missing)
	return out, "", notFoundError(notHere, missing)
}

// HiddenName stands for the name of a node in what the operators of tenants get.
const HiddenName = "(hidden)"

// visibleName returns the name of a missing node. The operators of tenants learn no names.
func (nodes *Nodes) visibleName(ctx context.Context, name string) string {
	if nodes.operators.TenantOf(ctx) != "" {
		return HiddenName
	}
	return name
}

func isHere(p peer.Peer) bool { return p.Here }

func hasCode(err error, code string) bool {
	p, ok := errors.AsType[*problem.Problem](err)
	return ok && p.Code == code
}

// notFoundError returns the error for something that no node has reported. That is unknown if all
// have answered, and otherwise a problem that names the missing nodes, which may have it.
func notFoundError(unknown error, missing []string) error {
	if len(missing) == 0 {
		return unknown
	}
	return problem.New(http.StatusServiceUnavailable, "node_missing", fmt.Sprintf(
		"%v. But node %s is not responding, and may have it", unknown,
		strings.Join(missing, " and ")))
}
