package queue

import (
	"context"
	"errors"
	"net/http"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/store"
)

// questions are what a node asks the owner of a queue. They are not those of package sharded,
// because a pull that waits for messages would take one of the few places there.
type questions struct {
	nodes  *fanout.Nodes
	pull   *fanout.Request[pull, loans]
	report *fanout.Request[report, struct{}]
}

// memberID identifies a member among those of all nodes.
type memberID struct {
	Reporter uint64 `json:"reporter"` // It is random, and the same for the members of one node.
	Number   uint64 `json:"number"`
}

// pull asks for messages. The dispatcher answers when it has some, or after pullPatience.
type pull struct {
	Queue  string   `json:"queue"`
	Member memberID `json:"member"`
	Client string   `json:"client"`
	Node   string   `json:"node"`
	Limit  int      `json:"limit"`
}

// loans is the answer to a pull.
type loans struct {
	// Epoch is random for each dispatcher. Ordinals may come again after a crash, so a dispatcher
	// ignores the outcomes of another one's loans.
	Epoch    uint64        `json:"epoch"`
	Messages []lentMessage `json:"messages"`
	// Filter is that of the queue, as the owner has it. It is empty before level 8.
	Filter string `json:"filter,omitempty"`
}

// lentMessage is a store.Message that survives as JSON, with its ordinal.
type lentMessage struct {
	Ordinal    uint64 `json:"ordinal"`
	Topic      string `json:"topic"`
	Payload    []byte `json:"payload"`
	Properties []byte `json:"properties,omitempty"`
	Accepted   int64  `json:"accepted"`
	Expires    int64  `json:"expires,omitempty"`
	ClientID   string `json:"client,omitempty"`
	Username   string `json:"user,omitempty"`
	Listener   string `json:"listener,omitempty"`
}

func lend(ordinal uint64, m *store.Message) lentMessage {
	return lentMessage{
		Ordinal: ordinal, Topic: m.Topic, Payload: m.Payload, Properties: m.Properties,
		Accepted: m.Accepted, Expires: m.Expires, ClientID: m.ClientID, Username: m.Username,
		Listener: m.ListenerName(),
	}
}

func (l *lentMessage) message() *store.Message {
	return &store.Message{
		Topic: l.Topic, Payload: l.Payload, Properties: l.Properties, Accepted: l.Accepted,
		Expires: l.Expires, ClientID: l.ClientID, Username: l.Username, Listener: l.Listener,
		QoS: 1,
	}
}

// report tells the dispatcher about the members of one node. It may be repeated.
type report struct {
	Queue    string    `json:"queue"`
	Reporter uint64    `json:"reporter"`
	Outcomes []outcome `json:"outcomes"`
	// All members with a number up to Newest have left, except those in Members.
	Newest  uint64   `json:"newest"`
	Members []uint64 `json:"members"`
}

// outcome says what has become of a loan. Without the last three fields it was acknowledged.
type outcome struct {
	Epoch       uint64 `json:"epoch"`
	Ordinal     uint64 `json:"ordinal"`
	Member      uint64 `json:"member"`
	Code        byte   `json:"code,omitempty"` // The member has answered with this error.
	Undelivered bool   `json:"undelivered,omitempty"`
	Unconfirmed bool   `json:"unconfirmed,omitempty"` // It was sent at QoS 0.
}

// errNotOpen is the error of a node that does not run a queue now.
var errNotOpen = admin.NewProblem(http.StatusServiceUnavailable, "unavailable",
	"the queue is not open now: try again in a moment")

func (s *Queues) addQuestions(m *fanout.Nodes) {
	s.asks.nodes = m
	s.asks.pull = fanout.AddInternal(m, "queue-pull",
		func(ctx context.Context, p pull) (loans, error) {
			d := lookUp(s, s.dispatchers, p.Queue)
			if d == nil {
				return loans{}, errNotOpen
			}
			return d.pull(ctx, p)
		})
	s.asks.report = fanout.AddInternal(m, "queue-report",
		func(ctx context.Context, r report) (struct{}, error) {
			d := lookUp(s, s.dispatchers, r.Queue)
			if d == nil {
				return struct{}{}, errNotOpen
			}
			return struct{}{}, d.report(ctx, r)
		})
}

// askOwner asks the node that owns a queue, once.
func askOwner[I, O any](
	ctx context.Context, q *catalog.Queue, question *fanout.Request[I, O], in I,
) (out O, _ error) {
	out, err := question.SendToOwner(ctx, q.Log, in)
	if _, isProblem := errors.AsType[*admin.Problem](err); isProblem {
		return out, err
	}
	if err != nil {
		return out, errNotOpen
	}
	return out, nil
}
