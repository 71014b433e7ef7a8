package queue

import (
	"context"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/store"
)

// purgeTime is how long one purge holds up the members.
const purgeTime = time.Second

// purged is the result of one purge.
type purged struct {
	Count int  `json:"count"`
	More  bool `json:"more,omitempty" doc:"the time was over before the end of the queue: repeat the request"`
}

// purge removes the messages that no member has. Any goroutine may call it.
func (d *dispatcher) purge(ctx context.Context) (purged, error) {
	answer := make(chan purged, 1)
	if err := submit(ctx, d, d.purges, answer); err != nil {
		return purged{}, err
	}
	select {
	case result := <-answer:
		return result, nil
	case <-d.ended:
		return purged{}, errNotOpen
	}
}

// answerPurge removes messages for purgeTime at most.
func (d *dispatcher) answerPurge(ctx context.Context, answer chan<- purged) error {
	result, began := purged{More: true}, time.Now()
	span := store.Span{To: d.log.Size().Newest}
	for result.More && ctx.Err() == nil && time.Since(began) < purgeTime {
		found, err := d.log.Read(span, make([]store.Delivery, 0, purgeAtOnce))
		if err != nil {
			return err
		}
		for _, stored := range found {
			if d.finishUnlessLent(stored.Ordinal) {
				result.Count++
			}
			span.After = stored.Ordinal
		}
		if err := d.settle(); err != nil {
			return err
		}
		result.More = len(found) > 0 && span.After < span.To
	}
	if err := part.CommitAndWait(d.log, broker.Unit{Sync: true}); err != nil {
		return err
	}
	answer <- result
	return nil
}

// purgeAtOnce is the most messages that share the transactions of a purge.
const purgeAtOnce = 4096
