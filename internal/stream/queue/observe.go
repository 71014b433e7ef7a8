package queue

import (
	"time"

	"github.com/uniomq/unio/internal/admin"
	adminapi "github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/metrics"
)

// Metrics returns those of the queues that this node runs, and what it has counted for others.
func (s *Queues) Metrics() []metrics.Metric {
	from := metrics.NewSource(func() []ownedStatus { return s.allHere(s.catalog.Queues()) })
	metric := func(
		name string, kind metrics.Kind, unit, help string, read func(*ownedStatus) float64,
	) metrics.Metric {
		return from.Metric(metrics.Metric{
			Name: name, Kind: kind, Unit: unit, Help: help, Labels: []string{"queue"},
		}, func(all []ownedStatus, add metrics.Adder) {
			for i := range all {
				if kind == metrics.Counter || !all[i].hasMoved {
					add(read(&all[i]), all[i].queue.Qualified())
				}
			}
		})
	}
	return []metrics.Metric{
		metric("unio_work_queue_messages", metrics.Gauge, "",
			"Messages in a queue, including those in flight.",
			func(q *ownedStatus) float64 { return float64(q.Messages) }),
		metric("unio_work_queue_bytes", metrics.Gauge, "bytes", "The size of a queue's messages.",
			func(q *ownedStatus) float64 { return float64(q.Bytes) }),
		metric("unio_work_queue_in_flight", metrics.Gauge, "",
			"Messages that the members of a queue have not acknowledged yet.",
			func(q *ownedStatus) float64 { return float64(q.InFlight) }),
		metric("unio_work_queue_members", metrics.Gauge, "", "Connected members of a queue.",
			func(q *ownedStatus) float64 { return float64(q.MemberCount) }),
		metric("unio_work_queue_lag_seconds", metrics.Gauge, "seconds",
			"The age of a queue's oldest message.", (*ownedStatus).lagSeconds),
		metric("unio_work_queue_dead_letters", metrics.Gauge, "", "Stored dead letters of a queue.",
			func(q *ownedStatus) float64 { return float64(q.DeadLetters) }),
		metric("unio_work_queue_acknowledged_total", metrics.Counter, "",
			"Messages that a member of a queue has acknowledged.",
			func(q *ownedStatus) float64 { return float64(q.Acknowledged) }),
		metric("unio_work_queue_unconfirmed_total", metrics.Counter, "",
			"Messages that a queue has sent at QoS 0, and so removed without an acknowledgement.",
			func(q *ownedStatus) float64 { return float64(q.Unconfirmed) }),
		metric("unio_work_queue_dropped_total", metrics.Counter, "",
			"Messages that a full queue has missed, because their publishers could not be refused.",
			func(q *ownedStatus) float64 { return float64(q.Dropped) }),
		metric("unio_work_queue_redelivered_total", metrics.Counter, "",
			"Messages that were given to a member again.",
			func(q *ownedStatus) float64 { return float64(q.Redelivered) }),
		metric("unio_work_queue_expired_total", metrics.Counter, "",
			"Messages dropped because of max_age or their Message Expiry Interval.",
			func(q *ownedStatus) float64 { return float64(q.Expired) }),
		metric("unio_work_queue_dropped_dead_letters_total", metrics.Counter, "",
			"Dead letters dropped to make room for newer ones.",
			func(q *ownedStatus) float64 { return float64(q.DroppedLetters) }),
	}
}

func (q *ownedStatus) lagSeconds() float64 {
	if q.Oldest.IsZero() {
		return 0
	}
	return max(time.Since(q.Oldest).Seconds(), 0)
}

// Problems returns the queues of this node that fail, or have lost messages. A tenant gets only its
// own.
func (s *Queues) Problems(c *admin.Caller) (all []adminapi.Finding) {
	queues := s.catalog.Queues()
	if c.Tenant != "" {
		queues = s.catalog.QueuesOf(c.Tenant)
	}
	for _, q := range s.allHere(queues) {
		for _, found := range q.findings() {
			found.Kind, found.Name, found.Subject = "queue", q.Name, found.Text
			if q.queue.Tenant != c.Tenant { // Only its tenant can mend it.
				found.Name, found.Severity = q.queue.Qualified(), adminapi.SeverityWarning
			}
			all = append(all, found)
		}
	}
	if c.Tenant != "" {
		return all
	}
	for _, id := range s.logs.Orphans() {
		all = append(all, adminapi.Finding{
			Kind: "queue", Severity: adminapi.SeverityWarning, Name: id, Count: 1,
			Text: "this node has the messages of a queue, but not its definition: give each node " +
				"the same flow_file",
		})
	}
	return all
}

func (q *ownedStatus) findings() (all []adminapi.Finding) {
	add := func(severity string, count int64, unit, text string) {
		if count > 0 {
			all = append(all, adminapi.Finding{
				Severity: severity, Count: adminapi.CountOf(count), Unit: unit, Text: text,
				Important: text == adminapi.HasDeadLetters,
			})
		}
	}
	if q.Problem != "" {
		add(adminapi.SeverityError, 1, "", q.Problem)
	}
	add(adminapi.SeverityWarning, q.DeadLetters, adminapi.UnitMessages, adminapi.HasDeadLetters)
	add(adminapi.SeverityWarning, q.Expired, adminapi.UnitDropped,
		"messages expired before a member took them")
	add(adminapi.SeverityWarning, q.Dropped, adminapi.UnitDropped,
		"it has missed messages while it or the disk was full")
	add(adminapi.SeverityError, q.DroppedLetters, adminapi.UnitDropped,
		"the oldest dead letters were dropped to make room for newer ones")
	return all
}
