package delayed

import (
	"context"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/sizes"
)

// maxOpenBytes limits the size of the Units that wait for the store at one time.
const maxOpenBytes = 4 << 20

// maxOpenUnits is how many Units may wait for the store at one time.
func maxOpenUnits() int { return sizes.Choose("open units", 256, 1) }

// writes commits Units without waiting for each, so that they share the syncs of the store.
type writes struct {
	ctx     context.Context
	log     *broker.Log
	results chan error
	// open is the number of Units whose result has not been received, and bytes is their size.
	open  int
	bytes int64
}

func newWrites(ctx context.Context, l *broker.Log) *writes { return &writes{ctx: ctx, log: l} }

// commit commits a Unit that publishes nothing, so the broker does not refuse it.
func (w *writes) commit(u broker.Unit) error {
	if err := w.makeRoom(); err != nil {
		return err
	}
	return w.try(u)
}

// makeRoom waits for the open Units if they have reached a limit. It must precede try.
func (w *writes) makeRoom() error {
	if w.open < maxOpenUnits() && w.bytes < maxOpenBytes {
		return w.ctx.Err()
	}
	return w.wait()
}

// try begins to commit a Unit. After an error nothing of it was done.
func (w *writes) try(u broker.Unit) error {
	if w.results == nil {
		w.results = make(chan error, maxOpenUnits())
	}
	results := w.results
	if err := w.log.Commit(u, func(err error) { results <- err }); err != nil {
		return err
	}
	w.open++
	for i := range u.Settle {
		w.bytes += u.Settle[i].Message.Size()
	}
	return nil
}

// wait returns when all Units are durable, or with the first error.
func (w *writes) wait() error {
	for w.open > 0 {
		select {
		case err := <-w.results:
			w.open--
			if err != nil {
				return err
			}
		case <-w.ctx.Done():
			return w.ctx.Err()
		}
	}
	w.bytes = 0
	return nil
}
