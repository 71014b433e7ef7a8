package check

import (
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// checkTime asks that a stream of a single broker dates a message by the clock as that was set at
// the end of the message's own run.
func (m *model) checkTime(origins []*publication, v violation) {
	p := origins[0]
	message := p.message
	if m.setup.IsCluster(p.site) || len(origins) > 1 || p.route != direct || message.IsWill ||
		message.Sends > 1 || !message.Acknowledged() || len(m.Sites[p.site].Clock) == 0 {
		return
	}
	offsets := m.finalOffsets(p.site, message.Answered)
	if slices.Max(offsets) > clock.Unbelievable {
		m.waive("the time of a message from a run whose clock was far ahead")
		return
	}
	if m.mayMissEra(v.object, message) {
		m.waive("the time of a message whose stream has not seen where the clock went back")
		return
	}
	m.count("the time of a message in a stream")
	fits := func(offset time.Duration) bool {
		at := v.delivery.Stored - offset
		return message.Sent-5*time.Millisecond <= at && at <= message.Answered+5*time.Millisecond
	}
	if !slices.ContainsFunc(offsets, fits) {
		v.rule, v.publication = wrongTime, p
		m.report(v, "the stream %s dates %v at %s, by a clock whose offset ended as one of %v",
			v.object.Name, p, history.Clock(v.delivery.Stored), offsets)
	}
}

// mayMissEra reports whether a stream cannot know that the clock has gone back after a message: it
// was retired then, or was just taking the message, or the clock had passed the message's date
// again before the next run had opened the stream.
func (tl *timeline) mayMissEra(o *history.Object, message *history.Message) bool {
	date := message.Sent
	return slices.ContainsFunc(tl.Sites[o.Site].Clock, func(e history.ClockEvent) bool {
		if e.At < message.Sent {
			date = message.Sent + e.Offset
		}
		if e.IsStart {
			opened := e.At + moment
			if tl.had(e.At, e.At, diskFaults...) || tl.had(e.At, e.At, plan.Pause) {
				opened = tl.calmAfter(o.Site, e.At)
			}
			began := e.At - 10*time.Millisecond
			return e.At > message.Sent && began+e.Offset <= date && date <= opened+e.Offset
		}
		isRetired := slices.ContainsFunc(o.Absences, func(absence history.Period) bool {
			return absence.Overlaps(e.At-while, e.At+while)
		})
		return isRetired || message.Sent <= e.At && e.At <= message.Answered
	})
}

// finalOffsets returns the offset that the clock of a single broker has had at the end of the run
// that has a time. There are several if the broker may have ended before it had stored a jump.
func (tl *timeline) finalOffsets(site int, at time.Duration) (offsets []time.Duration) {
	events := tl.Sites[site].Clock
	start := 0
	for i, e := range events {
		if e.IsStart && e.At <= at {
			start = i
		}
	}
	run := events[start+1:]
	next := slices.IndexFunc(run, func(e history.ClockEvent) bool { return e.IsStart })
	if next >= 0 {
		run = run[:next]
	}
	offsets = append(offsets, events[start].Offset)
	for _, e := range run {
		if next < 0 || tl.calmBesidesClock(site, e.At) && tl.hasStoredSince(site, e.At) {
			offsets = offsets[:0]
		}
		offsets = append(offsets, e.Offset)
	}
	return offsets
}

// calmBesidesClock reports whether nothing else has disturbed a site in the seconds around a time.
func (tl *timeline) calmBesidesClock(site int, at time.Duration) bool {
	return !slices.ContainsFunc(tl.disturbances(site, at, at+3*moment),
		func(d *history.Disturbance) bool {
			return d.Do != plan.SetClock && d.Overlaps(at, at+3*moment)
		})
}

// hasStoredSince reports whether a site has acknowledged a message in the seconds after a time. It
// has then noticed a jump of its clock.
func (tl *timeline) hasStoredSince(site int, at time.Duration) bool {
	return slices.ContainsFunc(tl.Clients, func(c *history.Client) bool {
		return c.Site == site && slices.ContainsFunc(c.Messages, func(m *history.Message) bool {
			return m.Acknowledged() && !m.IsWill && at < m.Sent && m.Answered < at+2*moment
		})
	})
}

// checkCoverage asks that a stream of a single broker says that it is incomplete if it lacks a
// message that was routed, and otherwise only if something may have been kept from it.
func (m *model) checkCoverage(o *history.Object, inputs []*publication, got *inbox) {
	if m.setup.IsCluster(o.Site) || o.Keep > 0 || m.hadEver(never, plan.SetClock, plan.BootAhead) {
		return
	}
	v := violation{rule: wrongCoverage, at: m.Settled, site: o.Site, object: o}
	m.count("a stream that says from when on it is complete")
	hasCause := len(o.Absences) > 0 || m.hadEver(never, diskFaults...) ||
		o.Space.IsTenant() && m.hadLittleRoom(o.Site, -never, never)
	if o.CutBefore != nil && !hasCause {
		m.report(v, "the stream %s says without a cause that it is incomplete", o.Name)
	}
	begins := o.Created
	if m.had(begins, begins, diskFaults...) { // It is opened once the store can write.
		begins = m.calmAfter(o.Site, begins)
	}
	for _, p := range inputs {
		seen, isRouted := m.firstSeen[p.message.ID]
		if !isRouted || p.route != direct || p.earliest <= begins || p.message.Clears ||
			len(got.seen[p.arrivalIn(o.Space)]) > 0 {
			continue
		}
		// A crash loses what was not acknowledged.
		isDurable := p.certain && p.qos > 0
		if !isDurable && m.had(p.earliest, m.calmAfter(o.Site, seen+2*while), processEnds...) {
			m.waive("a message that a stream may have lost in a crash")
			continue
		}
		m.count("a message whose absence a stream must admit")
		if o.CutBefore == nil || *o.CutBefore < p.earliest {
			v.publication = p
			m.report(v, "the stream %s lacks %v, and says that it is complete", o.Name, p)
		}
	}
}
