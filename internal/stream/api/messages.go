package api

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/stream"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/topic"
)

// A page ends after pageTime, or when its text has pageBytes.
const (
	pageTime  = 2 * time.Second
	pageBytes = 1 << 20
)

// Paging has the parameters that all requests for messages have.
type Paging struct {
	Named
	Filter string `query:"filter" maxLength:"65535" doc:"a topic filter"`
	Limit  int    `query:"limit" minimum:"1" maximum:"10000" default:"1000" doc:"of the lines of a page; it may have fewer, or none, although more follow"`
	Cursor string `query:"cursor" maxLength:"4096" doc:"the header Unio-Cursor of the previous page; the other parameters must stay the same"`
	Format string `query:"format" enum:"jsonl,csv" default:"jsonl" doc:"only the first page of CSV has a header"`
}

type messagesQuery struct {
	Paging
	Client   string `query:"client" maxLength:"65535" doc:"the client id of the publisher"`
	From     string `query:"from" maxLength:"64" doc:"a time in RFC 3339, a date in UTC, or before now such as -15m"`
	To       string `query:"to" maxLength:"64" doc:"the same; by default the time of the first page"`
	Last     int    `query:"last" minimum:"0" maximum:"10000" doc:"only the newest messages that match, oldest first"`
	PerTopic int    `query:"per_topic" minimum:"0" maximum:"10000" doc:"only the last messages of each topic of a history"`
	Order    string `query:"order" enum:"oldest,newest" default:"oldest" doc:"which message comes first"`
	SQL      string `query:"sql" maxLength:"65536" doc:"a statement as in a flow; each line then has one of its results. It may have count, min, max, avg, sum and GROUP BY"`
	Profile  string `query:"profile" enum:"emqx,aws" doc:"of the statement"`
}

type stateQuery struct {
	Paging
	At string `query:"at" maxLength:"64" doc:"a time in RFC 3339, a date in UTC, or before now such as -15m; by default now"`
}

type page struct {
	ContentType string `header:"Content-Type"`
	Cursor      string `header:"Unio-Cursor" doc:"is set if more messages may follow"`
	Missed      int64  `header:"Unio-Missed" doc:"how many messages were trimmed before this page reached them"`
	CutBefore   string `header:"Unio-Cut-Before" doc:"is set on the first page if the stream may lack a part of the range; it is complete from this time on"`
	CutQoS      string `header:"Unio-Cut-Qos" doc:"with Unio-Cut-Before, the QoS of the messages that may be missing: 0 or any"`

	Aggregated string `header:"Unio-Aggregated" doc:"is true for a statement with aggregates: only its last page has lines, and the other headers"`
	Skipped    int64  `header:"Unio-Skipped" doc:"how many values min, max, avg and sum have left out because they are not numbers"`
	Failed     int64  `header:"Unio-Failed" doc:"how many messages are missing from aggregates because the statement has failed for them"`
	Failure    string `header:"Unio-Failure" doc:"the topic and the error of the first of them, percent-encoded"`

	Body []byte
}

func (p *page) setCut(cut stream.Cut) {
	if cut.Before != 0 {
		p.CutBefore, p.CutQoS = stream.DateOf(cut.Before).Format(time.RFC3339Nano), cut.QoS()
	}
}

// withLines describes the body of a page.
func withLines(op huma.Operation) huma.Operation {
	op.Responses = map[string]*huma.Response{"200": {
		Description: "OK", Content: map[string]*huma.MediaType{jsonLines: {}, "text/csv": {}},
	}}
	return op
}

// continuation is the content of a cursor. It has the times, because they may be relative to the
// first page.
type continuation struct {
	stream.Cursor
	From int64 `json:"from,omitempty"`
	To   int64 `json:"to,omitempty"`
	// Wanted is how many of the last messages the reader, which goes back, has yet to find.
	Wanted int `json:"wanted,omitempty"`
}

func (c *continuation) encode() string {
	text, _ := json.Marshal(c) // It has only numbers and a string.
	return base64.RawURLEncoding.EncodeToString(text)
}

func decodeContinuation(cursor string, st *catalog.Stream) (*continuation, error) {
	c := new(continuation)
	text, err := base64.RawURLEncoding.DecodeString(cursor)
	if err != nil || json.Unmarshal(text, c) != nil || c.Stream != st.Key() ||
		len(c.Positions) != len(st.Logs) {
		return nil, admin.Invalid("query.cursor", "expected the header Unio-Cursor of a page of "+
			"this stream; if the stream was deleted meanwhile, begin again without a cursor")
	}
	return c, nil
}

// Range returns the times of two parameters or fields, which may be empty. place is where they are
// in the request, such as "query".
func Range(place, from, to string) (first, last int64, _ error) {
	first, err := parseTime(place+".from", from)
	if err != nil {
		return 0, 0, err
	}
	last, err = parseTime(place+".to", to)
	if err == nil && last != 0 && last < first {
		err = admin.Invalid(place+".to", "expected a time after from")
	}
	return first, last, err
}

