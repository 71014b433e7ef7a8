package bulk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

// Order says what a job is to do. A token is valid only for the Order that was previewed.
type Order struct {
	Kind string // the action, such as "sessions.remove"
	What string // the selection: all that decides what belongs to it, such as a query
	By   string // the operator
}

func (o Order) order() Order { return o }

// Work is what a job does: a [Bulk].
type Work interface {
	order() Order
	undo() string
	// names returns the names of all things in the selection.
	names() iter.Seq[string]
	err() error
	// run does the work, until ctx ends or a Stop comes. It does no more than most things. It calls
	// report after each step.
	run(ctx context.Context, perSecond, most int, report func(step)) error
}

// step is what a job has done at once.
type step struct {
	n, skipped int
	name       string // of the first thing
	err        error
}

// A Bulk is an action for each thing of a selection.
type Bulk[T any] struct {
	Order
	// Items returns the selection. It is called for the preview, and again for the job. The loop
	// may take as long as the job.
	Items func() iter.Seq[T]
	// Err returns why the last loop over Items has ended early, or nil. It may be nil.
	Err  func() error
	Name func(T) string // as operators know the thing
	// Do does the action for one or more things. It returns how many of them needed no action any
	// more. If it returns an error, all of them count as failed. The job goes on, unless the error
	// is a Stop.
	Do func(ctx context.Context, items []T) (skipped int, err error)
	// Batch is how many things Do can get at once; 0 is 1. It gets fewer if that many would take
	// longer than a tenth of a second.
	Batch int
	Undo  string // see Status.Undo
}

var _ Work = Bulk[int]{}

// Stop is an error of Bulk.Do that ends the job.
type Stop struct{ Err error }

// Error implements error.
func (s Stop) Error() string { return s.Err.Error() }

// Unwrap returns Err.
func (s Stop) Unwrap() error { return s.Err }

func (b Bulk[T]) undo() string { return b.Undo }

func (b Bulk[T]) err() error {
	if b.Err == nil {
		return nil
	}
	return b.Err()
}

func (b Bulk[T]) names() iter.Seq[string] {
	return func(yield func(string) bool) {
		for item := range b.Items() {
			if !yield(b.Name(item)) {
				return
			}
		}
	}
}

func (b Bulk[T]) run(
	ctx context.Context, perSecond, most int, report func(step),
) error {
	batch := make([]T, 0, min(max(b.Batch, 1), max(perSecond/10, 1)))
	var next time.Time // when the next batch may begin
	do := func() error {
		if len(batch) == 0 {
			return nil
		}
		if !clock.Sleep(ctx, time.Until(next)) {
			return ctx.Err()
		}
		next = time.Now().Add(time.Duration(len(batch)) * time.Second / time.Duration(perSecond))
		skipped, err := b.Do(ctx, batch)
		if err != nil && ctx.Err() != nil {
			return ctx.Err()
		}
		report(step{len(batch), skipped, b.Name(batch[0]), err})
		clear(batch)
		batch = batch[:0]
		if stop := (Stop{}); errors.As(err, &stop) {
			return err
		}
		return ctx.Err()
	}
	n := 0
	for item := range b.Items() {
		if n++; n > most {
			return cmp.Or(do(), errLeft)
		}
		if batch = append(batch, item); len(batch) == cap(batch) {
			if err := do(); err != nil {
				return err
			}
		}
	}
	return cmp.Or(do(), b.err())
}

// errLeft ends a job whose selection has grown while it ran.
var errLeft = fmt.Errorf("%w; preview again to see what is left", ErrGrown)

// maxTotal is more than any selection has.
const maxTotal = 1 << 30

// most returns how many things a job may do if an operator has seen n of them. Clients come and go,
// so it is a little more.
func most(n int) int { return n + n/10 + 10 }

// look counts the selection, up to one more than most, and returns the first names.
func look(ctx context.Context, w Work, most int) (n int, examples []string, err error) {
	for name := range w.names() {
		if n < MaxExamples {
			examples = append(examples, name)
		}
		if n++; n > most {
			break
		}
		if n%1024 == 0 && ctx.Err() != nil {
			return 0, nil, ctx.Err()
		}
	}
	return n, examples, w.err()
}
