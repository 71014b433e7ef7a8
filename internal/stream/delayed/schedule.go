package delayed

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/internal/stream/pace"
	"github.com/uniomq/unio/store"
)

// maxSleep bounds the sleep while messages wait, so that a jump of the clock is noticed.
const maxSleep = time.Second

// pageSize is how many messages are read from the log at once.
func pageSize() int { return sizes.Choose("read of delayed messages", 256, 1) }

// errClockSet ends a schedule, because its due times are by another clock.
var errClockSet = errors.New("the clock was set")

// A schedule is the work of the node that has the log open.
type schedule struct {
	m   *Messages
	log *broker.Log
	// fail ends the schedule. It is needed after any error, because the table may then lack
	// messages that are still in the log.
	fail context.CancelCauseFunc
	// skew is clock.Skew when the schedule began.
	skew time.Duration
	// table is guarded by m.mu. It is only changed with working held.
	table *table

	// working is held while the table and the log are changed, and guards the fields below. Neither
	// event loops nor publishers wait for it.
	working sync.Mutex
	ended   bool
	// indexed is the ordinal up to which the messages of the log are in the table.
	indexed uint64
	pacer   *broker.Pacer
	// began is when the schedule began. gaveUpOnNodes is when other nodes have last taken too long
	// to make room.
	began, gaveUpOnNodes time.Time
}

// run implements logset.Spec.Run.
func (m *Messages) run(ctx context.Context, l *broker.Log) error {
	for {
		if err := m.runSchedule(ctx, l); !errors.Is(err, errClockSet) {
			return err
		}
	}
}

func (m *Messages) runSchedule(ctx context.Context, l *broker.Log) error {
	ctx, fail := context.WithCancelCause(ctx)
	s := &schedule{
		m: m, log: l, fail: fail, skew: clock.Skew(time.Now()),
		table: newTable(), pacer: broker.NewPacer(m.o.Broker, pace.Patience), began: time.Now(),
	}
	m.setSchedule(s)
	defer m.setSchedule(nil)
	for ctx.Err() == nil {
		var indexed uint64
		err := s.change(ctx, func(w *writes) error {
			indexed = s.indexed
			return s.publishDue(ctx, w)
		})
		if err == nil {
			s.sleep(ctx, indexed)
		}
	}
	s.working.Lock()
	defer s.working.Unlock()
	s.ended = true
	return context.Cause(ctx)
}

func (m *Messages) setSchedule(s *schedule) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.schedule = s
}

// change brings the table up to date, calls do, and waits until all that is durable.
func (s *schedule) change(ctx context.Context, do func(*writes) error) error {
	s.working.Lock()
	defer s.working.Unlock()
	if s.ended {
		return errNotOpen
	}
	w := newWrites(ctx, s.log)
	err := s.indexArrivals(w)
	if err == nil {
		err = do(w)
	}
	err = errors.Join(err, w.wait())
	if err != nil {
		s.ended = true
		s.fail(err)
	}
	return err
}

// sleep returns when a message is due, or when one has arrived after an ordinal.
func (s *schedule) sleep(ctx context.Context, after uint64) {
	wait := maxSleep
	s.m.mu.Lock()
	untilNext, isEmpty := s.table.untilNext(wait), s.table.All.Messages == 0
	s.m.mu.Unlock()
	if s.m.o.TakesMessages() {
		wait = untilNext
	}
	if !isEmpty {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, wait)
		defer cancel()
	}
	if err := s.log.Await(ctx, after); errors.Is(err, broker.ErrMailboxClosed) {
		s.fail(err)
	}
}

// indexArrivals adds the messages that have arrived to the table.
func (s *schedule) indexArrivals(w *writes) error {
	newest := s.log.Size().Newest
	for s.indexed < newest {
		room := min(uint64(pageSize()), newest-s.indexed)
		page, err := s.log.Read(store.Span{After: s.indexed, To: newest},
			make([]store.Delivery, 0, room))
		if err != nil {
			return err
		}
		if len(page) == 0 {
			s.indexed = newest
		}
		for _, d := range page {
			if err := s.index(w, d); err != nil {
				return err
			}
			s.indexed = d.Ordinal
		}
	}
	return nil
}

// index adds one message to the table, and removes the one that it replaces or cancels.
func (s *schedule) index(w *writes, stored store.Delivery) error {
	m := s.m
	d, err := m.delays.Read(stored.Message)
	if err != nil {
		m.o.Log.Warn("A message stays in the log of delayed messages, and is not published: " +
			err.Error() + ".")
		return nil
	}
	tenant, _ := broker.SplitTenant(d.Message.Topic)
	e := &entry{
		position: position{d.Due.UnixMilli(), stored.Ordinal}, size: d.Message.Size(),
		key: hashKey(d.Message.Topic, d.Key), tenant: strings.Clone(tenant), from: publisherOf(d),
	}
	old := s.replace(e, d.Cancels())
	var settle []store.Delivery
	outcome := replaced
	if d.Cancels() {
		settle, outcome = append(settle, stored), cancelled
	}
	if old != nil {
		m.outcomes[outcome].Add(1)
		before, err := s.read(old.Ordinal)
		if err != nil {
			return err
		}
		settle = append(settle, before)
	}
	if len(settle) == 0 {
		return nil
	}
	return w.commit(broker.Unit{Settle: settle})
}

// replace removes and returns the entry with the key of e, if there is one. Unless the message of e
// only cancels, e takes its place.
func (s *schedule) replace(e *entry, cancels bool) (old *entry) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	added := demand{messages: 1, bytes: e.size}
	old = s.table.byKey[e.key]
	if old != nil {
		s.table.remove(old)
		added.replace(old.size)
	}
	delete(s.m.pending.sizeByKey, e.key)
	if !cancels {
		s.table.insert(e)
		s.m.pending.add(e.tenant, -added.messages, -max(added.bytes, 0))
	}
	return old
}

// read returns a message of the table from the log.
func (s *schedule) read(ordinal uint64) (store.Delivery, error) {
	found, err := s.log.Read(store.Span{After: ordinal - 1, To: ordinal},
		make([]store.Delivery, 0, 1))
	if err != nil {
		return store.Delivery{}, err
	}
	if len(found) == 0 {
		return store.Delivery{}, fmt.Errorf("the log lacks the delayed message %d", ordinal)
	}
	return found[0], nil
}

// load is read, and also decodes the message.
func (s *schedule) load(ordinal uint64) (store.Delivery, *broker.Delayed, error) {
	stored, err := s.read(ordinal)
	if err != nil {
		return stored, nil, err
	}
	d, err := s.m.delays.Read(stored.Message)
	return stored, d, err
}

// withTable calls a function with the lock of the table held.
func (s *schedule) withTable(use func(*table)) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	use(s.table)
}
