package stream

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/peer"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/internal/stream/bucket"
	"github.com/uniomq/unio/internal/stream/logspec"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// buckets asks the stream s once.
func (h *site) buckets(filter string, grid bucket.Grid) (*Buckets, error) {
	q := BucketQuery{Filter: filter, Fields: []string{bucket.WholePayload}, Grid: grid}
	return h.Buckets(h.t.Context(), h.Find("", "s"), q, time.Time{})
}

// naiveBuckets computes buckets from all messages that a reader gets.
func (h *site) naiveBuckets(filter string, grid bucket.Grid) []bucket.Series {
	h.t.Helper()
	numbers := map[string]map[int64][]float64{}
	r := h.reader(Selection{Filter: filter}, Start{})
	for end := false; !end; {
		page, err := r.Next(h.t.Context(), maxPage, false)
		if err != nil {
			h.t.Fatal(err)
		}
		end = page.End
		for _, e := range page.Entries {
			v, err := strconv.ParseFloat(string(e.Message.Payload), 64)
			if err != nil || e.Time < grid.From || e.Time >= grid.To {
				continue
			}
			name, start := e.Message.Topic, e.Time/grid.Step*grid.Step
			if numbers[name] == nil {
				numbers[name] = map[int64][]float64{}
			}
			numbers[name][start] = append(numbers[name][start], v)
		}
	}
	all := []bucket.Series{}
	for _, name := range slices.Sorted(maps.Keys(numbers)) {
		s := bucket.Series{Topic: name}
		for _, start := range slices.Sorted(maps.Keys(numbers[name])) {
			values := numbers[name][start]
			b := bucket.Bucket{Start: start, Min: slices.Min(values), Max: slices.Max(values)}
			for _, v := range values {
				b.Count, b.Sum = b.Count+1, b.Sum+v
			}
			s.Buckets = append(s.Buckets, b)
		}
		all = append(all, s)
	}
	return all
}

func TestAPayloadBeyondItsShareOfTheMemoryIsSkippedAndCounted(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, "[stream.s]\nfilters = ['#']\npartitions = 2")
	now := time.Now().UnixMilli()
	large := `{"n":1,"all":[` + strings.Repeat("0,", 500_000) + "0]}"
	h.publish("t/1", large, now-7_200_000) // It is before the range.
	h.publish("other", large, now)
	for _, name := range []string{"t/1", "t/2", "t/3"} {
		h.publish(name, large, now)
	}
	h.publish("t/1", `{"n":2}`, now)
	q := BucketQuery{
		Filter: "t/+", Fields: []string{"n"}, Grid: bucket.NewGrid(now-3_600_000, now, 60),
	}
	// The second request is answered from the cache.
	for _, c := range []struct{ memoryLimit, counted, skipped int64 }{
		{64e6, 1, 3}, {64e6, 1, 3}, {1e9, 4, 0},
	} {
		h.segments.memoryLimit = func() int64 { return c.memoryLimit }
		found, err := h.Buckets(t.Context(), h.Find("", "s"), q, time.Now().Add(testenv.Patience))
		if err != nil {
			t.Fatal(err)
		}
		var table bucket.Table
		table.Merge(found.Series, q.Grid.From, q.Grid.To)
		if table.Count() != c.counted || found.Skipped != c.skipped {
			t.Errorf("%+v: got %d numbers, and %d skipped", c, table.Count(), found.Skipped)
		}
	}
}

func TestBucketsEqualANaiveComputation(t *testing.T) {
	t.Parallel()
	for seed, limits := range []string{
		"", "partitions = 3", "max_bytes = '1M'", "keep = 10000", "keep = 10000\nmax_bytes = '1M'",
	} {
		t.Run(limits, func(t *testing.T) {
			t.Parallel()
			h := newSite(t, nil, "[stream.s]\nfilters = ['#']\n"+limits)
			random := rand.New(rand.NewPCG(uint64(seed), 0))
			began := time.Now().Add(-24 * time.Hour).UnixMilli()
			at := began
			for round := range 4 {
				for range 7000 {
					at += random.Int64N(2000)
					payload := fmt.Sprint(float64(random.IntN(2000)-1000) / 8) // Sums are exact.
					if random.IntN(10) == 0 {
						payload = "text"
					}
					h.publish(fmt.Sprint("t/", random.IntN(4)), payload, at-random.Int64N(5000))
				}
				h.publish("t/1", "7777", began+(at-began)/2) // It is late for a closed bucket.
				check := func(filter string, grid bucket.Grid) {
					// The trimmer may be at work between the two computations.
					testenv.Eventually(t, func() error {
						got, err := h.buckets(filter, grid)
						want := h.naiveBuckets(filter, grid)
						if err != nil || len(want) == 0 || !reflect.DeepEqual(got.Series, want) {
							return fmt.Errorf("seed %d, round %d, %s in %+v: wrong, or %w",
								seed, round, filter, grid, err)
						}
						return nil
					})
				}
				if round == 3 && strings.Contains(limits, "max_bytes") {
					testenv.Until(t, "the stream is trimmed", func() bool {
						return h.partition().floor.Load() > 0
					})
				}
				whole := bucket.NewGrid(began, time.Now().UnixMilli(), 300)
				check("t/1", whole)
				check("t/+", whole)
				last := at - random.Int64N(1_000_000)
				check("t/2", bucket.NewGrid(last-3_000_000, last, 1+random.IntN(200)))
			}
		})
	}
}