func parseTime(field, text string) (int64, error) {
	if text == "" {
		return 0, nil
	}
	if date, ok := ParseDate(text, time.UTC); ok {
		return max(date.UnixMilli(), 1), nil // 0 means that there is no time.
	}
	at, err := stream.ParseTime(text)
	if err != nil {
		return 0, admin.Invalid(field, fmt.Sprintf("expected a time such as 2026-01-31, "+
			"2026-01-31T03:12:00Z, -15m or -7d, not %.80q", text))
	}
	return at, nil
}

// MountFilter checks a topic filter, which may be empty, and returns it as a Selection has it.
func MountFilter(st *catalog.Stream, field, filter string) (string, error) {
	if filter == "" {
		return "", nil
	}
	if err := topic.ValidFilter(filter); err != nil {
		return "", admin.Invalid(field, "expected a topic filter such as plant/#: "+err.Error())
	}
	return st.Mount + filter, nil
}

// query is the work on one page.
type query struct {
	streams   *stream.Streams
	stream    *catalog.Stream
	selection stream.Selection
	paging    *Paging
	deadline  time.Time

	reader    *stream.Reader
	statement stream.Statement // It is nil without SQL.
	seen      map[string]bool  // With Selection.Distinct it has the topics of the page.
	wanted    int              // It is like continuation.Wanted.
	oldest    int64            // This is the date of the oldest message that fill has read, or 0.
}

func (s *routes) newQuery(ctx context.Context, in *Paging) (*query, error) {
	st, err := in.Find(ctx, s.Streams)
	if err != nil {
		return nil, err
	}
	q := &query{streams: s.Streams, stream: st, paging: in, deadline: time.Now().Add(pageTime)}
	q.selection.Snapshot = true // Otherwise the pages of a busy stream would never end.
	q.selection.Filter, err = MountFilter(st, "query.filter", in.Filter)
	return q, err
}

func (s *routes) messages(ctx context.Context, in *messagesQuery) (*page, error) {
	q, err := s.newQuery(ctx, &in.Paging)
	if err != nil {
		return nil, err
	}
	sel := &q.selection
	sel.Client, sel.PerTopic, sel.Reverse = in.Client, in.PerTopic, in.Order == "newest"
	sel.From, sel.To, err = Range("query", in.From, in.To)
	if err != nil {
		return nil, err
	}
	if in.Last > 0 && (in.PerTopic > 0 || sel.Reverse) {
		return nil, admin.Invalid("query.last", "expected only one of last, per_topic and "+
			"order=newest; with order=newest, limit gives the newest messages")
	}
	if in.SQL != "" {
		q.statement, err = s.Compile(ctx, q.stream.Tenant, in.SQL, in.Profile)
		if _, isWrong := errors.AsType[stream.StatementError](err); isWrong {
			return nil, admin.Invalid("query.sql", err.Error())
		} else if err != nil {
			return nil, err
		}
		defer q.statement.Close()
		if groups := q.statement.NewAggregation(); groups != nil {
			return s.aggregate(ctx, in, q, groups)
		}
	}
	q.wanted = in.Last
	out, err := q.run(ctx)
	if err != nil || in.Cursor != "" {
		return out, err
	}
	// The last messages need none that a limit has removed, but a gap among them may hide some.
	if sel.From == 0 && sel.To == 0 && (in.Last > 0 || in.PerTopic > 0) {
		cut, err := q.reader.GapsSince(ctx, q.oldest)
		out.setCut(cut)
		return out, Problem(err)
	}
	return out, q.noteCut(ctx, out, 0)
}

// noteCut says in a page from which time on the stream is complete, if that is after needed and
// after the beginning of the range.
func (q *query) noteCut(ctx context.Context, out *page, needed int64) error {
	cut, err := q.reader.Cut(ctx)
	if cut.Before > needed {
		out.setCut(cut)
	}
	return Problem(err)
}

func (s *routes) state(ctx context.Context, in *stateQuery) (*page, error) {
	q, err := s.newQuery(ctx, &in.Paging)
	if err != nil {
		return nil, err
	}
	q.selection.Reverse, q.selection.Distinct, q.seen = true, true, make(map[string]bool)
	q.selection.To, err = parseTime("query.at", in.At)
	if err != nil {
		return nil, err
	}
	out, err := q.run(ctx)
	if err != nil || in.Cursor != "" || q.selection.To == 0 {
		return out, err
	}
	return out, q.noteCut(ctx, out, q.selection.To)
}

