package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
	"github.com/uniomq/unio/internal/stream"
)

const (
	// maxAggregations is how many queries with aggregates a node works on at once.
	maxAggregations = 4
	// The groups of one, and again the text of its rows, may take one share of memory_limit, and at
	// most maxGroupBytes.
	groupShares, maxGroupBytes = 64, 8 << 20
	// rowsTime is how long the rows may take, after all messages are read.
	rowsTime = 5 * time.Second
	// maxFailureBytes is the length of the text in the header Unio-Failure.
	maxFailureBytes = 400
)

// aggregateQuery is a query with aggregates. Its pages are empty until it has read the whole range,
// and the last one has all rows. So no client can take a part for the whole.
type aggregateQuery struct {
	parameters messagesQuery // They lack the cursor.
	key        string        // This is the key of the stream.
	tenant     string
	reader     *stream.Reader
	groups     stream.Aggregation

	unread  []stream.Entry // The reader has passed these, and the groups lack them.
	isAtEnd bool           // The reader has passed all messages.
	missed  int64
	failed  int64
	failure string // This says why the first message has failed.
	cut     stream.Cut
	// erasures is what the reader has said of them before its first message.
	erasures uint64
}

// aggregate returns the next page of a query with aggregates. groups is for its first page.
func (s *routes) aggregate(
	ctx context.Context, in *messagesQuery, q *query, groups stream.Aggregation,
) (*page, error) {
	if in.Last > 0 {
		return nil, admin.Invalid("query.last", "expected from and to, or per_topic, to choose "+
			"the messages of a statement with aggregates")
	}
	tenant := q.stream.Tenant
	if err := acquire(ctx, &s.aggregations, tenant, time.Now().Add(rowsTime)); err != nil {
		return nil, err
	}
	defer s.aggregations.Release(tenant)
	a, err := s.openAggregate(ctx, in, q, groups)
	if err != nil {
		return nil, Problem(err)
	}
	maxBytes := fairbuf.Share(s.Catalog.MemoryLimit(), groupShares, maxGroupBytes)
	if err := a.read(ctx, q, time.Now().Add(s.aggregateTime), maxBytes); err != nil {
		return nil, Problem(err)
	}
	table := newRows(in.Format, a.groups.Columns())
	out := &page{ContentType: table.contentType(), Aggregated: "true"}
	if !a.isAtEnd || len(a.unread) > 0 {
		out.Cursor = s.paused.add(a)
		return out, nil
	}
	if err := a.checkNothingErased(ctx); err != nil {
		return nil, err
	}
	if err := a.writeRows(ctx, table, maxBytes); err != nil {
		return nil, err
	}
	out.Body, out.Missed = table.bytes(), a.missed
	out.Skipped, out.Failed = a.groups.Skipped(), a.failed
	out.Failure = url.PathEscape(strings.ToValidUTF8(a.failure, "?"))
	out.setCut(a.cut)
	return out, nil
}

// openAggregate begins a query, or continues the one of the request's cursor.
func (s *routes) openAggregate(
	ctx context.Context, in *messagesQuery, q *query, groups stream.Aggregation,
) (a *aggregateQuery, err error) {
	parameters := *in
	parameters.Cursor = ""
	if in.Cursor != "" {
		a = s.paused.take(in.Cursor, q.stream.Key())
		if a == nil || a.parameters != parameters {
			return nil, admin.Invalid("query.cursor", "the cursor of a statement with aggregates "+
				"works once, for a minute, with the same parameters, and at the node that has "+
				"sent it: begin again without a cursor")
		}
		return a, nil
	}
	sel := q.selection
	sel.Reverse = false // The order applies to the rows.
	if sel.Filter == "" {
		sel.Filter = groups.Filter()
	}
	a = &aggregateQuery{
		parameters: parameters, key: q.stream.Key(), tenant: q.stream.Tenant, groups: groups,
	}
	a.reader, err = s.NewReader(ctx, q.stream, sel, stream.Start{})
	if err == nil {
		a.erasures, err = a.reader.Erasures(ctx)
	}
	wantsOnlyLast := sel.From == 0 && sel.To == 0 && sel.PerTopic > 0
	if err == nil && !wantsOnlyLast {
		a.cut, err = a.reader.Cut(ctx)
	}
	return a, err
}

// checkNothingErased refuses groups that may have values of messages which are erased by now.
func (a *aggregateQuery) checkNothingErased(ctx context.Context) error {
	erasures, err := a.reader.Erasures(ctx)
	if err == nil && erasures != a.erasures {
		return admin.NewProblem(http.StatusConflict, "messages_erased",
			"messages of the stream were erased during the query: begin again without a cursor")
	}
	return Problem(err)
}

// read adds messages to the groups, until there are no more or a deadline has passed.
func (a *aggregateQuery) read(
	ctx context.Context, q *query, deadline time.Time, maxBytes int,
) error {
	for len(a.unread) > 0 || !a.isAtEnd {
		if len(a.unread) == 0 {
			found, err := a.reader.Next(ctx, readLimit, false)
			if err != nil {
				return err
			}
			a.unread, a.isAtEnd, a.missed = found.Entries, found.End, a.missed+found.Missed
		} else {
			a.add(ctx, q.stream.Mount, &a.unread[0])
			a.unread = a.unread[1:]
		}
		if a.groups.Size() > maxBytes {
			return tooManyGroups(maxBytes)
		}
		if ctx.Err() != nil || time.Now().After(deadline) {
			return ctx.Err()
		}
	}
	return nil
}

func (a *aggregateQuery) add(ctx context.Context, mount string, e *stream.Entry) {
	m := *e.Message
	m.Accepted = e.Time
	err := a.groups.Add(ctx, &m, e.Offset.String())
	if err == nil {
		return
	}
	a.failed++
	if a.failure == "" {
		name := clip.End(strings.TrimPrefix(m.Topic, mount), clip.Name)
		a.failure = clip.End(name+": "+err.Error(), maxFailureBytes)
	}
}

func (a *aggregateQuery) writeRows(ctx context.Context, table *rows, maxBytes int) error {
	ctx, cancel := context.WithTimeout(ctx, rowsTime)
	defer cancel()
	table.writeHeader()
	err := a.groups.Rows(ctx, a.parameters.Order == "newest", func(values []string) error {
		table.add(values)
		if table.size() > maxBytes {
			return tooManyGroups(maxBytes)
		}
		return nil
	})
	if _, isWrong := errors.AsType[stream.StatementError](err); isWrong {
		return admin.Invalid("query.sql", err.Error())
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return admin.Invalid("query.sql", "the results take too long to compute: expected fewer "+
			"groups, or simpler expressions around the aggregates")
	}
	return err
}

func tooManyGroups(maxBytes int) error {
	return admin.NewProblem(http.StatusUnprocessableEntity, "answer_too_large", fmt.Sprintf(
		"the groups need more than %d KiB: choose a longer time_bucket, a shorter range or fewer "+
			"topics", maxBytes>>10))
}
