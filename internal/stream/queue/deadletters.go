package queue

import (
	"context"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/store"
)

// A queue keeps at most maxDeadLetters, with at most one part in deadShare of its max_bytes. Beyond
// that the oldest ones are dropped, and counted.
const (
	maxDeadLetters = part.MaxDeadLetters
	deadShare      = 10
)

// deadLetters is the open log of a queue's dead letters.
type deadLetters struct {
	queue  *catalog.Queue
	log    *broker.Log
	counts *counts
	// turn has an element while somebody settles letters, because each may be settled only once.
	turn chan struct{}
}

func newDeadLetters(q *catalog.Queue, l *broker.Log, n *counts) *deadLetters {
	return &deadLetters{queue: q, log: l, counts: n, turn: make(chan struct{}, 1)}
}

// run keeps the letters within their limits until ctx ends, or the log fails.
func (d *deadLetters) run(ctx context.Context) error {
	for {
		newest := d.log.Size().Newest
		if err := d.trim(ctx); err != nil {
			return err
		}
		if err := d.log.Await(ctx, newest); err != nil {
			return err
		}
	}
}

// hasTooMany reports whether a size is beyond the limits. The newest letter always stays.
func (d *deadLetters) hasTooMany(size broker.LogSize) bool {
	return size.Messages > maxDeadLetters ||
		size.Messages > 1 && size.Bytes > d.queue.MaxBytes/deadShare
}

func (d *deadLetters) trim(ctx context.Context) error {
	leave, err := sharded.Enter(ctx, d.turn)
	if err != nil {
		return err
	}
	defer leave()
	for size := d.log.Size(); d.hasTooMany(size); size = d.log.Size() {
		found, err := d.log.Read(wholeLog(0), make([]store.Delivery, 0, readAtOnce()))
		if err != nil || len(found) == 0 {
			return err
		}
		n := 0
		for ; n < len(found) && d.hasTooMany(size); n++ {
			size.Messages--
			size.Bytes -= d.log.SizeOf(found[n].Message)
		}
		if err := part.CommitAndWait(d.log, broker.Unit{Settle: found[:n]}); err != nil {
			return err
		}
		d.counts.droppedLetters.Add(int64(n))
	}
	return nil
}

// QueueLetter is a dead letter as the API shows it.
//
//nolint:revive // The name is that of its schema in the API.
type QueueLetter struct {
	ID       uint64    `json:"id"`
	Topic    string    `json:"topic"`
	Payload  []byte    `json:"payload_base64"`
	Client   string    `json:"client,omitempty" doc:"the client id of the publisher"`
	User     string    `json:"user,omitempty"`
	Time     time.Time `json:"time" doc:"when it was published"`
	Failed   time.Time `json:"failed" doc:"when it became a dead letter"`
	Attempts int       `json:"attempts"`
	Cause    string    `json:"cause"`
}

// lettersPerPage is the most letters that list returns.
const lettersPerPage = 20

// list returns the first letters after the one with an id.
func (d *deadLetters) list(after uint64) ([]QueueLetter, error) {
	found, err := d.log.Read(wholeLog(after), make([]store.Delivery, 0, lettersPerPage))
	if err != nil {
		return nil, err
	}
	all := make([]QueueLetter, 0, len(found))
	for _, stored := range found {
		m, head, err := openLetter(stored.Message)
		if err != nil {
			return nil, err
		}
		all = append(all, QueueLetter{
			ID: stored.Ordinal, Topic: strings.TrimPrefix(m.Topic, d.queue.Mount),
			Payload: append([]byte{}, m.Payload...), Client: m.ClientID, User: m.Username,
			Time: m.AcceptedAt(), Failed: time.UnixMilli(head.Failed), Attempts: head.Attempts,
			Cause: head.Cause,
		})
	}
	return all, nil
}

// take removes the letter with an id, or for 0 all that are there now, and returns their number. If
// retry is true, the same transaction puts them at the end of the queue.
func (d *deadLetters) take(ctx context.Context, id uint64, retry bool) (int, error) {
	leave, err := sharded.Enter(ctx, d.turn)
	if err != nil {
		return 0, err
	}
	defer leave()
	span := store.Span{To: d.log.Size().Newest}
	if id != 0 {
		span = store.Span{After: id - 1, To: id}
	}
	var again func(*store.Message) []*store.Message
	if retry {
		again = func(letter *store.Message) []*store.Message {
			return []*store.Message{readdress(letter, retryTopic(d.queue))}
		}
	}
	next := func(int) ([]store.Delivery, error) {
		if ctx.Err() != nil {
			return nil, nil // The caller asks again for the rest.
		}
		return d.log.Read(span, make([]store.Delivery, 0, readAtOnce()))
	}
	return part.TakeDeadLetters(d.log, next, again)
}
