package check

import (
	"slices"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

const delayedPublished = "unio_delayed_outcomes_total:published"

// checkDelayedCounts asks that a single broker has published no delayed message a second time,
// unless it has crashed at that moment. No subscriber with a clean session would see that, because
// none is connected yet when a broker starts.
func (m *model) checkDelayedCounts() {
	for site := range m.setup.Sites {
		// A broker whose disk has failed it publishes again what it could not remove.
		isExact := !m.setup.IsCluster(site) && !m.hasUncertainDate(never) &&
			!m.hadEver(never, plan.DiskFails, plan.DiskFull, plan.FlipBit)
		if !m.setup.Delayed || !isExact {
			continue
		}
		most := 0
		for _, c := range m.Clients {
			for _, message := range c.Messages {
				if c.Site == site && message.Delay > 0 {
					most += message.Sends * (1 + m.crashesWhenDue(site, message))
				}
			}
		}
		m.count("a broker's count of the delayed messages that it has published")
		if n := int(m.Sites[site].Counters[delayedPublished]); n > most {
			m.report(violation{rule: alarm, at: m.Settled, site: site},
				"site %d has published %d delayed messages, but has got only %d", site, n, most)
		}
	}
}

// crashesWhenDue counts the ends of a broker that may have come between the publication of a
// delayed message and the sync of its removal.
func (tl *timeline) crashesWhenDue(site int, message *history.Message) (n int) {
	isUndisturbed := func(from, to time.Duration) bool {
		return !slices.ContainsFunc(tl.disturbances(site, from, to),
			func(d *history.Disturbance) bool { return d.Overlaps(from-2*moment, to) })
	}
	due := message.Sent + message.Delay
	syncedBy := due + 100*time.Millisecond + 40*time.Duration(tl.setup.Preemption)
	mayWait := tl.setup.HasTinyQueues() && message.Topic != plan.DueTopic
	isPunctual := message.Sends == 1 && !mayWait &&
		message.Connection.Client.Space != plan.NoisyTenant &&
		isUndisturbed(message.Sent, message.Sent+moment) && isUndisturbed(due, syncedBy)
	if isPunctual {
		return 0
	}
	for _, d := range tl.disturbances(site, due, never) {
		if slices.Contains(processEnds, d.Do) {
			n++
		}
	}
	return n
}
