package queue

import (
	"math"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/store"
)

// pageBytes is the size of messages at which an answer to a pull ends.
func pageBytes() int64 { return sizes.Choose[int64]("page of a queue", 128<<10, 64) }

// readAtOnce is the most messages that one read of the log returns.
func readAtOnce() int { return sizes.Choose("read of a queue", 256, 1) }

// answerPulls lends messages to the members that wait, the one that has waited longest first.
func (d *dispatcher) answerPulls() error {
	var left []*waitingPull
	for i, w := range d.waiting {
		available := int(d.log.Size().Newest-d.offered) + len(d.returned)
		if available == 0 {
			d.waiting = append(left, d.waiting[i:]...)
			return nil
		}
		if w.abandoned.Load() {
			continue
		}
		m := d.members[w.Member]
		share := max(available/(len(d.waiting)-i), 1)
		p := page{to: m, limit: min(w.Limit, share, maxLoans-len(m.loans)-len(m.declined))}
		if err := d.fill(&p); err != nil {
			return err
		}
		if len(p.messages) > 0 {
			w.answer <- p.messages
		} else {
			left = append(left, w)
		}
	}
	d.waiting = left
	return nil
}

// page collects the answer to one pull.
type page struct {
	to       *borrower
	limit    int
	messages []lentMessage
	bytes    int64
}

func (p *page) isFull() bool { return len(p.messages) >= p.limit || p.bytes >= pageBytes() }

// holdsSuspect reports whether a member has a suspect, which is then its only message.
func (d *dispatcher) holdsSuspect(m *borrower) bool {
	if len(m.loans) != 1 {
		return false
	}
	for ordinal := range m.loans {
		return d.entries[ordinal].isSuspect()
	}
	return false
}

// fill lends messages that have come back, and then new ones.
func (d *dispatcher) fill(p *page) error {
	now := time.Now()
	for i := 0; i < len(d.returned); {
		ordinal := d.returned[i]
		e := d.entries[ordinal]
		if p.to.declined[ordinal] || e.retryAt.After(now) {
			i++
			continue
		}
		// A member that has other messages gets no more, so that it can take the suspect later.
		if p.isFull() || d.holdsSuspect(p.to) || e.isSuspect() && len(p.to.loans) > 0 {
			return nil
		}
		found, err := d.load([]uint64{ordinal})
		if err != nil {
			return err
		}
		d.offer(p, found[0], e) // This takes it out of d.returned.
	}
	if d.holdsSuspect(p.to) || d.suspects >= maxSuspects {
		return nil
	}
	return d.fillWithNew(p)
}

// fillWithNew lends messages that no member has had yet.
func (d *dispatcher) fillWithNew(p *page) error {
	// Entries that cannot be settled must not pile up.
	for !p.isFull() && len(d.dying) < maxLoans && len(d.finished) < maxLoans {
		newest := d.log.Size().Newest
		buffer := make([]store.Delivery, 0, min(p.limit-len(p.messages), readAtOnce()))
		found, err := d.log.Read(store.Span{After: d.offered, To: newest}, buffer)
		if err != nil {
			return err
		}
		if len(found) == 0 { // An earlier dispatcher has settled the rest.
			d.offered = newest
			return nil
		}
		for i := 0; i < len(found) && !p.isFull(); i++ {
			d.offer(p, found[i], d.newEntry(found[i].Ordinal))
		}
	}
	return nil
}

// newEntry returns the entry of the first message that has not been offered.
func (d *dispatcher) newEntry(ordinal uint64) *entry {
	e := new(entry)
	d.entries[ordinal], d.offered = e, ordinal
	return e
}

// offer lends a message, unless no member should get it.
func (d *dispatcher) offer(p *page, stored store.Delivery, e *entry) {
	m := original(stored.Message)
	e.expires = d.expiryOf(m)
	switch {
	case d.isTooOld(stored.Message) || d.hasExpired(m):
		d.counts.expired.Add(1)
		d.finish(stored.Ordinal, e)
	case !d.isForMembers(m.Topic):
		d.giveUp(stored.Ordinal, e, "its topic does not match the filter of the queue")
	default:
		d.detach(stored.Ordinal, e)
		if e.attempts > 0 {
			d.counts.redelivered.Add(1)
		}
		e.attempts++
		e.holder, p.to.loans[stored.Ordinal] = p.to, true
		p.messages = append(p.messages, lend(stored.Ordinal, m))
		p.bytes += m.Size()
	}
}

// isForMembers reports whether members may get a topic, which may be from an earlier filter. The
// broker gives nobody one that begins with $ unless a filter asks for that.
func (d *dispatcher) isForMembers(name string) bool {
	own, isInside := strings.CutPrefix(name, d.queue.Mount)
	return d.queue.Takes(name) || isInside && own != "" && own[0] != '$'
}

func (d *dispatcher) isTooOld(m *store.Message) bool {
	return d.queue.MaxAge > 0 && d.ageOf(m) > d.queue.MaxAge
}

// hasExpired is store.Message.Expired by the cluster's time, and across jumps of the clock.
func (d *dispatcher) hasExpired(m *store.Message) bool {
	return m.Expires != 0 && !time.Now().Before(d.expiryOf(m))
}

// expiryOf returns when a message expires, or zero if it never does.
func (d *dispatcher) expiryOf(m *store.Message) time.Time {
	if m.Expires == 0 {
		return time.Time{}
	}
	return time.Now().Add(time.Duration(m.Expires-m.Accepted)*time.Millisecond - d.ageOf(m))
}

func (d *dispatcher) ageOf(m *store.Message) time.Duration {
	return d.queues.catalog.Broker.AgeOf(m.Accepted)
}

func (d *dispatcher) acceptedAt(m *store.Message) time.Time {
	return d.queues.catalog.Broker.AcceptedAt(m)
}

// wholeLog is the span of all messages after an ordinal.
func wholeLog(after uint64) store.Span { return store.Span{After: after, To: math.MaxUint64} }
