package feed

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/stream"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// idleTime is how long Next waits for a message. Then the broker can store how far the reader has
// come among the messages of other topics.
const idleTime = 10 * time.Second

// reader is the broker.FeedReader of one subscription.
type reader struct {
	*request
	prologue *prologue // It is nil once it is read.
	from     *stream.Reader
	hide     func()
}

// errNewFilters makes the broker open the feed again, and ask for the rights to its filters.
var errNewFilters = errors.New("the filters of the stream have changed")

// Next implements broker.FeedReader.
func (r *reader) Next(ctx context.Context, limit int) (broker.FeedPage, error) {
	idle, cancel := context.WithTimeout(ctx, idleTime)
	defer cancel()
	page, err := r.nextPage(idle, limit)
	switch {
	case r.hasNewFilters():
		return broker.FeedPage{}, errNewFilters
	case errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil:
		return broker.FeedPage{}, r.checkStillCovered()
	case errors.Is(err, stream.ErrDeleted):
		return broker.FeedPage{}, errUnknownHere // The next Open finds out whether it is retired.
	case err != nil:
		return broker.FeedPage{}, withCode(err)
	}
	entries := slices.DeleteFunc(page.Entries, func(e stream.Entry) bool {
		m := e.Message
		hasExpired := m.Expires != 0 &&
			r.streams.Catalog.Broker.AgeOf(m.Accepted).Milliseconds() >= m.Expires-m.Accepted
		return hasExpired || !r.selects(m.Topic)
	})
	return broker.FeedPage{Messages: r.messagesOf(entries), Missed: page.Missed}, nil
}

var errTopicsMoved = refusal("another stream has the topics of this filter now: subscribe again")

// checkStillCovered ends a subscription that has read all that its stream has, if its topics have
// moved to another stream.
func (r *reader) checkStillCovered() error {
	now := r.streams.Find(r.stream.Tenant, r.stream.Name)
	if r.namesStream || now == nil || stream.Covers(now, r.filterInTenant()) ||
		r.covering(r.selection.PerTopic > 0) == nil {
		return nil
	}
	return errTopicsMoved
}

// hasNewFilters reports whether the subscription stands for other filters than it was allowed.
func (r *reader) hasNewFilters() bool {
	if !r.isWhole {
		return false
	}
	now := r.streams.Find(r.stream.Tenant, r.stream.Name)
	return now != nil && !slices.Equal(now.Filters, r.stream.Filters)
}

// selects reports whether a topic matches one of the subscription's filters. A stream also has the
// messages of filters that it had earlier.
func (r *reader) selects(name string) bool {
	return !r.isWhole || slices.ContainsFunc(r.filters, func(filter string) bool {
		return topic.Match(filter, name)
	})
}

func (r *reader) messagesOf(entries []stream.Entry) []*store.Message {
	if r.client.Version >= mqtt.V5 {
		return withProperties(entries, r.mount)
	}
	messages := make([]*store.Message, len(entries))
	for i := range entries {
		messages[i] = entries[i].Message
	}
	return messages
}

// Cursor implements broker.FeedReader.
func (r *reader) Cursor() []byte {
	// It has only numbers and strings.
	text, _ := cursorVersion.Marshal(storedCursor{r.from.Cursor(), r.offset, r.prologue.stored()})
	return text
}

// Close implements broker.FeedReader.
func (r *reader) Close() { r.hide() }
