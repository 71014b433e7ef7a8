package check

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// knownFaults has the faults of the server that are not mended yet, so that a campaign can go on
// past them. Each predicate is as narrow as a client can tell, and has a plan with its name in
// testdata/simulation. Who mends a fault removes its predicate, and keeps its plan.
var knownFaults = slices.Concat(knownInFeatures, knownElsewhere)

var knownInFeatures = []predicate{
	// A new queue, stream or flow misses what is acknowledged before it is stored and all nodes
	// know of it. Only the request that creates a flow waits for that, and only for a while.
	{"new-queue-misses-jobs", rules(lost, wrongResult), func(m *model, v *violation) bool {
		return v.meets(func(o *history.Object, p *publication) bool {
			mayLag := o.InFile || o.Kind != plan.Flow && m.setup.IsCluster(o.Site) ||
				!m.calm(o.Site, o.Requested, o.Created)
			created := o.Created
			for _, absence := range o.Absences {
				if absence.To <= p.earliest {
					created = max(created, absence.To)
				}
			}
			return mayLag && p.earliest < m.calmAfter(o.Site, created+moment)
		})
	}},
	// A bridge acknowledges the jobs of a remote queue, and throws them away.
	{"bridge-empties-queue", rules(lost), func(m *model, v *violation) bool {
		return v.object != nil && v.object.Kind == plan.Queue && m.isBridged(v.object)
	}},
	// A bridge without a connection drops messages at QoS 0, and does not count them.
	{"bridge-drops-uncounted", rules(uncounted), func(_ *model, v *violation) bool {
		return v.publication.route == byBridge && v.publication.qos == 0
	}},
	// A retained message that a bridge gets again when it connects enters streams, queues and flows
	// a second time.
	{"replay-is-news", rules(duplicate), func(_ *model, v *violation) bool { return v.isReplay() }},
	// A reader that repeats its SUBSCRIBE with the same stream-offset loses its position.
	{"reader-loses-position", rules(lost), func(_ *model, v *violation) bool {
		sub := v.subscription
		return sub != nil && sub.request.Offset == "latest" && sub.repeats > 0
	}},
	// $s/ reads the first stream by name, even if that is a history and another one has more.
	{"history-hides-stream", rules(lost), func(m *model, v *violation) bool {
		sub := v.subscription
		return sub != nil && strings.HasPrefix(sub.request.Filter, "$s/") &&
			slices.ContainsFunc(m.Objects, func(o *history.Object) bool {
				return o.Keep > 0 && o.Site == v.site &&
					matches(o.Space, o.Filter, v.publication.topic)
			})
	}},
	// A worker that has subscribed before the first queue existed never gets a job.
	{"early-worker-idles", rules(history.Unfinished), func(m *model, v *violation) bool {
		return v.complaint.Subject == "idle worker" && slices.ContainsFunc(m.workersOf(v.object),
			func(sub *subscription) bool {
				return sub.session.client == v.complaint.Client && m.precedesQueues(sub)
			})
	}},
	// A worker at QoS 0 that wants to see one job removes hundreds.
	{"glance-destroys-jobs", rules(lost), func(m *model, v *violation) bool {
		return v.object != nil &&
			slices.ContainsFunc(m.workersOf(v.object), func(sub *subscription) bool {
				return sub.request.QoS == 0 && v.publication.earliest <= m.endOf(sub.session)
			})
	}},
	// The jobs that a worker has beside a bad one become dead letters with it.
	{"bad-job-buries-good-ones", rules(falseDeadLetter), func(m *model, v *violation) bool {
		return m.workersLost(v, func(e history.Ending) bool { return e == history.Crashed }) > 0
	}},
	// Delayed messages that fall due together overflow a subscriber that keeps up.
	{"delayed-messages-overflow", rules(lost), func(m *model, v *violation) bool {
		return v.publication.route == byDelay && slices.ContainsFunc(v.receivers(),
			func(sub *subscription) bool {
				return m.mayOverflow(sub.session, v.publication, anyPublication)
			})
	}},
	// A tenant's full queue refuses a client of the host.
	{"tenant-queue-refuses-host", rules(falseRefusal), func(_ *model, v *violation) bool {
		return v.object != nil && v.object.Space.IsTenant() &&
			v.publication.publisher().Space == plan.Host
	}},
	// An empty flow file deletes the messages of its streams, queues and flows.
	{"empty-file-deletes", rules(lost), func(m *model, v *violation) bool {
		return v.meets(func(o *history.Object, p *publication) bool {
			return slices.ContainsFunc(o.Absences, func(a history.Period) bool {
				return p.earliest < a.From
			})
		})
	}},
	// A flow stores that it has passed on a change at QoS 0, while the result is only in memory. If
	// that is lost, an acknowledged message with the same value is no change any more.
	{"qos-0-hides-change", rules(wrongResult), func(m *model, v *violation) bool {
		o := v.object
		return o.Mode == plan.Changes && !o.StoreQoS0 && v.at == m.Settled &&
			slices.ContainsFunc(m.byTopic[v.publication.place], func(p *publication) bool {
				return p.qos == 0 && !m.allCalm(p.earliest, p.earliest+moment)
			})
	}},
	// A restart, or a change of the flow file, begins each period of silence anew.
	{"silence-begins-anew", rules(missedSilence), func(m *model, v *violation) bool {
		return m.had(v.since+history.Recovery, v.at, restarts...)
	}},
}

var knownElsewhere = []predicate{
	// A single broker whose disk hangs says that it is healthy.
	{"hung-disk-is-healthy", rules(greenWhileBroken), func(m *model, v *violation) bool {
		return !m.setup.IsCluster(v.site) && m.lasted(v.since, v.at, plan.DiskHangs, plan.DiskSlow)
	}},
}

// meets reports whether a condition holds for one of the streams, queues and flows that the
// violation's message has passed through, and for the publication that this one was to take.
func (v *violation) meets(holds func(*history.Object, *publication) bool) bool {
	o := v.object
	if o == nil && v.subscription != nil {
		o = v.subscription.object
	}
	if o != nil && v.publication != nil && holds(o, v.publication) {
		return true
	}
	for p := v.publication; p != nil; p = p.parent {
		if p.flow != nil && holds(p.flow, p.parent) {
			return true
		}
	}
	return false
}

// isReplay reports whether a stream, a queue or a flow has got a retained message again that had
// crossed the bridge at QoS 2.
func (v *violation) isReplay() bool {
	p := v.publication
	return v.object != nil && p.route == byBridge && p.retain && p.qos == 2
}

// precedesQueues reports whether a worker may have subscribed while its site had no queue.
func (m *model) precedesQueues(sub *subscription) bool {
	return sub.requested <= sub.object.Created || len(sub.object.Absences) > 0
}
