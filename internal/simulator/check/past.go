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

// checkCoverage asks that a stream has a gap wherever it lacks a message that was routed, and none
// unless something may have been kept from it.
func (m *model) checkCoverage(o *history.Object, inputs []*publication, got *inbox) {
	if o.Keep > 0 || m.hadEver(never, plan.SetClock, plan.BootAhead, plan.WrongClock) {
		return
	}
	v := violation{rule: wrongCoverage, at: m.Settled, site: o.Site, object: o}
	if !m.mayHaveGaps(o) {
		m.count("a stream that must say that it is complete")
		// A cluster is formed before the plan begins, and not all its nodes are in reach then.
		counts := func(end time.Duration) bool { return end > 0 || !m.setup.IsCluster(o.Site) }
		hasGap := slices.ContainsFunc(o.Gaps, func(gap history.Gap) bool { return counts(gap.To) })
		if hasGap || o.CutBefore != nil && counts(*o.CutBefore) {
			m.report(v, "the stream %s says without a cause that it is incomplete, with the gaps %v",
				o.Name, o.Gaps)
		}
	}
	begins := o.Created
	switch {
	case o.InFile && m.setup.IsCluster(o.Site): // It begins once its owner has opened it.
		begins = m.calmAfter(o.Site, begins+moment)
	case m.had(begins, begins, diskFaults...): // It is opened once the store can write.
		begins = m.calmAfter(o.Site, begins)
	}
	for _, p := range inputs {
		routedBy, isSeen := m.firstSeen[p.message.ID]
		if !isSeen {
			routedBy = p.latest
		}
		if !isSeen && !p.certain || p.route != direct || p.earliest <= begins || p.message.Clears ||
			len(got.seen[p.arrivalIn(o.Space)]) > 0 {
			continue
		}
		m.count("a message whose absence a stream must admit")
		isAcknowledged := p.qos > 0 && p.message.Acknowledged()
		admits := func(gap history.Gap) bool {
			return gap.Overlaps(p.earliest, routedBy) && (!gap.OnlyQoS0 || !isAcknowledged)
		}
		if o.CutBefore == nil || *o.CutBefore < p.earliest || !slices.ContainsFunc(o.Gaps, admits) {
			v.publication = p
			m.report(v, "the stream %s lacks %v, and has only the gaps %v", o.Name, p, o.Gaps)
		}
	}
}

// mayHaveGaps reports whether a stream cannot know that it has all messages. A single broker knows
// that also after an orderly restart. A cluster knows it only while no node or link is disturbed.
func (m *model) mayHaveGaps(o *history.Object) bool {
	isCause := func(d *history.Disturbance) bool {
		if m.setup.IsCluster(o.Site) {
			return slices.Contains(d.Sites, o.Site) && !slices.Contains(definitionChanges, d.Do)
		}
		isOrderly := d.Do == plan.Restart || d.Do == plan.StopAll
		return slices.Contains(d.Sites, o.Site) && slices.Contains(processEnds, d.Do) && !isOrderly
	}
	return len(o.Absences) > 0 || m.hadEver(never, diskFaults...) ||
		o.Space.IsTenant() && m.hadLittleRoom(o.Site, -never, never) ||
		slices.ContainsFunc(m.Disturbances, isCause)
}

// definitionChanges leave all nodes and links alone.
var definitionChanges = []plan.Action{plan.Create, plan.Edit, plan.Delete, plan.Reload}