// run returns the page.
func (q *query) run(ctx context.Context) (*page, error) {
	if err := q.open(ctx); err != nil {
		return nil, Problem(err)
	}
	text := newLines(q.paging.Format, q.paging.Cursor == "", q.statement != nil)
	out := &page{ContentType: text.contentType()}
	var end bool
	var err error
	if q.wanted > 0 {
		err = q.goBack(ctx)
	}
	next := continuation{Cursor: q.reader.Cursor(), From: q.selection.From, To: q.selection.To}
	if err == nil && q.wanted == 0 {
		end, err = q.fill(ctx, text, &next.Cursor, &out.Missed)
	}
	if err != nil {
		return nil, Problem(err)
	}
	if !end {
		next.Wanted = q.wanted
		out.Cursor = next.encode()
	}
	out.Body = text.bytes()
	if len(out.Body) > pageBytes && admin.CheckAnswerSize(ctx, len(out.Body)) != nil {
		return nil, admin.NewProblem(http.StatusUnprocessableEntity, "answer_too_large",
			"a message is too large for the tenant's share of memory_limit: leave it out with a "+
				"filter or a range of times")
	}
	return out, nil
}

// open sets the reader to the cursor of the request, or else to the beginning of its range.
func (q *query) open(ctx context.Context) (err error) {
	sel := &q.selection
	if q.paging.Cursor == "" {
		q.reader, err = q.streams.NewReader(ctx, q.stream, q.current(), stream.Start{})
		return err
	}
	c, err := decodeContinuation(q.paging.Cursor, q.stream)
	if err != nil {
		return err
	}
	sel.From, sel.To, q.wanted = c.From, c.To, min(c.Wanted, q.wanted)
	q.reader, err = q.streams.Resume(q.stream, q.current(), c.Cursor)
	return err
}

// current returns the selection of the reader, which goes back until it has found the last
// messages.
func (q *query) current() stream.Selection {
	sel := q.selection
	sel.Reverse = sel.Reverse || q.wanted > 0
	return sel
}

// goBack moves the reader back over the wanted messages, and turns it around there. It leaves some
// wanted if the time for the page is over.
func (q *query) goBack(ctx context.Context) error {
	for q.wanted > 0 && time.Now().Before(q.deadline) {
		cursor := q.reader.Cursor()
		found, err := q.reader.Next(ctx, readLimit, false)
		if err != nil {
			return err
		}
		for i := 0; i < len(found.Entries) && q.wanted > 0; i++ {
			cursor.Advance(&found.Entries[i])
			if len(q.linesOf(ctx, &found.Entries[i])) > 0 {
				q.wanted--
			}
			if q.wanted > 0 && time.Now().After(q.deadline) {
				q.reader, err = q.streams.Resume(q.stream, q.current(), cursor)
				return err
			}
		}
		if q.wanted == 0 || found.End {
			q.wanted = 0
			q.reader, err = q.streams.Turn(ctx, q.stream, q.selection, cursor)
			return err
		}
	}
	return nil
}

// readLimit is how many messages a query asks its reader for at once.
const readLimit = 1000

// fill writes lines until the page is full, and moves a cursor over their messages. It reports
// whether there are no more.
func (q *query) fill(
	ctx context.Context, text *lines, cursor *stream.Cursor, missed *int64,
) (end bool, _ error) {
	isFull := func() bool {
		return text.count >= q.paging.Limit || text.size() >= pageBytes ||
			time.Now().After(q.deadline)
	}
	for {
		limit := min(q.paging.Limit-text.count, readLimit)
		if q.statement != nil || q.seen != nil {
			limit = readLimit
		}
		found, err := q.reader.Next(ctx, limit, false)
		if err != nil {
			return false, err
		}
		*missed += found.Missed
		for i := range found.Entries {
			date := found.Entries[i].Time
			q.oldest = min(cmp.Or(q.oldest, date), date)
			for _, l := range q.linesOf(ctx, &found.Entries[i]) {
				text.add(&l)
			}
			cursor.Advance(&found.Entries[i])
			if isFull() && i < len(found.Entries)-1 {
				return false, nil
			}
		}
		*cursor = q.reader.Cursor()
		if found.End || isFull() {
			return found.End, nil
		}
	}
}

// linesOf returns the lines for a message: none, one, or one for each result of the statement.
func (q *query) linesOf(ctx context.Context, e *stream.Entry) []Line {
	if q.seen[e.Message.Topic] {
		return nil
	}
	if q.seen != nil {
		q.seen[e.Message.Topic] = true
	}
	l := newLine(q.stream.Mount, e)
	if q.statement == nil {
		l.setContent(e.Message)
		return []Line{l}
	}
	m := *e.Message
	m.Accepted = e.Time
	results, err := q.statement.Results(ctx, &m, l.Offset)
	if err != nil {
		l.Error = err.Error()
		return []Line{l}
	}
	all := slices.Repeat([]Line{l}, len(results))
	for i := range all {
		all[i].setResult(results[i])
	}
	return all
}