func TestBucketsLoseWhatKeepHasEvicted(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, "[stream.s]\nfilters = ['#']\nkeep = 2")
	grid := bucket.Grid{From: 0, To: 1 << 50, Step: 1 << 50}
	for n, want := range []float64{1, 3, 5, 7} {
		h.publish("t", fmt.Sprint(n+1), 0)
		got, err := h.buckets("t", grid)
		if err != nil || got.Series[0].Buckets[0].Sum != want || (got.Cut.Before > 0) != (n > 1) {
			t.Fatalf("after %d messages: got %+v, %v", n+1, got, err)
		}
	}
}

func TestANewStreamOfTheSameNameHasNoOldBuckets(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, "")
	grid := bucket.Grid{From: 0, To: 1 << 50, Step: 1 << 50}
	for n := range 2 {
		definition := logspec.StreamDefinition{Filters: []string{"#"}}
		if err := h.Catalog.SetStream(t.Context(), "", "s", definition); err != nil {
			t.Fatal(err)
		}
		h.partition()
		h.publish("t", fmt.Sprint(n), 0)
		got, err := h.buckets("t", grid)
		if err != nil || got.Series[0].Buckets[0].Sum != float64(n) {
			t.Fatalf("stream %d: got %+v, %v", n, got, err)
		}
		if err := h.Catalog.DeleteStream(t.Context(), "", "s"); err != nil {
			t.Fatal(err)
		}
	}
}

func TestPartialBucketsAreMarkedAndARepeatedQueryFinishes(t *testing.T) {
	t.Parallel()
	for _, keep := range []string{"", "keep = 10000"} {
		h := newSite(t, nil, "[stream.s]\nfilters = ['#']\n"+keep)
		began := time.Now().Add(-24 * time.Hour).UnixMilli()
		for n := range int64(segmentOrdinals + 100) {
			h.publish("t", fmt.Sprint(n), began+1000*n)
		}
		grid := bucket.NewGrid(began, began+1000*(segmentOrdinals+100), 1000)
		want := h.naiveBuckets("t", grid)[0].Buckets
		h.segments.workTime = 0 // Each query reads one message.
		var got *Buckets
		for range 101 {
			var err error
			got, err = h.buckets("t", grid)
			if err != nil || got.PartialBefore == 0 {
				t.Fatalf("%s: got %+v, %v", keep, got, err)
			}
		}
		whole := slices.DeleteFunc(slices.Clone(want),
			func(b bucket.Bucket) bool { return b.Start < got.PartialBefore })
		if len(whole) == 0 || !slices.Equal(got.Series[0].Buckets, whole) {
			t.Errorf("%s: got %+v, want %v", keep, got, whole)
		}
		for _, workTime := range []time.Duration{time.Minute, 0} { // The second needs no read.
			h.segments.workTime = workTime
			got, err := h.buckets("t", grid)
			if err != nil || got.PartialBefore != 0 || !slices.Equal(got.Series[0].Buckets, want) {
				t.Errorf("%s, within %v: the buckets are not whole: %v", keep, workTime, err)
			}
		}
	}
}

func TestBucketsHaveALimitOfSeries(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, "[stream.s]\nfilters = ['#']\nkeep = 1")
	grid := bucket.Grid{From: 0, To: 1 << 50, Step: 1 << 50}
	for n := range maxBucketTopics + 1 {
		h.publish(fmt.Sprint("text/", n), "x", 0)
		h.publish(fmt.Sprint("fits/", n%maxSeries), "1", 0)
		h.publish(fmt.Sprint("more/", n%(maxSeries+1)), "1", 0)
	}
	for filter, want := range map[string]error{
		"fits/+": nil, "more/+": ErrTooManySeries, "text/+": ErrTooManySeries,
	} {
		if _, err := h.buckets(filter, grid); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", filter, err, want)
		}
	}
}

