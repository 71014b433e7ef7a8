package queue

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
)

// This file has the operations on the messages that wait in a queue.

// PeekedMessage is a message of a queue, as the API shows it.
type PeekedMessage struct {
	ID      uint64    `json:"id"`
	Topic   string    `json:"topic"`
	Payload []byte    `json:"payload_base64"`
	Client  string    `json:"client,omitempty" doc:"the client id of the publisher"`
	User    string    `json:"user,omitempty"`
	Time    time.Time `json:"time" doc:"when it was queued"`
}

type peekQuery struct {
	Named
	After uint64 `query:"after" doc:"the id of the last message of the previous page"`
}

type peekedMessages struct {
	Body struct {
		Items []PeekedMessage `json:"items" nullable:"false" doc:"at most 20, including those in flight"`
	}
}

type peekRequest struct {
	Queue string `json:"queue"`
	After uint64 `json:"after"`
}

func (r *routes) peekHere(_ context.Context, in peekRequest) ([]PeekedMessage, error) {
	d := lookUp(r.Queues, r.dispatchers, in.Queue)
	if d == nil {
		return nil, errNotOpen
	}
	found, err := d.log.Read(wholeLog(in.After), make([]store.Delivery, 0, lettersPerPage))
	if err != nil {
		return nil, admin.NewProblem(http.StatusInternalServerError, "unreadable",
			"the messages cannot be read: "+err.Error())
	}
	all := make([]PeekedMessage, 0, len(found))
	for _, stored := range found {
		m := original(stored.Message)
		all = append(all, PeekedMessage{
			ID: stored.Ordinal, Topic: strings.TrimPrefix(m.Topic, d.queue.Mount),
			Payload: append([]byte{}, m.Payload...), Client: m.ClientID, User: m.Username,
			Time: clock.Date(d.acceptedAt(stored.Message)).UTC().Round(time.Millisecond),
		})
	}
	return all, nil
}

func (r *routes) peek(ctx context.Context, in *peekQuery) (*peekedMessages, error) {
	q, err := r.find(&in.Named)
	if err != nil {
		return nil, err
	}
	out := new(peekedMessages)
	out.Body.Items, err = askOwner(ctx, q, r.peeking, peekRequest{q.Key(), in.After})
	return out, err
}

type purgedQueue struct{ Body purged }

func (r *routes) purgeHere(ctx context.Context, key string) (purged, error) {
	d := lookUp(r.Queues, r.dispatchers, key)
	if d == nil {
		return purged{}, errNotOpen
	}
	return d.purge(ctx)
}

func (r *routes) purge(ctx context.Context, in *Named) (*purgedQueue, error) {
	q, err := r.find(in)
	if err != nil {
		return nil, err
	}
	result, err := askOwner(ctx, q, r.purging, q.Key())
	admin.Note(ctx, slog.String("name", in.Name), slog.Int("count", result.Count))
	return &purgedQueue{result}, err
}
