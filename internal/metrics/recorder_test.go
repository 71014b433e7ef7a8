package metrics

import (
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

func TestEveryTrackReadsAMetric(t *testing.T) {
	t.Parallel()
	table := Table()
	for _, track := range Tracks() {
		i := slices.IndexFunc(table, func(m Metric) bool { return m.Name == track.Metric })
		if i < 0 {
			t.Errorf("%s: there is no %s", track.Name, track.Metric)
			continue
		}
		m := table[i]
		if (m.Kind == Histogram) != (track.Quantile > 0) {
			t.Errorf("%s: a quantile of a %s", track.Name, m.Kind)
		}
		if track.Of != "" && m.series != nil &&
			!slices.ContainsFunc(m.series, func(s series) bool {
				return slices.Contains(s.labels, track.Of)
			}) {
			t.Errorf("%s: %s has no %s", track.Name, m.Name, track.Of)
		}
	}
}

func TestQuantilesAreThoseOfTheMeasurementsSinceTheLastRow(t *testing.T) {
	t.Parallel()
	var was, is broker.Histogram
	was.Buckets[0] = 1000 // long ago
	is = was
	if q := quantile(0.5, &was, &is); !math.IsNaN(q) {
		t.Errorf("%v without a measurement", q)
	}
	is.Buckets[5] += 50 // 0.5 to 1 ms
	is.Buckets[8] += 50 // 5 to 10 ms
	for part, want := range map[float64]float64{0.25: 0.00075, 0.5: 0.001, 0.75: 0.0075} {
		if q := quantile(part, &was, &is); math.Abs(q-want) > 1e-9 {
			t.Errorf("%v is %v, want %v", part, q, want)
		}
	}
	is.Buckets[len(is.Buckets)-1] += 100 // longer than 10 s
	if q := quantile(0.99, &was, &is); q != 10 {
		t.Errorf("0.99 is %v, want the last bound", q)
	}
}

// record runs a part for a time, with one retained message, and returns the part.
func record(t *testing.T, folder string, d time.Duration) *Part {
	t.Helper()
	b, err := broker.New(broker.Options{})
	if err != nil {
		t.Fatal(err)
	}
	p := &Part{Broker: b, folder: folder}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	err = b.Publish(&store.Message{Topic: "t", Payload: []byte("x"), Retain: true})
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(d)
	synctest.Wait()
	if err := p.Close(t.Context()); err != nil {
		t.Error(err)
	}
	if err := b.Shutdown(t.Context()); err != nil {
		t.Error(err)
	}
	return p
}

func TestTheHistoryHasARowForEachStep(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(30 * 365 * 24 * time.Hour)  // from 2000, which no clock shows
		for run, want := range []int{30, 60} { // the second process reads what the first has saved
			p := record(t, folder, 5*time.Minute)
			now := time.Now()
			names := []string{"retained_messages", "cpu"}
			all := p.History().Range(names, now.Add(-time.Minute), now, 60)
			if n := len(all.Series["retained_messages"]); n != 60 || all.Step != time.Second {
				t.Errorf("%d rows of %v", n, all.Step)
			}
			for i, n := range all.Series["retained_messages"] {
				if n != 1 {
					t.Errorf("run %d, row %d: %v", run, i, n)
				}
			}
			all = p.History().Range(names, now.Add(-time.Hour), now, 360)
			if n := len(all.Series["cpu"]) - countGaps(all.Series["cpu"]); n != want {
				t.Errorf("run %d: %d rows of %v, want %d", run, n, all.Step, want)
			}
			if len(all.Starts) != run+1 || now.Sub(all.Starts[run]) != 5*time.Minute {
				t.Errorf("run %d, at %v: the starts are %v", run, now, all.Starts)
			}
		}
	})
}

func countGaps(numbers []float32) (n int) {
	for _, v := range numbers {
		if math.IsNaN(float64(v)) {
			n++
		}
	}
	return n
}

func TestOnlySomeScrapesRunAtOnce(t *testing.T) {
	t.Parallel()
	arrived, free := make(chan struct{}), make(chan struct{})
	b := newTree(t, nil).source.broker
	p := &Part{Broker: b, Sources: Sources{CertificateEnds: func(func(string, time.Time)) {
		arrived <- struct{}{}
		<-free
	}}}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	page := p.Handler()
	ask := func() int {
		w := httptest.NewRecorder()
		page.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		return w.Code
	}
	codes := make(chan int)
	for range scrapesAtOnce {
		go func() { codes <- ask() }()
		<-arrived
	}
	if code := ask(); code != http.StatusServiceUnavailable {
		t.Errorf("one more: %d", code)
	}
	close(free)
	for range scrapesAtOnce {
		if code := <-codes; code != http.StatusOK {
			t.Errorf("one of the first: %d", code)
		}
	}
	if err := p.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

func BenchmarkRecord(b *testing.B) {
	tree := newTree(b, func(*store.Message) error { return nil })
	tree.source.queues = &queues{}
	s := tree.source.newSample()
	r := &recorder{
		history: newHistory(), reader: newReader(),
		sample: func() *sample { s.takeAll(time.Now()); return &s },
	}
	now := time.Now()
	r.begin(now)
	b.ReportAllocs()
	for b.Loop() {
		now = now.Add(time.Second)
		r.record(now)
	}
}