func TestOnlyTheSeriesOfTheRangeCount(t *testing.T) {
	t.Parallel()
	const devices, active, hour = 200, 8, 3_600_000
	for _, keep := range []string{"", "keep = 10"} {
		h := newSite(t, nil, "[stream.s]\nfilters = ['#']\n"+keep)
		first := time.Now().Add(-24*time.Hour).UnixMilli() / hour * hour
		for i, count := range []int{active, devices, active, devices} {
			for n := range count {
				h.publish(fmt.Sprint("dev/", n), fmt.Sprint(i), first+int64(i)*hour)
			}
		}
		for _, i := range []int64{2, 0, 1, 2, 3} {
			grid := bucket.Grid{From: first + i*hour, To: first + (i+1)*hour, Step: hour}
			got, err := h.buckets("dev/+", grid)
			if i%2 == 1 {
				if !errors.Is(err, ErrTooManySeries) {
					t.Errorf("%s, hour %d: got %v", keep, i, err)
				}
			} else if err != nil || !reflect.DeepEqual(got.Series, h.naiveBuckets("dev/+", grid)) {
				t.Errorf("%s, hour %d: got %+v, %v", keep, i, got, err)
			}
		}
	}
}

func TestARangeThatOutgrowsTheCacheIsNotPartialForEver(t *testing.T) {
	t.Parallel()
	for _, partitions := range []string{"", "partitions = 4"} {
		h := newSite(t, nil, "[stream.s]\nfilters = ['#']\n"+partitions)
		h.segments.memoryLimit = func() int64 { return segmentShares * 2 * 8000 }
		const messages = 300 // Each has a bucket of 40 bytes.
		began := time.Now().Add(-time.Hour).UnixMilli()
		for n := range int64(messages) {
			h.publish(fmt.Sprint("t/", n%16), "1", began+1000*n)
		}
		grid := bucket.NewGrid(began, began+1000*messages, 1000)
		h.segments.workTime = 0 // Each query reads one message of each partition.
		var err error
		for n := 0; err == nil && n < 10*messages; n++ {
			_, err = h.buckets("t/+", grid)
		}
		if !errors.Is(err, ErrRangeTooLarge) {
			t.Errorf("%s: got %v", partitions, err)
		}
		h.segments.workTime = time.Minute
		if got, err := h.buckets("t/+", grid); err != nil || got.PartialBefore != 0 {
			t.Errorf("%s: what is read in one attempt needs no cache, but got %v", partitions, err)
		}
	}
}

func TestATenantInDebtReadsNoSegment(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, "[stream.s]\nfilters = ['#']")
	budgets := &metering.Accounts{CPUsOf: func(string) int64 { return 1 }}
	h.segments.budgets, h.segments.workTime = budgets, 0
	h.publish("t", "1", 0)
	for range 100 {
		defer budgets.BeginWork("greedy").End()
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	testenv.Until(t, "the tenant is in debt", func() bool {
		return budgets.AwaitBudget(ended, "greedy") != nil
	})
	grid := bucket.Grid{From: 0, To: 1 << 50, Step: 1 << 50}
	for _, payer := range []string{"greedy", "quiet"} {
		q := BucketQuery{Filter: "t", Fields: []string{payer}, Grid: grid, Payer: payer}
		got, err := h.Buckets(t.Context(), h.Find("", "s"), q, time.Time{})
		if err != nil || (got.PartialBefore != 0) != (payer == "greedy") {
			t.Errorf("%s: got %+v, %v", payer, got, err)
		}
	}
}

// silentOwner is a network in which another node owns all partitions, and never answers.
type silentOwner struct {
	asked atomic.Int64
	ended <-chan struct{}
}

func (*silentOwner) Home(string) string { return "b" }

func (*silentOwner) Peers() []peer.Peer {
	return []peer.Peer{{ID: 1, Name: "a", Here: true}, {ID: 2, Name: "b", Linked: true}}
}

func (s *silentOwner) Ask(context.Context, uint64) (net.Conn, error) {
	s.asked.Add(1)
	<-s.ended
	return nil, net.ErrClosed
}

func TestRemoteBucketsLeaveThePlacesOfPagesFree(t *testing.T) {
	t.Parallel()
	network := &silentOwner{ended: t.Context().Done()}
	o := newOwners(fanout.New(nil, network))
	var asking sync.WaitGroup
	t.Cleanup(asking.Wait)
	for range 2 * remoteBuckets {
		asking.Go(func() { _, _ = o.askOnce(t.Context(), request{Buckets: new(BucketQuery)}) })
	}
	testenv.Until(t, "the owner is asked", func() bool {
		return network.asked.Load() >= remoteBuckets
	})
	if taken := len(o.slots); taken != 0 {
		t.Errorf("buckets have %d places of pages", taken)
	}
}

func TestTheCacheOfSegmentsKeepsToItsShareOfMemory(t *testing.T) {
	const fitting = 100
	c := newSegmentCache(func() int64 { return segmentShares * segmentOverhead * fitting })
	for number := range uint64(10 * fitting) {
		c.put(segmentKey{number: number}, new(segment))
		if c.get(segmentKey{}) == nil || len(c.recent)+len(c.older) > fitting {
			t.Fatalf("after %d: the one in use is gone, or there are too many", number)
		}
	}
}
