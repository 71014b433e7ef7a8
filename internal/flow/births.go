package flow

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/lang/schema"
	"github.com/uniomq/unio/internal/flow/sparkplug"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// births are the births of Sparkplug that one action knows. They are noted while the broker routes,
// so also those for which the queue has no room. They outlive a change of the flow, and are stored
// in the shard of the mailbox. ADR 80 tells why.
type births struct {
	id     string       // of the mailbox
	mount  string       // of the flow
	limit  func() int64 // the bytes for a tenant's action; nil: maxBirthBytes
	wake   chan struct{}
	saving sync.Mutex // held during a commit

	mu      sync.Mutex
	all     map[string]*birthsOf // by the topics of the births
	changed map[string]bool      // the topics whose values in the store are old
	size    int
	// restored is the size after the store was read. So many bytes stay, also beyond the limit.
	restored int
	loaded   int64 // when the store was read; 0: not yet
	first    int64 // the time of the first message that was noted
	// gap says that the broker may have accepted births that are neither here nor in the store
	gap bool
}

// birthsOf is the value in the store for an edge node or a device.
type birthsOf struct {
	Topic string `json:"topic"`
	sparkplug.History
	stored bool
}

// maxBirthBytes is how much memory the births of an action may take.
const maxBirthBytes = 16 << 20

// birthIndex has the Sparkplug births that flows know.
type birthIndex struct {
	*environment

	byMailbox    sync.Map // It has a *births for the id of a mailbox.
	birthWatches birthWatches
}

// birthsFor returns the births of an action.
func (s *birthIndex) birthsFor(id string) *births {
	starting := s.current.Load().flows == nil
	b, _ := s.byMailbox.LoadOrStore(id, &births{
		id: id, mount: broker.TenantPrefix(tenantOfMailbox(id)), wake: make(chan struct{}, 1),
		gap: s.clustered || !starting, limit: s.birthLimitOf(tenantOfMailbox(id)),
	})
	return b.(*births)
}

// birthLimitOf returns births.limit for the actions of a tenant, or of "".
func (s *birthIndex) birthLimitOf(tenant string) func() int64 {
	if tenant == "" {
		return nil
	}
	return func() int64 {
		now := s.current.Load()
		return now.bounds.births(now.tenantActions[tenant])
	}
}

// maxSize returns how much memory the births may take. mu is held.
func (b *births) maxSize() int {
	if b.limit == nil {
		return maxBirthBytes
	}
	return max(int(b.limit()), b.restored)
}

// isBeyondLimit reports whether the store has had more births than the limit allows. b may be nil.
func (b *births) isBeyondLimit() bool {
	if b == nil || b.limit == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return int64(min(b.restored, b.size)) > b.limit()
}

// missBirths says that an action does not get births for now.
func (s *birthIndex) missBirths(id string) {
	if found, ok := s.byMailbox.Load(id); ok {
		b := found.(*births)
		b.mu.Lock()
		defer b.mu.Unlock()
		b.all, b.changed, b.size, b.loaded, b.first, b.gap = nil, nil, 0, 0, 0, true
	}
}

// forgetBirths removes the births of an action.
func (s *birthIndex) forgetBirths(id string) error {
	s.byMailbox.Delete(id)
	var keys []string
	err := s.o.Broker.Store().Scan(birthRange(id), func(key string, _ []byte) bool {
		keys = append(keys, key)
		return true
	})
	if err != nil || keys == nil {
		return err
	}
	return state.Commit(s.o.Broker.Store(), func(tx *store.Tx) error {
		for _, key := range keys {
			tx.Delete(format.FlowBirthTable, key)
		}
		return nil
	})
}

func birthRange(id string) store.Range {
	return store.Range{Table: format.FlowBirthTable, Prefix: id + "#"}
}

// key returns the key for a topic. A number at its end moves it to the shard of the mailbox.
func (b *births) key(name string) string {
	start := fmt.Sprintf("%s%.16x-", birthRange(b.id).Prefix, sha256.Sum256([]byte(name)))
	return store.KeyIn(store.ShardOf(b.id), start)
}

