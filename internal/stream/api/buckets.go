package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/stream"
	"github.com/uniomq/unio/internal/stream/bucket"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/topic"
)

const (
	// bucketsTime is the time after which a request for buckets gets what is ready.
	bucketsTime = 5 * time.Second
	// maxBucketRequests is how many of them a node works on at once.
	maxBucketRequests = 16
)

type bucketsQuery struct {
	Owner
	Filter  string   `query:"filter" required:"true" minLength:"1" maxLength:"1024" doc:"a topic, or a topic filter"`
	Fields  []string `query:"field,explode" maxItems:"8" doc:"a path into the JSON of a payload, such as ENERGY.Power or values.0; a dot, which is the default, is the payload itself"`
	From    string   `query:"from" maxLength:"64" default:"-1d" doc:"a time in RFC 3339, a date in UTC, or before now such as -15m"`
	To      string   `query:"to" maxLength:"64" doc:"the same; by default now"`
	Buckets int      `query:"buckets" minimum:"1" maximum:"1000" default:"300" doc:"how many at most; widening the range to whole steps can add one"`
	Stream  string   `query:"stream" maxLength:"200" doc:"by default the one that has most of the range"`
}

// TopicBuckets are the numbers in the messages of some topics. Times are milliseconds since 1970.
type TopicBuckets struct {
	Stream        string         `json:"stream" doc:"the one that was read"`
	From          int64          `json:"from" doc:"the start of the first bucket, in milliseconds since 1970"`
	To            int64          `json:"to" doc:"the end of the last bucket"`
	Step          int64          `json:"step" doc:"the length of a bucket, in milliseconds"`
	Series        []BucketSeries `json:"series" nullable:"false" doc:"those that have a number in the range, by topic and field"`
	Partial       bool           `json:"partial" doc:"the time ran out: repeat the request, which goes on from there"`
	PartialBefore int64          `json:"partial_before,omitempty" doc:"with partial, the buckets before this time are missing"`
	CutBefore     int64          `json:"cut_before,omitempty" doc:"is set if the stream may lack a part of the range; it is complete from this time on"`
	CutQoS        string         `json:"cut_qos,omitempty" enum:"0,any" doc:"with cut_before, the QoS of the messages that may be missing"`
	Gaps          []TimeGap      `json:"gaps,omitempty" doc:"the times in the range in which the stream may lack messages, oldest first"`
	Skipped       int64          `json:"skipped,omitempty" doc:"how many messages are left out, because their payloads are too large or too complex to parse"`
}

// A TimeGap is a time in which a stream may lack messages.
type TimeGap struct {
	From int64  `json:"from" doc:"in milliseconds since 1970; 0 if it is not known"`
	To   int64  `json:"to"`
	QoS  string `json:"qos" enum:"0,any" doc:"the QoS of the messages that may be missing"`
}

// BucketSeries has one item in each array for each bucket that is not empty, oldest first.
type BucketSeries struct {
	Topic string    `json:"topic"`
	Field string    `json:"field"`
	Start []int64   `json:"start" nullable:"false"`
	Count []int64   `json:"count" nullable:"false"`
	Min   []float64 `json:"min" nullable:"false"`
	Max   []float64 `json:"max" nullable:"false"`
	Avg   []float64 `json:"avg" nullable:"false"`
	Sum   []float64 `json:"sum" nullable:"false"`
}

type bucketsAnswer struct{ Body TopicBuckets }

