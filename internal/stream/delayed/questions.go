package delayed

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/store"
)

var errNotOpen = errors.New("the log of delayed messages is not open")

// questions are what any node can ask the owner of the log.
type questions struct {
	askUsage  *sharded.Request[struct{}, usages]
	askList   *sharded.Request[listRequest, listAnswer]
	askCancel *sharded.Request[cancelRequest, int]
	askPurge  *sharded.Request[string, int]
}

// listRequest asks for the messages that follow a position.
type listRequest struct {
	Tenant   string // If it is empty, the messages of all tenants are included.
	After    position
	Limit    int
	Payloads bool
}

type listAnswer struct {
	Items []DelayedMessage
	Total usage
	// Last is the position of the last item if more follow, and zero otherwise.
	Last position
}

// cancelRequest removes one message. The answer is 1 if it has, and otherwise 0.
type cancelRequest struct {
	Tenant  string // If it is not empty, the message must be one of this tenant.
	Ordinal uint64
	// Accepted tells the message from one that had its ordinal before a restore.
	Accepted int64
}

func (m *Messages) addQuestions() {
	m.askUsage = addQuestion(m, "delayed-usage",
		func(context.Context, *schedule, struct{}) (usages, error) { return m.usageHere(), nil })
	m.askList = addQuestion(m, "delayed-list", list)
	m.askCancel = addQuestion(m, "delayed-cancel", cancel)
	m.askPurge = sharded.Add(m.o.Values, "delayed-purge",
		func(string) string { return broker.DelayedLog }, m.purge)
}

func addQuestion[I, O any](
	m *Messages, name string, answer func(context.Context, *schedule, I) (O, error),
) *sharded.Request[I, O] {
	return sharded.Add(m.o.Values, name, func(I) string { return broker.DelayedLog },
		func(ctx context.Context, in []I) ([]O, error) {
			m.mu.Lock()
			s := m.schedule
			m.mu.Unlock()
			if s == nil || len(in) != 1 {
				return nil, errNotOpen
			}
			// A caller that leaves must not end the schedule in the middle of a change.
			ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), fanout.Timeout)
			defer stop()
			out, err := answer(ctx, s, in[0])
			return []O{out}, err
		})
}

func ask[I, O any](ctx context.Context, q *sharded.Request[I, O], in I) (out O, _ error) {
	all, err := q.Send(ctx, in)
	if err != nil {
		return out, err
	}
	return all[0], nil
}

func list(ctx context.Context, s *schedule, r listRequest) (answer listAnswer, _ error) {
	err := s.change(ctx, func(*writes) error {
		var all []position
		s.withTable(func(t *table) {
			all, answer.Total = t.positions(r.Tenant), t.All
			if r.Tenant != "" {
				answer.Total = t.Tenants[r.Tenant]
			}
		})
		all = slices.DeleteFunc(all, func(p position) bool { return p.compare(r.After) <= 0 })
		slices.SortFunc(all, position.compare)
		if len(all) > r.Limit {
			all, answer.Last = all[:r.Limit], all[r.Limit-1]
		}
		for _, p := range all {
			_, d, err := s.load(p.Ordinal)
			if err != nil {
				return err
			}
			answer.Items = append(answer.Items, describe(d, p.Ordinal, r,
				s.m.o.Broker.AcceptedAt(&d.Message)))
		}
		return nil
	})
	return answer, err
}

func cancel(ctx context.Context, s *schedule, r cancelRequest) (int, error) {
	return s.cancel(ctx, r.Accepted, func(t *table) []*entry {
		if e := t.byOrdinal[r.Ordinal]; e != nil && (r.Tenant == "" || e.tenant == r.Tenant) {
			return []*entry{e}
		}
		return nil
	})
}

// cancel removes the messages that find returns. Unless accepted is 0, they must have that date.
func (s *schedule) cancel(
	ctx context.Context, accepted int64, find func(*table) []*entry,
) (count int, _ error) {
	err := s.change(ctx, func(w *writes) error {
		var all []*entry
		s.withTable(func(t *table) { all = find(t) })
		for _, e := range all {
			stored, err := s.read(e.Ordinal)
			if err != nil {
				return err
			}
			if accepted != 0 && stored.Message.Accepted != accepted {
				continue
			}
			s.withTable(func(t *table) { t.remove(e) })
			unit := broker.Unit{Settle: []store.Delivery{stored}, Sync: true}
			if err := w.commit(unit); err != nil {
				return err
			}
			s.m.outcomes[cancelled].Add(1)
			count++
		}
		return nil
	})
	return count, err
}

// overdue returns for how long the first message that is not parked has been due on this node.
func (m *Messages) overdue(now time.Time) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.schedule == nil {
		return 0
	}
	due, ok := m.schedule.table.firstDue(time.Now())
	if !ok {
		return 0
	}
	return now.Sub(time.UnixMilli(due))
}
