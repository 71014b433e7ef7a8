package storetest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/store"
)

// model is a simple description of what a store should have.
type model struct {
	sessions map[string]*modelSession
	retained map[string]string
	values   map[string]string // by "table/key"
}

type modelSession struct {
	ref           store.Ref
	subscriptions map[string]byte
	received      map[uint16]bool
	queue         []modelDelivery
	last          uint64
	lastID        uint16
	sent          uint64
	will          string
}

type modelDelivery struct {
	ordinal uint64
	id      uint16
	qos     byte
	state   store.State
	payload string
	since   int // index of the command that added it
}

func newModel() *model {
	return &model{
		sessions: make(map[string]*modelSession), retained: make(map[string]string),
		values: make(map[string]string),
	}
}

func (m *model) clone() *model {
	c := &model{
		sessions: make(map[string]*modelSession), retained: maps.Clone(m.retained),
		values: maps.Clone(m.values),
	}
	for id, s := range m.sessions {
		n := *s
		n.subscriptions, n.received, n.queue =
			maps.Clone(s.subscriptions), maps.Clone(s.received), slices.Clone(s.queue)
		c.sessions[id] = &n
	}
	return c
}

// String has the Ref of each session, because nothing else tells an empty session from the one
// that replaces it.
func (m *model) String() string {
	var b strings.Builder
	for _, id := range slices.Sorted(maps.Keys(m.sessions)) {
		s := m.sessions[id]
		fmt.Fprintf(&b, "%s ref=%x will=%q subscriptions=%v received=%v\n",
			id, s.ref, s.will, s.subscriptions, slices.Sorted(maps.Keys(s.received)))
		for _, d := range s.queue {
			fmt.Fprintf(&b, "  %d/%d/%d/%d:%s\n", d.ordinal, d.id, d.qos, d.state, d.payload)
		}
	}
	fmt.Fprintln(&b, "retained", m.retained, "values", m.values)
	return b.String()
}

// add adds what another model has in the shards that in selects, and returns m.
func (m *model) add(from *model, in func(shard byte) bool) *model {
	for id, s := range from.clone().sessions {
		if in(store.ShardOf(id)) {
			m.sessions[id] = s
		}
	}
	for topic, payload := range from.retained {
		if in(store.ShardOf(topic)) {
			m.retained[topic] = payload
		}
	}
	for name, data := range from.values {
		if _, key, _ := strings.Cut(name, "/"); in(store.ShardOf(key)) {
			m.values[name] = data
		}
	}
	return m
}

// shards adds the shards in which the model has something to a set.
func (m *model) shards(set map[byte]bool) {
	newModel().add(m, func(shard byte) bool {
		set[shard] = true
		return false
	})
}

// observe reads everything from a store that has just been started.
func observe(f *fixture, r *recovered) (*model, error) {
	m := newModel()
	for t, msg := range r.retained {
		m.retained[t] = string(msg.Payload)
	}
	for _, table := range programTables {
		err := f.store.Scan(store.Range{Table: table}, func(key string, data []byte) bool {
			m.values[table+"/"+key] = string(data)
			return true
		})
		if err != nil {
			return nil, err
		}
	}
	for id, s := range r.sessions {
		at, err := f.tryAttach(store.Attach{ClientID: id})
		if err != nil {
			return nil, err
		}
		ms := &modelSession{
			ref: s.Ref, subscriptions: make(map[string]byte), received: make(map[uint16]bool),
		}
		if s.Will != nil {
			ms.will = string(s.Will.Message.Payload)
		}
		for _, sub := range s.Subscriptions {
			ms.subscriptions[sub.Filter] = sub.Options
		}
		for id := range at.Received {
			ms.received[id] = true
		}
		queue, err := f.queue(at.Ref)
		if err != nil {
			return nil, err
		}
		for _, d := range queue {
			ms.queue = append(ms.queue, modelDelivery{
				ordinal: d.Ordinal, id: d.PacketID, qos: d.QoS, state: d.State,
				payload: string(d.Message.Payload),
			})
		}
		m.sessions[id] = ms
	}
	return m, nil
}

// program executes random commands on a store and on a model.
type program struct {
	f      *fixture
	r      *rand.Rand
	model  *model
	states []string // the model as text, after each command
	models []*model
	acked  atomic.Int64 // this command and all before it are durable
	noted  atomic.Int64 // the length of states, for other goroutines
	wg     sync.WaitGroup

	attached map[store.Ref]bool // by this program
}

var (
	programClients = []string{"a", "b", "c", "d"}
	programTables  = []string{"t", "tt"}
)

