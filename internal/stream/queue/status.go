package queue

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/internal/stream/logspec"
)

// counts has what has happened to the messages of a queue on this node, since its start.
type counts struct {
	acknowledged, unconfirmed, redelivered, expired, dropped, droppedLetters atomic.Int64
}

// QueueStatus is a queue as the API shows it.
//
//nolint:revive // The name is that of its schema in the API.
type QueueStatus struct {
	Name       string                  `json:"name"`
	InFile     bool                    `json:"in_file" doc:"flow_file defines it, so the API cannot change it"`
	Definition logspec.QueueDefinition `json:"definition"`
	Node       string                  `json:"node,omitempty" doc:"the cluster node that runs it"`

	Messages    int64         `json:"messages" doc:"including those in flight"`
	Bytes       int64         `json:"bytes"`
	InFlight    int           `json:"in_flight" doc:"messages that members have, and have not acknowledged"`
	Oldest      time.Time     `json:"oldest,omitzero" doc:"when the oldest message was queued"`
	Full        bool          `json:"full" doc:"publishers are refused"`
	DeadLetters int64         `json:"dead_letters"`
	MemberCount int           `json:"member_count"`
	Members     []QueueMember `json:"members" nullable:"false" doc:"the first 100 by client id"`

	Acknowledged   int64 `json:"acknowledged" doc:"this and the next five add up what each node has counted since its start"`
	Unconfirmed    int64 `json:"unconfirmed" doc:"sent to members at QoS 0, which may not have got them"`
	Dropped        int64 `json:"dropped" doc:"not queued, because the queue or the disk was full and the publisher could not be refused"`
	Redelivered    int64 `json:"redelivered"`
	Expired        int64 `json:"expired" doc:"dropped because of max_age or their Message Expiry Interval"`
	DroppedLetters int64 `json:"dropped_dead_letters" doc:"dropped to make room for newer ones"`

	Problem string `json:"problem,omitempty" doc:"why the queue does not work as it should"`
}

// QueueMember is a subscription to a queue.
//
//nolint:revive // The name is that of its schema in the API.
type QueueMember struct {
	Client      string `json:"client"`
	Node        string `json:"node,omitempty"`
	InFlight    int    `json:"in_flight"`
	Undelivered int    `json:"undelivered,omitempty" doc:"waiting messages that it may not receive, or that are too large for it"`
}

// shownMembers is the most members that a QueueStatus lists.
const shownMembers = 100

// snapshot is the state of a dispatcher at its last tick.
type snapshot struct {
	members     []QueueMember
	memberCount int
	inFlight    int
	undelivered int // This is the most messages that one member has declined.
	suspects    int
	oldest      time.Time
	buryError   error
}

func (d *dispatcher) takeSnapshot() {
	now := &snapshot{
		memberCount: len(d.members), suspects: d.suspects, oldest: d.oldest, buryError: d.buryError,
	}
	for _, m := range d.members {
		now.members = append(now.members, QueueMember{
			Client: m.client, Node: m.node, InFlight: len(m.loans), Undelivered: len(m.declined),
		})
		now.inFlight += len(m.loans)
		now.undelivered = max(now.undelivered, len(m.declined))
	}
	slices.SortFunc(now.members, func(a, b QueueMember) int {
		return cmp.Or(strings.Compare(a.Client, b.Client), cmp.Compare(b.InFlight, a.InFlight))
	})
	now.members = now.members[:min(len(now.members), shownMembers)]
	d.snapshot.Store(now)
}

// counted returns a status that has only the counters.
func (n *counts) counted() *QueueStatus {
	return &QueueStatus{
		Acknowledged: n.acknowledged.Load(), Unconfirmed: n.unconfirmed.Load(),
		Redelivered: n.redelivered.Load(), Expired: n.expired.Load(), Dropped: n.dropped.Load(),
		DroppedLetters: n.droppedLetters.Load(),
	}
}

// addCounters adds the counters of another status, and reports whether that has counted anything.
func (s *QueueStatus) addCounters(other *QueueStatus) bool {
	s.Acknowledged += other.Acknowledged
	s.Unconfirmed += other.Unconfirmed
	s.Redelivered += other.Redelivered
	s.Expired += other.Expired
	s.Dropped += other.Dropped
	s.DroppedLetters += other.DroppedLetters
	return max(other.Acknowledged, other.Unconfirmed, other.Redelivered, other.Expired,
		other.Dropped, other.DroppedLetters) > 0
}

// describe returns the status of a queue as far as the catalog has it.
func describe(q *catalog.Queue) QueueStatus {
	return QueueStatus{
		Name: q.Name, InFile: q.InFile(), Definition: q.Definition, Members: []QueueMember{},
	}
}

// statusHere returns the status of a queue without its counters, and whether this node runs the
// queue or fails to.
func (s *Queues) statusHere(q *catalog.Queue) (_ QueueStatus, isHere bool) {
	status := describe(q)
	if err := s.logs.Err(q.Log); err != nil {
		status.Problem = "it is not open: " + err.Error()
		return status, true
	}
	d := lookUp(s, s.dispatchers, q.Key())
	if d == nil {
		return status, false
	}
	size, now := d.log.Size(), d.snapshot.Load()
	status.Messages, status.Bytes, status.Full = size.Messages, size.Bytes, d.log.Full()
	status.InFlight, status.MemberCount = min(now.inFlight, int(size.Messages)), now.memberCount
	status.Members = append(status.Members, now.members...)
	if size.Messages > 0 && !now.oldest.IsZero() {
		status.Oldest = clock.Date(now.oldest)
	}
	if letters := lookUp(s, s.deadLetters, q.Key()); letters != nil {
		status.DeadLetters = letters.log.Size().Messages
	}
	switch {
	case now.buryError != nil:
		status.Problem = "messages cannot become dead letters: " + now.buryError.Error()
	case status.Full:
		status.Problem = "it is full, so publishers are refused"
	case now.suspects >= maxSuspects:
		status.Problem = "its members keep leaving without an acknowledgement, so new messages wait"
	case now.undelivered > 0:
		status.Problem = "a member may not receive some messages, or they are too large for it"
	}
	return status, true
}

// StoredByTenant returns the bytes of the tenants' queues that this node runs.
func (s *Queues) StoredByTenant() map[string]int64 {
	all := make(map[string]int64)
	for _, q := range s.catalog.Queues() {
		if q.Tenant == "" {
			continue
		}
		if d := lookUp(s, s.dispatchers, q.Key()); d != nil {
			all[q.Tenant] += d.log.Size().Bytes
		}
		if letters := lookUp(s, s.deadLetters, q.Key()); letters != nil {
			all[q.Tenant] += letters.log.Size().Bytes
		}
	}
	return all
}

// ownedStatus is the status of a queue of any tenant.
type ownedStatus struct {
	QueueStatus
	queue *catalog.Queue
	// hasMoved says that another node runs the queue now, so the status has only counters.
	hasMoved bool
}

// allHere returns the status of those of some queues that this node runs, or has counted for.
func (s *Queues) allHere(queues []*catalog.Queue) (all []ownedStatus) {
	for _, q := range queues {
		status, isHere := s.statusHere(q)
		n := lookUp(s, s.counts, q.Key())
		hasCounted := n != nil && status.addCounters(n.counted())
		if isHere || hasCounted {
			all = append(all, ownedStatus{status, q, !isHere})
		}
	}
	return all
}
