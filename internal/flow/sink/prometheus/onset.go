package prometheus

import (
	"cmp"
	"slices"
	"time"
)

// Prometheus computes an increase from two samples. So a counter that appears, or returns after it
// was stale, first shows the value that it had before, until each Prometheus server has seen that.
// All servers get the new value from the same moment on, so none can see the counter fall.
type onset struct {
	before  float64
	began   time.Time
	scraper string // This server was the first to see it.
	scrapes int
}

// seenBy returns the onset after a scrape, or nil if it has ended. It waits for the regular
// scrapers, and for a second one that may not be known yet.
func (o *onset) seenBy(scraper string, seenByAll time.Time) *onset {
	const pair = 2
	if (o.scraper == scraper || o.scrapes >= pair) && !seenByAll.Before(o.began) {
		return nil
	}
	next := *o
	next.scraper, next.scrapes = cmp.Or(o.scraper, scraper), o.scrapes+1
	return &next
}

const (
	// longestInterval is the longest time between two scrapes of a regular scraper.
	longestInterval = 5 * time.Minute
	maxScrapers     = 16
)

// scrapers are the Prometheus servers that were here lately, the latest last.
type scrapers []visit

type visit struct {
	scraper  string
	at       time.Time
	interval time.Duration // It is 0 after the first scrape.
}

func (s *scrapers) note(scraper string, now time.Time) {
	next := visit{scraper: scraper, at: now}
	if i := slices.IndexFunc(*s, func(v visit) bool { return v.scraper == scraper }); i >= 0 {
		next.interval = min(now.Sub((*s)[i].at), longestInterval)
		*s = slices.Delete(*s, i, i+1)
	}
	if len(*s) == maxScrapers {
		*s = slices.Delete(*s, 0, 1)
	}
	*s = append(*s, next)
}

// areExpected reports whether another scrape is likely to come.
func (s *scrapers) areExpected(now time.Time) bool {
	return len(*s) > 0 && now.Sub((*s)[len(*s)-1].at) < 2*longestInterval
}

// seenByAll returns the time up to which all regular scrapers have seen the series. One that has
// missed a scrape does not count any more.
func (s *scrapers) seenByAll(now time.Time) time.Time {
	for _, v := range *s {
		if now.Sub(v.at) < 2*v.interval {
			return v.at
		}
	}
	return now
}