func (s *routes) buckets(ctx context.Context, in *bucketsQuery) (*bucketsAnswer, error) {
	deadline := time.Now().Add(bucketsTime)
	owner, err := in.Within(ctx)
	if err != nil {
		return nil, err
	}
	q, err := in.parse()
	if err != nil {
		return nil, err
	}
	if err := acquire(ctx, &s.bucketRequests, owner, deadline); err != nil {
		return nil, err
	}
	defer s.bucketRequests.Release(owner)
	st, err := s.streamFor(ctx, owner, in.Stream, q)
	if err != nil {
		return nil, err
	}
	q.Filter = st.Mount + q.Filter
	if caller := admin.CallerOf(ctx); caller != nil {
		q.Payer = caller.Tenant
	}
	found, err := s.Buckets(ctx, st, q, deadline)
	if errors.Is(err, stream.ErrTooManySeries) {
		return nil, admin.NewProblem(http.StatusUnprocessableEntity, "too_many_series", err.Error())
	}
	if errors.Is(err, stream.ErrRangeTooLarge) {
		return nil, admin.NewProblem(http.StatusUnprocessableEntity, "range_too_large", err.Error())
	}
	if err != nil {
		return nil, Problem(err)
	}
	out := TopicBuckets{
		Stream: st.Name, From: q.Grid.From, To: q.Grid.To, Step: q.Grid.Step,
		Series:  make([]BucketSeries, 0, len(found.Series)),
		Partial: found.PartialBefore != 0, PartialBefore: found.PartialBefore,
		CutBefore: found.Cut.Before, CutQoS: found.Cut.QoS(), Skipped: found.Skipped,
	}
	for _, gap := range found.Gaps {
		qos := stream.Cut{Before: gap.To, OnlyQoS0: gap.OnlyQoS0}.QoS()
		out.Gaps = append(out.Gaps, TimeGap{gap.From, gap.To, qos})
	}
	for _, series := range found.Series {
		name := strings.TrimPrefix(series.Topic, st.Mount)
		out.Series = append(out.Series, columnsOf(name, q.Fields[series.Field], series.Buckets))
	}
	return &bucketsAnswer{out}, nil
}

// parse returns the query, whose filter still lacks the tenant's prefix.
func (in *bucketsQuery) parse() (q stream.BucketQuery, _ error) {
	if err := topic.ValidFilter(in.Filter); err != nil {
		return q, admin.Invalid("query.filter",
			"expected a topic, or a filter such as plant/+: "+err.Error())
	}
	q.Filter = in.Filter
	for _, field := range in.Fields {
		if field == "" || len(field) > bucket.MaxFieldBytes {
			return q, admin.Invalid("query.field", fmt.Sprintf("expected a path of 1 to %d bytes "+
				"such as ENERGY.Power, or a dot for the payload itself", bucket.MaxFieldBytes))
		}
		if !slices.Contains(q.Fields, field) {
			q.Fields = append(q.Fields, field)
		}
	}
	if len(q.Fields) == 0 {
		q.Fields = []string{bucket.WholePayload}
	}
	first, last, err := Range("query", in.From, in.To)
	if err != nil {
		return q, err
	}
	if last == 0 {
		last = clock.Now().UnixMilli()
	}
	if last < first {
		return q, admin.Invalid("query.from", "expected a time in the past")
	}
	q.Grid = bucket.NewGrid(first, last, in.Buckets)
	return q, nil
}

// streamFor returns the stream with a name, or without one the best stream for a query.
func (s *routes) streamFor(
	ctx context.Context, owner, name string, q stream.BucketQuery,
) (*catalog.Stream, error) {
	if name != "" {
		if st := s.Find(owner, name); st != nil {
			return st, nil
		}
		return nil, admin.NotFound("unknown_name", "there is no stream with this name")
	}
	st := s.Covering(owner, false, q.Filter)
	if st != nil {
		sel := stream.Selection{
			Filter: st.Mount + q.Filter, From: q.Grid.From, To: q.Grid.To, Snapshot: true,
		}
		st = s.ReachingFurthest(ctx, owner, sel, q.Filter)
	}
	if st == nil {
		return nil, admin.NotFound("no_stream", "no stream has all topics of this filter: create "+
			"a stream or a history for them")
	}
	return st, nil
}

func columnsOf(name, field string, buckets []bucket.Bucket) BucketSeries {
	s := BucketSeries{Topic: name, Field: field}
	for _, b := range buckets {
		s.Start, s.Count = append(s.Start, b.Start), append(s.Count, b.Count)
		s.Min, s.Max, s.Avg = append(s.Min, b.Min), append(s.Max, b.Max), append(s.Avg, b.Avg())
		s.Sum = append(s.Sum, b.Sum)
	}
	return s
}