// step executes one command. It waits for the store only when it attaches a session.
func (p *program) step() {
	if len(p.models) == 0 {
		p.models, p.attached = []*model{p.model.clone()}, make(map[store.Ref]bool)
	}
	id := programClients[p.r.IntN(len(programClients))]
	s := p.model.sessions[id]
	if s == nil || p.r.IntN(12) == 0 {
		p.attach(id)
		return
	}
	tx := &store.Tx{Wait: true}
	switch p.r.IntN(12) {
	case 0, 1, 2, 3:
		p.enqueue(tx)
	case 4, 5:
		p.settle(tx, s)
	case 6:
		id := uint16(p.r.IntN(5) + 1)
		if s.received[id] {
			delete(s.received, id)
			tx.Release(s.ref, id)
		} else {
			s.received[id] = true
			tx.Receive(s.ref, id, p.r.Uint64())
		}
	case 7:
		filter := fmt.Sprint("f", p.r.IntN(5))
		if _, ok := s.subscriptions[filter]; ok && p.r.IntN(2) == 0 {
			delete(s.subscriptions, filter)
			tx.Unsubscribe(s.ref, filter)
		} else {
			s.subscriptions[filter] = byte(p.r.IntN(3))
			tx.Subscribe(s.ref,
				store.Subscription{Filter: filter, Options: s.subscriptions[filter]})
		}
	case 8:
		m := &store.Message{Topic: fmt.Sprint("t", p.r.IntN(5))}
		if p.r.IntN(3) > 0 {
			m.Payload = fmt.Append(nil, p.r.Uint64())
			p.model.retained[m.Topic] = string(m.Payload)
		} else {
			delete(p.model.retained, m.Topic)
		}
		tx.Retain(m)
	case 9:
		s.will = ""
		tx.ClearWill(s.ref)
	case 10:
		if p.r.IntN(4) == 0 {
			delete(p.model.sessions, id)
			tx.Remove(s.ref)
		}
	case 11:
		p.enqueue(tx)
		p.put(tx)
	}
	p.commit(tx)
}

// put puts or deletes a value of each table.
func (p *program) put(tx *store.Tx) {
	key, data := fmt.Sprint(p.r.IntN(5)), fmt.Append(nil, p.r.Uint32())
	for _, table := range programTables {
		if p.r.IntN(3) == 0 {
			delete(p.model.values, table+"/"+key)
			tx.Delete(table, key)
			continue
		}
		p.model.values[table+"/"+key] = string(data)
		p.f.put(tx, table, key, string(data))
	}
}

func (p *program) attach(id string) {
	p.wait()
	a := store.Attach{ClientID: id, Keep: true, Expiry: 60, Clean: p.r.IntN(4) == 0}
	s := p.model.sessions[id]
	if a.Clean || s == nil {
		s = &modelSession{subscriptions: make(map[string]byte), received: make(map[uint16]bool)}
		p.model.sessions[id] = s
	}
	s.will = ""
	if p.r.IntN(2) == 0 {
		s.will = fmt.Sprint("will", p.r.Uint32())
		a.Will = &store.Will{Message: &store.Message{Topic: "w", Payload: []byte(s.will)}}
	}
	s.ref = p.f.attach(a).Ref
	p.attached[s.ref] = true
	p.note()
	p.acked.Store(int64(len(p.states) - 1))
}

// note records the state of the model.
func (p *program) note() {
	p.states = append(p.states, p.model.String())
	p.models = append(p.models, p.model.clone())
	p.noted.Store(int64(len(p.states)))
}

func (p *program) commit(tx *store.Tx) {
	p.note()
	n := int64(len(p.states) - 1)
	// After the Done of a lazy command, the command may still be lost. Only the Done of a later
	// command acknowledges it.
	lazy := !slices.ContainsFunc(tx.Commands, func(c store.Command) bool {
		return c.Op != store.SetSent && c.Op != store.Settle && c.Op != store.ClearWill
	})
	p.wg.Add(1)
	tx.Done = func(err error) {
		defer p.wg.Done()
		if err != nil {
			p.f.t.Errorf("commit: %v", err)
		} else if !lazy {
			p.acked.Store(n)
		}
	}
	p.f.store.Commit(tx)
}

func (p *program) wait() { p.wg.Wait() }

// enqueue puts one message into the queues of some sessions.
func (p *program) enqueue(tx *store.Tx) {
	m := &store.Message{Topic: "t", Payload: fmt.Append(nil, p.r.Uint32())}
	for _, id := range programClients {
		s := p.model.sessions[id]
		if s == nil || p.r.IntN(2) == 0 {
			continue
		}
		s.last++
		d := modelDelivery{
			ordinal: s.last, qos: byte(p.r.IntN(3)), payload: string(m.Payload),
			since: len(p.states),
		}
		if d.qos > 0 {
			s.lastID++
			d.id = s.lastID
		}
		s.queue = append(s.queue, d)
		tx.Enqueue(s.ref, store.Delivery{Message: m, QoS: d.qos}, store.Limit{})
	}
}

// settle changes the state of a delivery by one command, which also changes earlier deliveries.
func (p *program) settle(tx *store.Tx, s *modelSession) {
	n := 0
	for n < len(s.queue) && int64(s.queue[n].since) <= p.acked.Load() {
		n++
	}
	if n == 0 {
		return
	}
	d := &s.queue[p.r.IntN(n)]
	sent := func() {
		s.sent = max(s.sent, d.ordinal)
		for i := range s.queue {
			if s.queue[i].ordinal <= s.sent && s.queue[i].state == store.Queued {
				s.queue[i].state = store.Sent
			}
		}
	}
	switch p.r.IntN(4) {
	case 0:
		sent()
		tx.SetSent(s.ref, d.ordinal)
	case 1:
		if d.qos == 2 {
			if !p.attached[s.ref] {
				p.wait() // a store finds what Next has not returned only on its disk
			}
			sent()
			tx.SetSent(s.ref, d.ordinal)
			if d.state == store.Released {
				d.state = store.Sent
				tx.Unrelease(s.ref, d.ordinal)
				break
			}
			d.state = store.Released
			tx.SetReleased(s.ref, d.ordinal)
			break
		}
		fallthrough
	default:
		sent()
		tx.Settle(s.ref, d.ordinal)
		s.queue = slices.DeleteFunc(s.queue, func(e modelDelivery) bool {
			return e.ordinal == d.ordinal
		})
	}
}