// edit calls change for the births with a topic. change reports whether they must be stored again.
// Without room, those that were not used for long are forgotten. mu is held.
func (b *births) edit(name string, change func(*birthsOf) bool) {
	one := b.all[name]
	if one == nil {
		if b.all == nil {
			b.all, b.changed = make(map[string]*birthsOf), make(map[string]bool)
		}
		one = &birthsOf{Topic: name}
		b.all[name] = one
		b.size += len(name) + one.Size()
	}
	b.size -= one.Size()
	if change(one) {
		b.touch(name)
	}
	b.size += one.Size()
	for b.size > b.maxSize() {
		oldest, left := one, 16
		for _, other := range b.all { // a sample
			if other.Last() < oldest.Last() || b.all[oldest.Topic] != oldest {
				oldest = other
			}
			if left--; left == 0 {
				break
			}
		}
		b.remove(oldest)
	}
}

func (b *births) touch(name string) {
	b.changed[name] = true
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

func (b *births) remove(one *birthsOf) {
	b.size -= len(one.Topic) + one.Size()
	delete(b.all, one.Topic)
	if delete(b.changed, one.Topic); one.stored {
		b.touch(one.Topic)
	}
}

// metricsOf returns what a birth declares, or nil if the user of the flow may not read it.
func (r *runner) metricsOf(m *store.Message, budget *value.Budget) []byte {
	if !r.f.may(broker.ActionReceive, m) {
		return nil
	}
	return declaredMetrics(m, budget)
}

// noteInMemory adds a birth that has just arrived, to births that are never stored.
func (b *births) noteInMemory(m *store.Message, metrics []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.edit(m.Topic, func(one *birthsOf) bool {
		one.Born(m.Accepted, metrics)
		return false
	})
}

// noteBirth is told of each message while the broker routes. isBirth says whether it is one.
func (r *runner) noteBirth(m *store.Message, budget *value.Budget) (isBirth, loaded bool) {
	b, name := r.births, sparkplug.BirthTopic(m.Topic)
	if name == "" {
		return false, true
	}
	var metrics []byte
	if isBirth = name == m.Topic; isBirth {
		metrics = r.metricsOf(m, budget)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.first = cmp.Or(b.first, m.Accepted)
	b.edit(name, func(one *birthsOf) bool {
		if isBirth {
			return one.Born(m.Accepted, metrics)
		}
		return one.Note(m.Accepted, m.Payload)
	})
	return isBirth, b.loaded != 0
}

// matchWithBirths is match for an action that keeps births. Until they are loaded, a worker
// decides. A birth that can be stored also waits in the queue, in case of a crash.
func (r *runner) matchWithBirths(m *store.Message, memo *broker.Memo) bool {
	if isResultTopic(m.Topic) {
		return r.matchResult(m)
	}
	isBirth, loaded := r.noteBirth(m, &r.decode(m, memo).Budget)
	if !r.isRetry(m) && r.isTooLarge(m) {
		return false
	}
	if isBirth && !r.f.source.takes(r.f.Statement, m.Topic) {
		return m.QoS > 0 || r.a.StoreQoS0
	}
	return r.match(m, memo) || !loaded && !r.f.disabled.Load() && r.f.mayRead(m)
}

// recoverBirth is told of each message that leaves the mailbox. A birth may have come while the
// action did not run, or just before a crash. It is in the store before it is settled.
func (r *runner) recoverBirth(d store.Delivery) error {
	b, m := r.births, d.Message
	if b == nil || d.Ordinal == 0 || sparkplug.BirthTopic(m.Topic) != m.Topic {
		return nil
	}
	metrics := r.metricsOf(m, &value.Budget{Brief: true})
	b.mu.Lock()
	if m.Accepted <= b.loaded {
		b.edit(m.Topic, func(one *birthsOf) bool { return one.Recover(m.Accepted, metrics) })
	}
	b.mu.Unlock()
	return b.save(r.f.s.o.Broker.Store())
}

// use lets a message find its birth. b may be nil.
func (b *births) use(m *lang.Message) {
	if m.Birth = nil; b != nil && m.Event == "" && sparkplug.BirthTopic(m.Topic) != "" {
		m.Birth = b.find
	}
}

func (b *births) find(m *lang.Message) schema.Birth {
	name := sparkplug.BirthTopic(m.Topic)
	m.Budget.Scan(name)
	if name == m.Topic {
		return nil
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if one := b.all[b.mount+name]; one != nil {
		return one.Find(m.Timestamp.UnixMilli(), m.Payload)
	}
	return nil
}

// load reads the store, unless that was done. It forgets the births that the filters do not match,
// because it would miss the next ones. The mailbox is open.
func (b *births) load(from store.Store, filters []string, watched *standby) error {
	b.mu.Lock()
	loaded := b.loaded != 0
	b.mu.Unlock()
	var all, seen []birthsOf
	complete := false
	if !loaded {
		seen, complete = watched.births()
		var wrong error
		err := from.Scan(birthRange(b.id), func(_ string, data []byte) bool {
			all = append(all, birthsOf{})
			wrong = format.FlowBirth.Unmarshal(data, &all[len(all)-1])
			return wrong == nil
		})
		if err = errors.Join(err, wrong); err != nil {
			return fmt.Errorf("the births of Sparkplug in the store: %w", err)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.loaded = cmp.Or(b.loaded, clock.Now().UnixMilli())
	gap := b.gap && !complete
	if !loaded {
		b.restored = maxBirthBytes
		defer func() { b.restored = b.size }()
	}
	for _, old := range all {
		if n := len(old.Births); gap && n > 0 && len(old.Births[n-1].Metrics) > 0 {
			old.Births = append(old.Births, sparkplug.Declaration{At: cmp.Or(b.first, b.loaded)})
		}
		b.edit(old.Topic, func(one *birthsOf) bool {
			one.stored = true
			one.Restore(old.Births)
			return gap
		})
	}
	for _, other := range seen {
		for _, d := range other.Births {
			b.edit(other.Topic, func(one *birthsOf) bool { return one.Recover(d.At, d.Metrics) })
		}
	}
	for name, one := range b.all {
		if !slices.ContainsFunc(filters, func(f string) bool { return topic.Match(f, name) }) {
			b.remove(one)
		}
	}
	return nil
}

// save stores what has changed, and waits for it.
func (b *births) save(to store.Store) error {
	b.saving.Lock()
	defer b.saving.Unlock()
	b.mu.Lock()
	all := make([]birthsOf, 0, len(b.changed))
	for name := range b.changed {
		copied := birthsOf{Topic: name}
		if one := b.all[name]; one != nil {
			copied.Births, one.stored = slices.Clone(one.Births), true
		}
		all = append(all, copied)
	}
	clear(b.changed)
	b.mu.Unlock()
	if len(all) == 0 {
		return nil
	}
	err := state.Commit(to, func(tx *store.Tx) (err error) {
		for _, one := range all {
			if len(one.Births) == 0 {
				tx.Delete(format.FlowBirthTable, b.key(one.Topic))
				continue
			}
			data, wrong := format.FlowBirth.Marshal(one)
			err = cmp.Or(err, wrong, tx.Put(format.FlowBirthTable, b.key(one.Topic), data))
		}
		return err
	})
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := 0; err != nil && b.changed != nil && i < len(all); i++ {
		b.changed[all[i].Topic] = true
	}
	return err
}

// keepBirths loads the births of the action, and stores them from then on. stop waits until ctx has
// ended and the last ones are stored.
func (r *runner) keepBirths(ctx context.Context, fail func(error)) (stop func(), _ error) {
	b, s := r.births, r.f.s.o.Broker.Store()
	if b == nil { // it may have had some before a change
		return func() {}, r.f.s.births.forgetBirths(r.id)
	}
	if r.readsResults() { // Its births are only for messages from before the flow had a mode.
		r.f.s.births.missBirths(r.id)
	}
	if err := b.load(s, r.filters(), r.standby); err != nil {
		return nil, err
	}
	if !r.readsResults() {
		r.adoptBirths(ctx)
	}
	var done sync.WaitGroup
	done.Go(func() {
		for ended := false; !ended; {
			select {
			case <-b.wake:
			case <-ctx.Done():
				ended = true
			}
			if err := b.save(s); err != nil {
				fail(err)
			}
		}
	})
	return done.Wait, nil
}

// filters returns the topic filters of the action's mailbox.
func (r *runner) filters() []string {
	all := r.f.Statement.Topics()
	if r.births != nil {
		all = sparkplug.WithBirths(all)
	}
	if all = r.f.source.mounted(all); r.f.ingest != "" && !slices.Contains(all, r.f.ingest) {
		all = append(slices.Clip(all), r.f.ingest)
	}
	return all
}
