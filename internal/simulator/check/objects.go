package check

import (
	"slices"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// checkObjects keeps the account of streams, queues and flows. The subscribers of a flow that
// republishes keep its account.
func (m *model) checkObjects() {
	for _, o := range m.Objects {
		var inputs []*publication
		for _, p := range m.matching(o.Site, o.Space, o.Filter) {
			if mayTake(o, p) {
				inputs = append(inputs, p)
			}
		}
		switch {
		case o.Deleted != never || o.Created == never:
		case o.Kind == plan.Stream:
			m.checkStream(o, inputs)
		case o.Kind == plan.Queue:
			m.checkQueue(o, inputs)
		case o.Mode == plan.Webhook:
			m.checkWebhook(o, inputs)
		case o.Mode != plan.Republish:
			m.checkFlowWithState(o, inputs)
		}
	}
}

const notOwed = "a message that a stream, a queue or a flow need not have taken"

// owes reports whether an object must have taken a publication, also if its server has crashed.
func owes(o *history.Object, p *publication) bool { return p.qos > 0 && mustTake(o, p) }

func (m *model) reportLostIn(o *history.Object, p *publication, format string) {
	m.report(violation{rule: lost, at: m.Settled, site: o.Site, publication: p, object: o},
		format, o.Name, p)
}

func (m *model) checkStream(o *history.Object, inputs []*publication) {
	got := newInbox()
	perTopic := make(map[string]int)
	for _, d := range o.Content {
		perTopic[d.Topic]++
		if d.Payload == "" {
			continue
		}
		v := violation{rule: unexpected, at: m.Settled, site: o.Site, object: o, delivery: d}
		origins := slices.DeleteFunc(m.origins(d, o.Site, o.Space),
			func(p *publication) bool { return !mayTake(o, p) })
		if len(origins) == 0 {
			m.report(v, "the stream %s has %.80s on %s, which does not belong there", o.Name, d.Payload, d.Topic)
			continue
		}
		m.checkTime(origins, v)
		isOrdered := o.Keep == 0 || !origins[0].repeatable
		m.checkArrival(got, arrival{d.ID, d.Topic}, origins, isOrdered, v)
	}
	m.checkCoverage(o, inputs, got)
	for _, p := range inputs {
		key := p.arrivalIn(o.Space)
		isTrimmed := o.Keep > 0 && perTopic[key.topic] >= o.Keep && m.mayHaveSuccessors(p, o.Keep)
		if isTrimmed {
			continue
		}
		if !owes(o, p) {
			m.waive(notOwed)
			continue
		}
		m.count("a message that a stream must have")
		if len(got.seen[key]) == 0 {
			m.reportLostIn(o, p, "the stream %s lacks %v")
		}
	}
}

// mayHaveSuccessors reports whether n messages may have followed a publication on its topic.
func (m *model) mayHaveSuccessors(p *publication, n int) bool {
	for _, other := range m.byTopic[p.place] {
		switch {
		case other == p || other.until < p.earliest:
		case other.repeatable:
			return true
		default:
			n--
		}
	}
	return n <= 0
}

// checkQueue runs after the sweeper has emptied the queue. So each job is done, or a dead letter.
func (m *model) checkQueue(o *history.Object, inputs []*publication) {
	done := m.jobsDone(o)
	for _, p := range inputs {
		key := p.arrivalIn(o.Space)
		isDead := slices.ContainsFunc(o.DeadLetters,
			func(d *history.Delivery) bool { return key == arrival{d.ID, d.Topic} })
		v := violation{at: m.Settled, site: o.Site, publication: p, object: o}
		if isDead && !p.message.Poison {
			v.rule = falseDeadLetter
			m.report(v, "%v is a dead letter of %s, although it is a good job", p, o.Name)
		}
		if all := done[key]; len(all) > 1 {
			slices.SortFunc(all, byTime)
			v.delivery = all[len(all)-1]
			m.checkOnce(m.origins(v.delivery, o.Site, o.Space), all[:len(all)-1], v)
		}
		if !owes(o, p) {
			m.waive(notOwed)
			continue
		}
		m.count("a job that a queue must give out")
		if len(done[key]) == 0 && !isDead && !m.hasCrossed(o, p) {
			m.reportLostIn(o, p, "no worker of %s has got %v, and it is no dead letter")
		}
	}
}

// jobsDone returns the deliveries that the workers of a queue have acknowledged.
func (m *model) jobsDone(o *history.Object) map[arrival][]*history.Delivery {
	if m.done[o] != nil {
		return m.done[o]
	}
	done := make(map[arrival][]*history.Delivery)
	for _, sub := range m.workersOf(o) {
		for _, d := range sub.session.deliveries {
			if key := (arrival{d.ID, d.Topic}); d.Acked != never && !slices.Contains(done[key], d) {
				done[key] = append(done[key], d)
			}
		}
	}
	m.done[o] = done
	return done
}

// isBridged reports whether the bridge is a worker of a queue.
func (m *model) isBridged(o *history.Object) bool {
	return slices.ContainsFunc(m.setup.Bridge,
		func(line plan.BridgeLine) bool { return line.Pattern == "$queue/"+o.Name })
}

// hasCrossed reports whether the bridge may have taken a job to the other site. It has not if a
// subscriber there should have seen the job then, and none has.
func (m *model) hasCrossed(o *history.Object, p *publication) bool {
	if !m.isBridged(o) {
		return false
	}
	job, isWatched := *p, false
	job.place, job.latest = place{0, m.localTopic(p.topic)}, never
	for _, s := range m.sessions {
		for _, sub := range s.subscriptions {
			if s.client.Site == 0 && s.got(&job) != nil {
				return true
			}
			isWatched = isWatched || s.client.Site == 0 && s.survives && sub.source == live &&
				sub.covers(&job) && sub.qosOf(&job) > 0 && sub.mayGet(&job, never, false) &&
				!m.mayDrop(sub, &job)
		}
	}
	if !isWatched {
		m.waive("a job that the bridge may have taken to where nobody would see it")
	}
	return !isWatched
}

func (m *model) checkWebhook(o *history.Object, inputs []*publication) {
	got := newInbox()
	for _, d := range o.Content {
		if d.ID == "" {
			continue
		}
		v := violation{rule: unexpected, at: d.At, site: o.Site, object: o, delivery: d}
		origins := slices.DeleteFunc(slices.Clone(m.byID[d.ID]),
			func(p *publication) bool { return !mayTake(o, p) || d.At < p.earliest })
		if len(origins) == 0 {
			m.report(v, "the flow %s has sent %.80s, which it should not have selected", o.Name, d.Payload)
			continue
		}
		// A request that is sent again has the same Idempotency-Key.
		key := arrival{id: d.ID}
		isRetry := slices.ContainsFunc(got.seen[key],
			func(e *history.Delivery) bool { return e.Topic == d.Topic })
		if !isRetry || m.allCalm(got.seen[key][0].At, d.At) {
			m.checkArrival(got, key, origins, true, v)
		}
	}
	for _, p := range inputs {
		isDead := slices.ContainsFunc(o.DeadLetters,
			func(d *history.Delivery) bool { return d.ID == p.message.ID })
		if isDead && !p.message.Poison && !p.message.Clears {
			v := violation{
				rule: falseDeadLetter, at: m.Settled, site: o.Site, publication: p, object: o,
			}
			m.report(v, "%v is a dead letter of %s, although the webhook takes it", p, o.Name)
		}
		if !owes(o, p) && (!mustTake(o, p) || !m.staysInMemory(p)) {
			m.waive(notOwed)
			continue
		}
		m.count("a result that the webhook must get")
		if len(got.seen[arrival{id: p.message.ID}]) == 0 && !isDead {
			m.reportLostIn(o, p, "the flow %s has never sent %v, and it is no dead letter")
		}
	}
}

// staysInMemory reports whether a flow must keep a message at QoS 0 until its target takes it. That
// holds through an outage of the target, and through an edit.
func (tl *timeline) staysInMemory(p *publication) bool {
	mayEnd := tl.setup.IsCluster(p.site) || tl.had(p.earliest, never, processEnds...) ||
		tl.couldNotStore(p.earliest, never) || tl.had(p.earliest, never, plan.EmptyFlowFile)
	return !mayEnd || tl.allCalm(p.earliest, p.latest+while)
}
