package queue

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

const prefix = "$queue/"

// source is the broker.FeedSource of the queues.
type source struct{ *Queues }

// Reserves implements broker.FeedSource.
func (s source) Reserves(tenant, name string) bool {
	return strings.HasPrefix(name, prefix) && len(s.catalog.QueuesOf(tenant)) > 0
}

// Find implements broker.FeedSource.
func (s source) Find(r broker.FeedRequest) (*broker.Feed, error) {
	tenant := r.Client.TenantName()
	if group, filter, shared := topic.SplitShare(r.Filter); shared {
		q := s.catalog.Queue(tenant, group)
		if q == nil || q.Filters[0] != r.MountPoint+filter {
			return nil, nil
		}
		return s.feed(q, prefix+group+"/"+filter, r)
	}
	rest, ok := strings.CutPrefix(r.Filter, prefix)
	if !ok || !r.Resumed && !s.Reserves(tenant, r.Filter) {
		return nil, nil
	}
	name, filter, hasFilter := strings.Cut(rest, "/")
	q := s.catalog.Queue(tenant, name)
	if q == nil && r.Resumed && tenant == "" {
		return s.awaitedFeed(name, r.Filter), nil
	}
	if q == nil || !strings.HasPrefix(q.Filters[0], r.MountPoint) {
		return nil, errNoQueue(name)
	}
	if hasFilter && q.Filters[0] != r.MountPoint+filter {
		return nil, fmt.Errorf("the queue %s has another filter: subscribe to $queue/%[1]s: %w",
			name, mqtt.TopicFilterInvalid)
	}
	return s.feed(q, r.Filter, r)
}

func errNoQueue(name string) error {
	return fmt.Errorf("there is no queue %.64q: expected $queue/NAME or "+
		"$queue/NAME/FILTER with the name of a queue: %w", name, mqtt.TopicFilterInvalid)
}

// returnPoll is how often a member looks whether its retired queue is back.
const returnPoll = 250 * time.Millisecond

// awaitedFeed returns the feed of a member whose queue this node does not define. It keeps the
// subscription for as long as the queue is retired, or another node has it.
func (s source) awaitedFeed(name, filter string) *broker.Feed {
	open := func(ctx context.Context, _ []byte) (broker.FeedReader, error) {
		isBack := func() bool { return s.catalog.Queue("", name) != nil }
		ofFile := catalog.Entry{Name: name}
		if !s.logs.Exists(ctx, catalog.QueueIDs+ofFile.Key()+"/") && !isBack() {
			return nil, errNoQueue(name)
		}
		clock.Poll(ctx, returnPoll, isBack)
		return nil, errChanged
	}
	return &broker.Feed{Filter: filter, Acknowledged: true, Open: open}
}

func (s source) feed(q *catalog.Queue, filter string, r broker.FeedRequest) (*broker.Feed, error) {
	client, confirms := r.Client.ID, r.QoS > 0
	if !confirms && !q.Definition.AcceptsQoS0() {
		return nil, fmt.Errorf("the queue %s needs members that acknowledge, or it would lose the "+
			"jobs that they do not finish: subscribe at QoS 1: %w", q.Name, mqtt.TopicFilterInvalid)
	}
	open := func(context.Context, []byte) (broker.FeedReader, error) {
		m, err := s.join(q, client)
		if err != nil {
			return nil, err
		}
		m.confirms = confirms
		return m, nil
	}
	return &broker.Feed{Filter: filter, Filters: q.Filters, Acknowledged: true, Open: open}, nil
}

// member is the broker.FeedReader of one subscription.
type member struct {
	reporter *reporter
	queue    *catalog.Queue
	number   uint64
	client   string
	confirms bool      // It is false at QoS 0.
	start    slowStart // It applies at QoS 0.
}

// errChanged makes the broker find the queue again, and ask for the rights to its filter.
var errChanged = errors.New("the queue was changed or deleted")

// isCurrent reports whether the queue still has the filter that the member was allowed to read,
// and accepts its QoS.
func (m *member) isCurrent() bool {
	now := m.reporter.queues.catalog.Queue(m.queue.Tenant, m.queue.Name)
	return now != nil && now.Generation == m.queue.Generation &&
		slices.Equal(now.Filters, m.queue.Filters) && (m.confirms || now.Definition.AcceptsQoS0())
}

// Next implements broker.FeedReader. After an error the broker closes the member, so messages whose
// answer was lost return to the queue.
func (m *member) Next(ctx context.Context, limit int) (broker.FeedPage, error) {
	s := m.reporter.queues
	if !m.confirms {
		limit = min(limit, m.start.await(ctx))
	}
	if !m.isCurrent() {
		return broker.FeedPage{}, errChanged
	}
	got, err := askOwner(ctx, m.queue, s.asks.pull, pull{
		Queue: m.queue.Key(), Member: memberID{m.reporter.id, m.number}, Client: m.client,
		Node: m.reporter.node, Limit: limit,
	})
	if err != nil {
		return broker.FeedPage{}, err
	}
	if got.Filter != "" && got.Filter != m.queue.Filters[0] { // One of the nodes is behind.
		return broker.FeedPage{}, errChanged
	}
	m.start.spend(len(got.Messages))
	messages := make([]*store.Message, len(got.Messages))
	ordinals := make([]uint64, len(got.Messages))
	for i := range got.Messages {
		messages[i], ordinals[i] = got.Messages[i].message(), got.Messages[i].Ordinal
	}
	epoch := got.Epoch
	done := func(index int, err error) {
		code, refused := errors.AsType[mqtt.ReasonCode](err)
		m.reporter.add(outcome{
			Epoch: epoch, Ordinal: ordinals[index], Member: m.number, Code: byte(code),
			Undelivered: err != nil && !refused, Unconfirmed: err == nil && !m.confirms,
		})
	}
	return broker.FeedPage{Messages: messages, Done: done}, nil
}

// Cursor implements broker.FeedReader. A member has no position.
func (*member) Cursor() []byte { return nil }

// Close implements broker.FeedReader.
func (m *member) Close() { m.reporter.leave(m.number) }
