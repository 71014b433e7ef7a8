package stream

import (
	"encoding/json"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/internal/stream/bucket"
)

func TestEachGoroutineThatComputesBucketsIsChargedOnce(t *testing.T) {
	t.Parallel()
	// The caller charges its own goroutine, in which a single local partition is read.
	for partitions, want := range map[int]int64{1: 0, 3: 3} {
		h := newSite(t, nil, fmt.Sprint("[stream.s]\nfilters = ['#']\npartitions = ", partitions))
		var charges atomic.Int64
		h.segments.budgets = &metering.Accounts{CPUsOf: func(string) int64 {
			charges.Add(1)
			return 1
		}}
		st := h.Find("", "s")
		q := BucketQuery{Filter: "t", Grid: bucket.Grid{To: 1 << 50, Step: 1 << 50}, Payer: "acme"}
		_, err := h.Buckets(t.Context(), st, q, time.Time{})
		if got := charges.Swap(0); err != nil || got != want {
			t.Errorf("%d partitions: %d charges, %v", partitions, got, err)
		}

		sent, err := json.Marshal(request{Log: st.Logs[0], Buckets: &q, isCharged: true})
		if err != nil {
			t.Fatal(err)
		}
		var received request
		if err := json.Unmarshal(sent, &received); err != nil {
			t.Fatal(err)
		}
		a, err := h.owners.answerRead(t.Context(), received)
		if got := charges.Load(); err != nil || a.Buckets == nil || got != 1 {
			t.Errorf("at a remote owner: %d charges, %v", got, err)
		}
	}
}
