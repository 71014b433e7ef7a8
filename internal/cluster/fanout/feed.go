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

// A Feed is a function that every machine has under the same name, and that tells one thing after
// the other. What it gets and tells must survive as JSON.
type Feed[I, O any] struct {
	m    *Machines
	name string
	tell func(ctx context.Context, in I, say func(O) error) error
}

// AddFeed adds a feed with the function that tells what this machine knows. It returns when it has
// nothing more to tell, when ctx ends, or with the error of say. say must not keep what it gets.
func AddFeed[I, O any](
	m *Machines, name string, tell func(ctx context.Context, in I, say func(O) error) error,
) *Feed[I, O] {
	m.handle(name, reflect.TypeFor[I](), reflect.TypeFor[O](), func(w http.ResponseWriter, r *http.Request, in any) error {
		c, e, begun := http.NewResponseController(w), json.NewEncoder(w), false
		err := tell(r.Context(), *in.(*I), func(v O) error {
			begun = true
			return errors.Join(c.SetWriteDeadline(time.Now().Add(sendTime)), e.Encode(v), c.Flush())
		})
		if err != nil && begun {
			panic(http.ErrAbortHandler) // the other machine must not take it for the end
		}
		return err
	})
	return &Feed[I, O]{m, name, tell}
}

// again is the time after which a machine is asked again that has not answered.
const again = time.Second

// All calls hear for what all machines tell, with the name of the machine, until all have told
// everything, until ctx ends, or until hear returns an error. Without a cluster the name is empty.
// The rest is as for Others.
func (f *Feed[I, O]) All(
	ctx context.Context, in func(node string) I, hear func(node string, v O) error,
) error {
	here := ""
	if all := f.m.Peers(); len(all) > 0 {
		here = all[slices.IndexFunc(all, isHere)].Name
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var mu sync.Mutex // held while in or hear runs
	ask := func(node string) I {
		mu.Lock()
		defer mu.Unlock()
		return in(node)
	}
	heard := func(node string, v O) error {
		mu.Lock()
		defer mu.Unlock()
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		err := hear(node, v)
		if err != nil {
			cancel(err)
		}
		return err
	}
	var others sync.WaitGroup
	defer func() {
		cancel(nil)
		others.Wait()
	}()
	others.Go(func() { f.Others(ctx, ask, heard) })
	err := f.tell(ctx, ask(here), func(v O) error { return heard(here, v) })
	if err == nil {
		others.Wait()
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// Others is All without this machine. The calls of in and hear come one after the other. in returns
// what to ask a machine, each time that this begins: a machine that is lost is asked again until it
// is back.
func (f *Feed[I, O]) Others(
	ctx context.Context, in func(node string) I, hear func(node string, v O) error,
) {
	var mu sync.Mutex // held while in or hear runs
	var running sync.WaitGroup
	defer running.Wait()
	for _, p := range f.m.Peers() {
		if p.Here {
			continue
		}
		running.Go(func() {
			defer func() {
				if v := recover(); v != nil {
					f.m.operators.Panicked("the feed "+f.name+" of another node", v)
				}
			}()
			f.follow(ctx, p.ID, func() I {
				mu.Lock()
				defer mu.Unlock()
				return in(p.Name)
			}, func(v O) error {
				mu.Lock()
				defer mu.Unlock()
				return hear(p.Name, v)
			})
		})
	}
}

// From calls hear for what one machine tells, as All does. node is the name that Find has returned.
func (f *Feed[I, O]) From(ctx context.Context, node string, in I, hear func(O) error) error {
	all := f.m.Peers()
	i := slices.IndexFunc(all, func(p peer.Peer) bool { return p.Name == node })
	if i < 0 || all[i].Here {
		return f.tell(ctx, in, hear)
	}
	_, err := f.hear(ctx, &all[i], in, hear)
	return err
}

// follow hears another machine, and begins again when the connection is lost.
func (f *Feed[I, O]) follow(ctx context.Context, id uint64, in func() I, hear func(O) error) {
	for ctx.Err() == nil {
		all := f.m.Peers()
		i := slices.IndexFunc(all, func(p peer.Peer) bool { return p.ID == id })
		if i < 0 {
			return // it was removed
		}
		if done, _ := f.hear(ctx, &all[i], in(), hear); done {
			return
		}
		select {
		case <-time.After(again):
		case <-ctx.Done():
		}
	}
}

// hear reads what a machine tells. done says that there is nothing more to hear.
func (f *Feed[I, O]) hear(
	ctx context.Context, from *peer.Peer, in I, hear func(O) error,
) (done bool, err error) {
	body, err := send(ctx, f.m, from, f.name, in)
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
		if err := hear(v); err != nil {
			return true, err
		}
	}
}
