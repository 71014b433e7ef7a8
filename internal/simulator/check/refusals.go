package check

import (
	"slices"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/mqtt"
)

// checkRefusals asks for a true cause of each refused message. What a tenant does is no cause for
// refusing anybody else.
func (m *model) checkRefusals() {
	for _, c := range m.Clients {
		for _, message := range c.Messages {
			if message.Answered == never || !message.Code.Failed() {
				continue
			}
			m.count("a refused message")
			p := &publication{
				message: message, place: place{c.Site, c.Space.Prefix() + message.Topic},
				earliest: message.Sent, until: message.Answered,
			}
			if !m.hasTrueCause(p) {
				m.report(violation{
					rule: falseRefusal, at: message.Answered, site: c.Site, publication: p,
					object: m.smallQueueFor(p),
				}, "%v was refused with %v", p, message.Code)
			}
		}
	}
}

func (m *model) hasTrueCause(p *publication) bool {
	c, message := p.publisher(), p.message
	if message.Code != mqtt.QuotaExceeded {
		isDisturbed := !m.calm(p.site, message.Sent, message.Answered)
		if isDisturbed {
			m.waive("a cause for a message that was refused in a disturbance")
		}
		return isDisturbed
	}
	isOwnAndFull := func(o *history.Object) bool {
		return o.MaxMessages > 0 && mayTake(o, p) && (o.Space == c.Space || o.Space == plan.Host) &&
			m.mayBeFull(o, p)
	}
	return c.Space == plan.NoisyTenant || m.couldNotStore(message.Sent, message.Answered) ||
		m.wasPausedWhileRefusing(message.Sent, message.Answered) ||
		slices.ContainsFunc(m.Objects, isOwnAndFull)
}

// couldNotStore reports whether a server may have refused what it must store between two times,
// because its disk was full, or had kept it waiting for longer than its watchdog allows.
func (tl *timeline) couldNotStore(from, to time.Duration) bool {
	const patience = 7 * time.Second
	hasHung := func(d *history.Disturbance) bool {
		isStuck := d.Do == plan.DiskHangs || d.Do == plan.DiskSlow
		isStuck = isStuck && d.Overlaps(from-2*time.Second, to)
		// The wait may have begun in an earlier disturbance that overlaps this one.
		began := min(to, d.To) - patience
		return isStuck && tl.had(began, began, plan.DiskHangs, plan.DiskSlow)
	}
	return tl.had(from, to, fullDisks...) || slices.ContainsFunc(tl.Disturbances, hasHung)
}

// wasPausedWhileRefusing reports whether a server may not have seen yet that its disk has room
// or responds again, because it has stood still since then.
func (tl *timeline) wasPausedWhileRefusing(from, to time.Duration) bool {
	return slices.ContainsFunc(tl.Disturbances, func(d *history.Disturbance) bool {
		return d.Do == plan.Pause && d.Overlaps(from-moment, to) &&
			tl.couldNotStore(d.From, d.From)
	})
}

// mayBeFull reports whether a queue may have been at its limit when a message came.
func (m *model) mayBeFull(o *history.Object, p *publication) bool {
	room := o.MaxMessages
	for _, other := range m.matching(o.Site, o.Space, o.Filter) {
		isGone := other.message.Sends == 1 && slices.ContainsFunc(
			m.jobsDone(o)[other.arrivalIn(o.Space)], func(d *history.Delivery) bool {
				return m.settledBy(d)+moment < p.earliest && d.Acked+moment < d.Connection.Left &&
					m.calm(o.Site, d.At, p.until)
			})
		if other.earliest <= p.until && mayTake(o, other) && !isGone {
			room -= other.message.Sends
		}
	}
	return room <= 0
}

// checkBridge asks that the bridge counts what it drops at QoS 0 while the other broker is down.
func (m *model) checkBridge() {
	for _, p := range m.publications {
		if p.route != byBridge || p.site != 1 || p.qos > 0 || p.retain {
			continue
		}
		outage := m.knownOutage(p.parent)
		if outage == nil || m.hasArrived(p) {
			continue
		}
		if m.isDuring(plan.ChangeBridge, p.parent) {
			m.waive("the count of a message at QoS 0 that came while its bridge was replaced")
			continue
		}
		m.count("a message at QoS 0 for a broker that is down")
		v := violation{rule: uncounted, at: outage.To, publication: p}
		if !m.spend(&v, bridgeDrops) {
			m.report(v, "the bridge has neither sent nor counted %v", p)
		}
	}
}

// isDuring reports whether a publication may have been routed while an action was under way.
func (tl *timeline) isDuring(action plan.Action, p *publication) bool {
	return slices.ContainsFunc(tl.Disturbances, func(d *history.Disturbance) bool {
		return d.Do == action && d.Overlaps(p.earliest, p.latest)
	})
}

// knownOutage returns a kill of the other broker that the bridge knew of when a message came.
func (m *model) knownOutage(local *publication) *history.Disturbance {
	for _, d := range m.Disturbances {
		if d.Do != plan.Kill || m.setup.SiteOf(d.Node) != 1 {
			continue
		}
		if !local.certain || local.earliest < d.From+moment || local.latest > d.To-moment {
			continue
		}
		// Behind a cut link, the bridge may not know yet that its connection has ended.
		if !m.had(d.From, local.latest, plan.Isolate, plan.CutLink, plan.CutOneWay) {
			return d
		}
	}
	return nil
}
