package flow

import (
	"encoding/hex"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
	"github.com/uniomq/unio/internal/lib/pipe"
	"github.com/uniomq/unio/internal/lib/plainjson"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// kind is a kind of event.
type kind int

// Those from denied on are about messages.
const (
	connected kind = iota
	disconnected
	connack
	subscribed
	unsubscribed
	problemRaised
	problemResolved
	denied
	delivered
	acked
	dropped
	undelivered
	invalid
	kinds
	ofAWS = kinds // all those in the form of AWS IoT
	// unsubscribedTopic stands for the events of the kind dropped that only the profile emqx gets.
	unsubscribedTopic = kinds + 1
)

// eventNames has the topic and the name of each kind of event. EMQX has the same, but for those
// about problems.
var eventNames = [kinds]struct{ topic, name string }{
	connected:    {"$events/client/connected", "client.connected"},
	disconnected: {"$events/client/disconnected", "client.disconnected"},
	connack:      {"$events/client/connack", "client.connack"},
	subscribed:   {"$events/session/subscribed", "session.subscribed"},
	unsubscribed: {"$events/session/unsubscribed", "session.unsubscribed"},
	denied:       {"$events/auth/check_authz_complete", "client.check_authz_complete"},
	delivered:    {"$events/message/delivered", "message.delivered"},
	acked:        {"$events/message/acked", "message.acked"},
	dropped:      {"$events/message/dropped", "message.dropped"},
	undelivered:  {"$events/message/delivery_dropped", "delivery.dropped"},
	invalid:      {"$events/schema_validation/failed", "schema.validation_failed"},

	problemRaised:   {"$events/problem/raised", "problem.raised"},
	problemResolved: {"$events/problem/resolved", "problem.resolved"},
}

// event is what will be published.
type event struct {
	topic  string
	fields Keys
	at     time.Time
	size   int64
	owner  string // whose share it counts for: see eventMemory
}

// maxEvents is how many bytes of events wait in memory, besides those of tenants. Further ones are
// lost, and counted.
const maxEvents = 16 << 20

// eventMemory counts the bytes of events by their owner. That is a tenant, "" for the broker, or
// allTenants for the clients that have named a tenant without logging in.
type eventMemory struct {
	ofBroker  atomic.Int64
	ofTenants fairpool.Shares
}

// take reports whether the owner's share has room for an event, and charges it if so.
func (m *eventMemory) take(owner string, size int64) bool {
	if owner != "" {
		return m.ofTenants.Take(owner, size)
	}
	if m.ofBroker.Add(size) > maxEvents {
		m.ofBroker.Add(-size)
		return false
	}
	return true
}

func (m *eventMemory) release(owner string, size int64) {
	if owner != "" {
		m.ofTenants.Add(owner, -size)
	} else {
		m.ofBroker.Add(-size)
	}
}

// eventOwner returns the owner of an event in a tenant or in "". c may be nil.
func eventOwner(tenant string, c *broker.Client) string {
	if tenant != "" && c != nil && c.ConnectedAtMilli() == 0 {
		return allTenants
	}
	return tenant
}

// events publishes what happens in the broker. Hooks must not do so themselves, so a goroutine
// does.
type events struct {
	s           *environment
	queue       pipe.Pipe[event]
	queued      eventMemory // the events until the store has them
	lost        atomic.Int64
	lostByOwner sync.Map // *atomic.Int64
	done        sync.WaitGroup
	unstored    *unstoredProblems
}

func newEvents(s *environment) *events {
	e := &events{s: s, unstored: newUnstoredProblems(s)}
	e.queue.Init()
	e.queued.ofTenants.SetSize(tenantBounds{}.events())
	return e
}

// countLost counts an event that its owner's share had no room for.
func (e *events) countLost(owner string) {
	e.lost.Add(1)
	n, _ := e.lostByOwner.LoadOrStore(owner, new(atomic.Int64))
	n.(*atomic.Int64).Add(1)
}

// LostEventsOf returns how many events of a tenant were dropped, because its share was full.
func (s *Flows) LostEventsOf(tenant string) int64 {
	if n, ok := s.executor.events.lostByOwner.Load(tenant); ok {
		return n.(*atomic.Int64).Load()
	}
	return 0
}

func (e *events) start() {
	e.done.Go(func() {
		for all := e.queue.Take(nil); len(all) > 0; all = e.queue.Take(nil) {
			for _, one := range all {
				if e.publish(one) != nil {
					e.lost.Add(1)
				}
			}
			// they count until the store has them, which may be slower
			_ = state.Commit(e.s.o.Broker.Store(), func(*store.Tx) error { return nil })
			for _, one := range all {
				e.queued.release(one.owner, one.size)
			}
		}
	})
}

func (e *events) end() {
	e.unstored.end()
	e.queue.Close()
	e.done.Wait()
}

// LostEvents returns how many events flows have not got, because there was no room for them.
func (s *Flows) LostEvents() int64 { return s.executor.events.lost.Load() }

func (e *events) publish(one event) error {
	if text, _ := one.fields["payload"].(string); !utf8.ValidString(text) {
		delete(one.fields, "payload")
		one.fields["payload_hex"] = hex.EncodeToString([]byte(text))
	}
	one.fields["timestamp"] = one.at.UnixMilli()
	// Devices may subscribe to events, and the parsers of small ones do not undo escapes.
	payload, err := plainjson.Marshal(one.fields)
	if err != nil {
		return err
	}
	return e.s.o.Broker.Publish(&store.Message{
		Topic: one.topic, Payload: payload, QoS: 1, Origin: store.OriginFlow,
		Accepted: clock.Date(one.at).UnixMilli(),
	})
}

func sizeOf(fields Keys) int64 {
	size := 2 * overhead
	for _, v := range fields {
		text, _ := v.(string)
		texts, _ := v.([]string)
		if inner, ok := v.(Keys); ok {
			size += int(sizeOf(inner))
		}
		size += len(text) + len(strings.Join(texts, ""))
	}
	return int64(size)
}

func (e *events) put(owner, topic string, fields Keys) {
	size := sizeOf(fields) + int64(len(topic))
	if !e.queued.take(owner, size) {
		e.countLost(owner)
	} else if !e.queue.Put(event{topic, fields, time.Now(), size, owner}) {
		e.queued.release(owner, size)
		e.lost.Add(1)
	}
}

// tenantOf returns the tenant of a client, which may be nil.
func tenantOf(c *broker.Client) string {
	if c == nil {
		return ""
	}
	return c.TenantName()
}

// Unmounted returns a topic or a filter as the clients of a tenant see it.
func Unmounted(tenant, name string) string {
	_, rest, _ := topic.SplitShare(name)
	return strings.TrimSuffix(name, rest) + strings.TrimPrefix(rest, broker.TenantPrefix(tenant))
}

// tell adds an event about a client, if a flow asks for it. c may be nil.
func (e *events) tell(k kind, c *broker.Client, fields Keys) { e.tellIn(tenantOf(c), k, c, fields) }

// tellIn is tell below the prefix of a tenant.
func (e *events) tellIn(tenant string, k kind, c *broker.Client, fields Keys) {
	if !e.wanted().asks(k, tenant) {
		return
	}
	if name, ok := fields["topic"].(string); ok {
		fields["topic"] = Unmounted(tenant, name)
	}
	if fields["event"] = eventNames[k].name; c != nil {
		fields["clientid"], fields["username"] = c.ID, c.Username
		if ip := c.IP(); ip.IsValid() {
			fields["peerhost"], fields["peername"] = ip.String(), c.RemoteAddr.String()
		}
		if c.LocalAddr != nil && tenant == "" { // tenants know nothing of nodes
			fields["sockname"] = c.LocalAddr.String()
		}
		if at := c.ConnectedAtMilli(); at != 0 {
			fields["connected_at"] = at
		}
		if len(c.Attributes) > 0 {
			fields["client_attrs"] = attributesOf(c)
		}
	}
	e.put(eventOwner(tenant, c), broker.TenantPrefix(tenant)+eventNames[k].topic, fields)
}

func (e *events) wanted() *wanted { return e.s.current.Load().wanted }
