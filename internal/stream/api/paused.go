package api

import (
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
)

const (
	// maxPaused is how many queries with aggregates a node keeps between their pages.
	maxPaused = 8
	// pauseTime is how long it keeps each.
	pauseTime = time.Minute
)

// pausedQueries has the queries with aggregates that wait for the request of their next page. Their
// groups are too large for a cursor. The zero value is empty.
type pausedQueries struct {
	mu  sync.Mutex
	all []pausedQuery // The newest one is first.
}

type pausedQuery struct {
	*aggregateQuery
	cursor string
}

// add keeps a query, and returns its cursor. If there are too many, the tenant that has the most
// loses its oldest one.
func (p *pausedQueries) add(a *aggregateQuery) (cursor string) {
	cursor, key := rand.Text(), a.key
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all = slices.Insert(p.all, 0, pausedQuery{a, cursor})
	p.all = fairbuf.First(p.all, maxPaused, func(q *pausedQuery) string { return q.tenant })
	time.AfterFunc(pauseTime, func() { p.take(cursor, key) })
	return cursor
}

// take removes and returns a query of the stream with a key. It returns nil if there is none.
func (p *pausedQueries) take(cursor, key string) *aggregateQuery {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, q := range p.all {
		if q.cursor == cursor && q.key == key {
			p.all = slices.Delete(p.all, i, i+1)
			return q.aggregateQuery
		}
	}
	return nil
}
