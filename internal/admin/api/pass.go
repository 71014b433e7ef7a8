package api

import (
	"context"
	"iter"
	"slices"
	"sync"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/cores"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/internal/part"
)

// maxParts is how many goroutines look at the sessions for one list, at most.
const maxParts = 4

// parts returns the sessions with the client ids of a query, or all if it has none, in a part for
// each goroutine.
func (l *clients) parts(ctx context.Context, q *clientQuery) []iter.Seq[broker.Session] {
	if len(q.ID) > 0 {
		return []iter.Seq[broker.Session]{l.sessionsAt(q.ID, l.mountPointsOf(q))}
	}
	if viewOf(ctx) != "" { // the turn of a tenant is for one processor
		return l.Broker.SessionParts(1)
	}
	return l.Broker.SessionParts(min(cores.Count(), maxParts))
}

// sessionsAt returns the sessions with one of the client ids and one of the mount points.
func (l *clients) sessionsAt(ids, mountPoints []string) iter.Seq[broker.Session] {
	return func(yield func(broker.Session) bool) {
		for _, id := range ids {
			for _, mountPoint := range mountPoints {
				if s, ok := l.Broker.Session(id, mountPoint); ok && !yield(s) {
					return
				}
			}
		}
	}
}

// mountPointsOf returns where the client ids of a query are looked up. With Include it finds gone
// clients below the mount points of listeners, so it finds the sessions there, too.
func (l *clients) mountPointsOf(q *clientQuery) []string {
	all := []string{broker.TenantPrefix(q.Tenant)}
	if q.Tenant != "" || q.Include == "" {
		return all
	}
	listeners := l.Config().Listeners
	for i := range listeners {
		if point := listeners[i].MountPoint; !slices.Contains(all, point) {
			all = append(all, point)
		}
	}
	return all
}

// pass looks at one part of the sessions for a list.
type pass struct {
	ctx    context.Context
	filter *filter
	order  func(c *candidate) key
	// candidate is reused for all sessions, because there may be a million.
	candidate *candidate

	best  *top[listed]
	count [len(facets)]counter
	total int // sessions that belong to the list
	gone  int // of these, the clients without a session
	later int // of these, those after the cursor

	missing []string // See clients.goneHere.
}

func (p *pass) run(sessions iter.Seq[broker.Session]) {
	c := p.candidate
	for s := range ahead(sessions) {
		c.look(s)
		if part.IsMailbox(s) || !p.filter.accepts(c, &p.count) {
			continue
		}
		p.addCandidate()
		if p.total%1024 == 0 && p.ctx.Err() != nil {
			return
		}
	}
}

// runGone is run for gone clients.
func (p *pass) runGone(gone []*roster.Client) {
	for _, c := range gone {
		p.candidate.lookAtGone(c)
		if p.filter.accepts(p.candidate, &p.count) {
			p.addCandidate()
			p.gone++
		}
	}
}

// addCandidate counts the candidate, and keeps it if it is among the first ones.
func (p *pass) addCandidate() {
	c := p.candidate
	p.total++
	k := p.order(c)
	if p.best.hopeless(&k) {
		p.later++
		return
	}
	k.ID, k.Mount = c.Key()
	k.Gone = c.gone != nil
	if p.best.wants(&k) {
		p.later++
		p.best.add(k, listed{c.Session, c.gone})
	}
}

// listed is a client of a list. It has either a session or gone.
type listed struct {
	session broker.Session
	gone    *roster.Client
}

// add adds what another pass has found.
func (p *pass) add(o *pass) {
	p.total, p.later = p.total+o.total, p.later+o.later
	for _, r := range o.best.rows {
		p.best.add(r.key, r.value)
	}
	for i := range o.count {
		for _, e := range o.count[i] {
			p.count[i].add(e.value, e.n)
		}
	}
}

// runAll runs each pass over its part, at the same time. The first one then has everything. A panic
// becomes one of the caller, who can contain it.
func runAll(all []pass, parts []iter.Seq[broker.Session]) error {
	panics := make([]any, len(all))
	var running sync.WaitGroup
	for i := range all {
		running.Go(func() {
			defer func() { panics[i] = recover() }()
			all[i].run(parts[i])
		})
	}
	running.Wait()
	for i := range all {
		if panics[i] != nil {
			panic(panics[i])
		}
		if i > 0 {
			all[0].add(&all[i])
		}
	}
	return all[0].ctx.Err()
}
