package stream

import (
	"fmt"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/stream/bucket"
	"github.com/uniomq/unio/store/disk"
)

// publishWeek publishes the week before a time for 100 topics, which each have a message every 10
// to 60 seconds.
func (h *site) publishWeek(end time.Time) (messages int) {
	const topics, seconds = 100, 7 * 24 * 3600
	for second := range seconds {
		at := end.UnixMilli() - 1000*int64(seconds-second)
		for n := range topics {
			if period := 10 + n*50/(topics-1); (second+n)%period == 0 {
				payload := fmt.Sprintf(`{"temp":%.1f,"humidity":%d,"battery":97,"linkquality":%d}`,
					15+float64(second%977)/97, 40+second%23, second%251)
				h.publishAs("sensor", fmt.Sprint("home/", n), payload, at)
				messages++
			}
		}
	}
	return messages
}

// BenchmarkBuckets draws one topic of a home, from a stream on disk and from a history. At the
// first request the broker remembers no buckets, but the system has the files in its cache.
func BenchmarkBuckets(b *testing.B) {
	st, err := disk.Open(b.TempDir(), disk.Options{})
	if err != nil {
		b.Fatal(err)
	}
	h := newSite(b, st, `
		stream.stream = {filters = ["#"]}
		stream.history = {filters = ["#"], keep = 10000}`)
	end := time.Now()
	b.Log(h.publishWeek(end), "messages")
	for _, name := range []string{"history", "stream"} {
		for _, days := range []int{1, 7} {
			first := end.AddDate(0, 0, -days).UnixMilli()
			q := BucketQuery{
				Filter: "home/99", Fields: []string{"temp"},
				Grid: bucket.NewGrid(first, end.UnixMilli(), 300),
			}
			ask := func(b *testing.B) {
				got, err := h.Buckets(b.Context(), h.Find("", name), q, end.Add(time.Hour))
				if err != nil || len(got.Series) != 1 || len(got.Series[0].Buckets) < 160 {
					b.Fatalf("got %+v, %v", got, err)
				}
			}
			ask(b) // It waits for the index of the history.
			b.Run(fmt.Sprintf("%s/%dd/first", name, days), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					clear(h.segments.recent)
					clear(h.segments.older)
					h.segments.recentBytes = 0
					ask(b)
				}
			})
			b.Run(fmt.Sprintf("%s/%dd/repeated", name, days), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					ask(b)
				}
				b.ReportMetric(float64(h.segments.recentBytes), "cached-B")
			})
		}
	}
}
