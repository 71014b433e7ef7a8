package prometheus

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestACounterRisesFromWhatPrometheusHasSeen(t *testing.T) {
	t.Parallel()
	now := time.Now()
	a, b := newSeriesTable(10, time.Minute, true), newSeriesTable(10, time.Minute, true)
	count := func(table *seriesTable, n float64) {
		if err := table.apply(update{number: n, at: now}, now); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(scraper, want string) {
		t.Helper()
		metric := Metric{Name: "m", Counter: true}
		merged, _ := merge([]Family{{metric, a.list(scraper, now)}, {metric, b.list(scraper, now)}})
		s := merged["m"].series[""]
		got := fmt.Sprint(s.Value)
		if s.Stale {
			got = "stale"
		}
		if got != want {
			t.Errorf("%q gets %s, want %s", scraper, got, want)
		}
	}
	count(a, 100)
	expect("", "100")
	expect("first", "0")
	expect("second", "0")
	expect("first", "100")
	expect("second", "100")

	now = now.Add(50 * time.Second)
	count(b, 1)
	expect("first", "100")
	now = now.Add(50 * time.Second) // The share of a is stale now.
	expect("first", "101")
	now = now.Add(time.Hour)
	expect("first", "stale")
	count(a, 1)
	expect("first", "101")
	expect("first", "102")
}

func TestANewCounterWaitsForTheSlowestScraper(t *testing.T) {
	t.Parallel()
	now, table := time.Now(), newSeriesTable(10, time.Hour, true)
	seen := make(map[string][]float64)
	for second := range 100 {
		now = now.Add(time.Second)
		if second == 61 {
			if err := table.apply(update{number: 1, at: now}, now); err != nil {
				t.Fatal(err)
			}
		}
		for scraper, interval := range map[string]int{"fast": 2, "slow": 15} {
			if second%interval == 0 {
				for _, s := range table.list(scraper, now) {
					seen[scraper] = append(seen[scraper], s.Value)
				}
			}
		}
	}
	if got := fmt.Sprint(seen["slow"], slices.Compact(seen["fast"])); got != "[0 1] [0 1]" {
		t.Errorf("they have seen %s", got)
	}
}
