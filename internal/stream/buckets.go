package stream

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/uniomq/unio/internal/stream/bucket"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/internal/stream/coverage"
)

const (
	// maxSeries is how many series the answer to a BucketQuery may have.
	maxSeries = 32
	// maxBucketTopics is how many topics of a history's partition its filter may match.
	maxBucketTopics = 1000
)

// ErrTooManySeries means that a BucketQuery is beyond maxSeries or maxBucketTopics.
var ErrTooManySeries = fmt.Errorf("expected at most %d series, and a filter that matches at most "+
	"%d topics of a history: choose a narrower filter or fewer fields", maxSeries, maxBucketTopics)

// ErrRangeTooLarge means that a BucketQuery takes more than one attempt, and that an owner cannot
// remember enough to get further with the next one.
var ErrRangeTooLarge = errors.New("the range has more buckets than the broker can remember: " +
	"choose a shorter range or fewer series")

// A BucketQuery asks for the numbers in some fields of the messages of a filter.
type BucketQuery struct {
	Filter string      `json:"filter"`
	Fields []string    `json:"fields"` // They are as for bucket.Numbers.
	Grid   bucket.Grid `json:"grid"`
	// Payer is the tenant that is charged for the CPU time at each owner, or empty. The caller
	// charges it for the goroutine that calls Streams.Buckets.
	Payer string `json:"payer,omitempty"`
}

// Buckets are the answer to a BucketQuery.
type Buckets struct {
	Series []bucket.Series
	// PartialBefore is 0 unless the time has run out. Series then has only the buckets from this
	// time on. The owners remember what they have read, so the same query gets further next time.
	PartialBefore int64
	Cut           Cut
	// Gaps are the times in which the stream may lack messages.
	Gaps []coverage.Gap
	// Skipped is the number of messages that Series lacks because of an error of bucket.Numbers.
	Skipped int64
}

// bucketAnswer is what the owner of one partition answers to a BucketQuery.
type bucketAnswer struct {
	Series        []bucket.Series `json:"series,omitempty"`
	PartialBefore int64           `json:"partial_before,omitempty"`
	TooManySeries bool            `json:"too_many_series,omitempty"`
	// Skipped has at most one series, whose buckets count the messages for Buckets.Skipped.
	Skipped []bucket.Series `json:"skipped,omitempty"`
	// CacheShare is the part of segmentCache.room that the segments of the range take so far.
	CacheShare float64 `json:"cache_share,omitempty"`
}

// Buckets asks the owners of a stream until they have read the whole range, or until a deadline has
// passed. They are asked at least once. The errors are ErrTooManySeries, ErrRangeTooLarge and those
// of a Reader.
func (s *Streams) Buckets(
	ctx context.Context, st *catalog.Stream, q BucketQuery, deadline time.Time,
) (*Buckets, error) {
	selection := Selection{Filter: q.Filter, From: q.Grid.From, To: q.Grid.To}
	r, err := s.Resume(st, selection, Cursor{st.Key(), make([]Position, len(st.Logs))})
	if err != nil {
		return nil, err
	}
	for {
		answers, err := r.askAll(ctx, func(int) request {
			return request{Buckets: &q}
		})
		if err != nil {
			return nil, err
		}
		found, err := joinBuckets(answers, q.Grid)
		if err != nil {
			return nil, err
		}
		if found.PartialBefore != 0 && s.outgrowsACache(st, answers) {
			return nil, ErrRangeTooLarge
		}
		if found.PartialBefore == 0 || !time.Now().Before(deadline) {
			lacks, err := r.losses(ctx)
			found.Cut, found.Gaps = lacks.summary(), lacks.gaps
			return found, err
		}
	}
}

// outgrowsACache reports whether the partitions of one node have more segments than it remembers.
func (s *Streams) outgrowsACache(st *catalog.Stream, answers []answer) bool {
	shares := make(map[string]float64)
	for i := range answers {
		node := s.owners.nodes.Home(st.Logs[i])
		shares[node] += answers[i].Buckets.CacheShare
		if shares[node] > 1 {
			return true
		}
	}
	return false
}

// joinBuckets returns the buckets that all partitions have finished.
func joinBuckets(answers []answer, grid bucket.Grid) (*Buckets, error) {
	found := new(Buckets)
	for i := range answers {
		a := answers[i].Buckets
		if a.TooManySeries {
			return nil, ErrTooManySeries
		}
		found.PartialBefore = max(found.PartialBefore, a.PartialBefore)
	}
	var table, skipped bucket.Table
	for i := range answers {
		table.Merge(answers[i].Buckets.Series, found.PartialBefore, grid.To)
		skipped.Merge(answers[i].Buckets.Skipped, found.PartialBefore, grid.To)
		if table.Len() > maxSeries {
			return nil, ErrTooManySeries
		}
	}
	found.Series, found.Skipped = table.Series(), skipped.Count()
	return found, nil
}
