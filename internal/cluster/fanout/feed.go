package fanout

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/cluster/peer"
	"github.com/uniomq/unio/internal/lib/problem"
)

// A Feed is a function that every node has under the same name, and that produces a stream of
// values. Its input and its values must survive as JSON.
type Feed[I, O any] struct {
	nodes   *Nodes
	name    string
	produce func(ctx context.Context, in I, emit func(O) error) error
}

// AddFeed adds a feed with the function that produces the values of this node. produce returns when
// it has no more, when ctx ends, or with the error of emit. emit must not keep what it gets.
func AddFeed[I, O any](
	nodes *Nodes, name string, produce func(ctx context.Context, in I, emit func(O) error) error,
) *Feed[I, O] {
	// This handler answers another node, with one line of JSON for each value.
	nodes.handle(name, reflect.TypeFor[I](), reflect.TypeFor[O](),
		func(w http.ResponseWriter, r *http.Request, in any) error {
			controller, encoder, begun := http.NewResponseController(w), json.NewEncoder(w), false
			err := produce(r.Context(), *in.(*I), func(v O) error {
				begun = true
				// Each value gets a new deadline, so the feed may outlast the server's timeout.
				deadline := time.Now().Add(sendTimeout)
				return errors.Join(controller.SetWriteDeadline(deadline), encoder.Encode(v),
					controller.Flush())
			})
			// After the first value, no error can be sent. The panic makes net/http abort the
			// connection.
			if err != nil && begun {
				panic(http.ErrAbortHandler) // The other node must not take it for the end.
			}
			return err
		})
	return &Feed[I, O]{nodes, name, produce}
}

// retryPause is the time after which a node is asked again that has not answered.
const retryPause = time.Second

// All calls consume for the values of all nodes, with the name of the node, until all feeds have
// ended, ctx ends, or consume returns an error. in returns the input for a node, each time that its
// feed begins: a lost node is retried until it is back. Calls of in and consume never overlap.
// Without a cluster the name is empty.
func (f *Feed[I, O]) All(
	ctx context.Context, in func(node string) I, consume func(node string, v O) error,
) error {
	here := f.nodes.Here()
	ctx, cancel := context.WithCancelCause(ctx)
	var mu sync.Mutex // held while in or consume runs
	lockedIn := func(node string) I {
		mu.Lock()
		defer mu.Unlock()
		return in(node)
	}
	lockedConsume := func(node string, v O) error {
		mu.Lock()
		defer mu.Unlock()
		if ctx.Err() != nil { // consume gets nothing more after it has failed, or ctx has ended.
			return context.Cause(ctx)
		}
		err := consume(node, v)
		if err != nil {
			cancel(err) // This ends the feeds of all nodes.
		}
		return err
	}
	var others sync.WaitGroup
	defer func() {
		cancel(nil)
		others.Wait()
	}()
	others.Go(func() { f.Others(ctx, lockedIn, lockedConsume) })
	err := f.produce(ctx, lockedIn(here), func(v O) error { return lockedConsume(here, v) })
	if err == nil { // This node has no more values, but the others may have.
		others.Wait()
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// Others calls consume for the values of all nodes but this one. The feed of a node ends when that
// has no more, when ctx ends, or when consume returns an error. in returns the input for a node,
// each time that its feed begins: a lost node is retried until it is back. Calls of in and consume
// never overlap.
func (f *Feed[I, O]) Others(
	ctx context.Context, in func(node string) I, consume func(node string, v O) error,
) {
	var mu sync.Mutex // held while in or consume runs
	var running sync.WaitGroup
	defer running.Wait()
	for _, p := range f.nodes.Peers() {
		if p.Here {
			continue
		}
		running.Go(func() {
			defer func() {
				if v := recover(); v != nil {
					f.nodes.operators.Panicked("the feed "+f.name+" of another node", v)
				}
			}()
			f.follow(ctx, p.ID, func() I {
				mu.Lock()
				defer mu.Unlock()
				return in(p.Name)
			}, func(v O) error {
				mu.Lock()
				defer mu.Unlock()
				return consume(p.Name, v)
			})
		})
	}
}

// From calls consume for the values of the node with a name, such as Request.Find returns, and does
// not retry. An unknown name stands for this node.
func (f *Feed[I, O]) From(ctx context.Context, node string, in I, consume func(O) error) error {
	all := f.nodes.Peers()
	i := slices.IndexFunc(all, func(p peer.Peer) bool { return p.Name == node })
	if i < 0 || all[i].Here {
		return f.produce(ctx, in, consume)
	}
	_, err := f.receive(ctx, &all[i], in, consume)
	return err
}

// follow consumes the feed of another node, and requests it again after a pause when the connection
// is lost. It returns when the feed is done, the node is removed, or ctx ends.
func (f *Feed[I, O]) follow(ctx context.Context, id uint64, in func() I, consume func(O) error) {
	for ctx.Err() == nil {
		all := f.nodes.Peers()
		i := slices.IndexFunc(all, func(p peer.Peer) bool { return p.ID == id })
		if i < 0 {
			return // The node was removed.
		}
		// A failure of one node is not reported, so that the feeds of the others go on.
		if done, _ := f.receive(ctx, &all[i], in(), consume); done {
			return
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
		}
	}
}

// receive requests the feed of another node once, and calls consume for each value. done is false
// if a retry may help: the connection has failed, or the node had an internal error.
func (f *Feed[I, O]) receive(
	ctx context.Context, from *peer.Peer, in I, consume func(O) error,
) (done bool, err error) {
	// An error that the node has answered itself is a Problem, with an HTTP status. Below 500 it
	// refuses the request, and would do so again.
	body, err := send(ctx, f.nodes, from, f.name, in)
	if err != nil {
		p, answered := errors.AsType[*problem.Problem](err)
		return answered && p.Status < http.StatusInternalServerError, err
	}
	defer body.Close()
	for d := json.NewDecoder(body); ; {
		var v O
		if err := d.Decode(&v); errors.Is(err, io.EOF) {
			return true, nil
		} else if err != nil {
			return false, err
		}
		if err := consume(v); err != nil {
			return true, err
		}
	}
}
