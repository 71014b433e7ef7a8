package flow

import (
	"encoding/hex"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/pipe"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/store"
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
	denied
	delivered
	acked
	dropped
	undelivered
	invalid
	kinds
)

// eventNames has the topic and the name of each kind of event, as in EMQX.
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
}

// awsTopics is how the topics of the events of AWS IoT begin.
const awsTopics = "$aws/events/"

// wanted says which events flows ask for. The broker makes no others.
type wanted struct {
	kinds [kinds]bool
	aws   bool
	// quiet finds the topics to which events about messages may lead. There are no events about
	// them, or each event would cause the next one.
	quiet []*regexp.Regexp
}

func wantedBy(flows map[string]*running) *wanted {
	w, all := new(wanted), make(map[string]*flowfile.Flow)
	for name, f := range flows {
		if f.problem == nil {
			all[name] = f.Flow
		}
	}
	for name, f := range all {
		aboutMessages := false
		for k := range kinds {
			if f.Statement.Takes(eventNames[k].topic) {
				w.kinds[k], aboutMessages = true, k >= denied
			}
		}
		w.aws = w.aws || slices.ContainsFunc(f.Statement.Topics(),
			func(filter string) bool { return strings.HasPrefix(filter, awsTopics) })
		if !aboutMessages {
			continue
		}
		for _, name := range append(flowfile.Downstream(f, all), name) {
			w.silence(all[name])
		}
	}
	return w
}

// silence adds the topics to which a flow publishes to w.quiet.
func (w *wanted) silence(f *flowfile.Flow) {
	topics := f.Topics()
	if f.Failed != nil {
		topics = append(topics, (&flowfile.Flow{Actions: []*flowfile.Action{f.Failed}}).Topics()...)
	}
	for _, texts := range topics {
		for i := range texts {
			texts[i] = regexp.QuoteMeta(texts[i])
		}
		w.quiet = append(w.quiet, regexp.MustCompile("(?s)^"+strings.Join(texts, ".*")+"$"))
	}
}

// about reports whether a flow asks for an event about a message with a topic.
func (w *wanted) about(k kind, topic string) bool {
	return w.kinds[k] && !isOwn(topic) && !strings.HasPrefix(topic, awsTopics) &&
		!slices.ContainsFunc(w.quiet, func(r *regexp.Regexp) bool { return r.MatchString(topic) })
}

// event is what will be published.
type event struct {
	topic  string
	fields Keys
	at     time.Time
	size   int64
}

// maxEvents is how many bytes of events wait in memory. Further ones are lost, and counted.
const maxEvents = 16 << 20

// events publishes what happens in the broker. Hooks must not do so themselves, so a goroutine
// does.
type events struct {
	s           *Flows
	queue       pipe.Pipe[event]
	bytes, lost atomic.Int64
	done        sync.WaitGroup
}

func newEvents(s *Flows) *events {
	e := &events{s: s}
	e.queue.Init()
	return e
}

func (e *events) start() {
	e.done.Go(func() {
		for all := e.queue.Take(nil); len(all) > 0; all = e.queue.Take(nil) {
			size := int64(0)
			for _, one := range all {
				if size += one.size; e.publish(one) != nil {
					e.lost.Add(1)
				}
			}
			// they count until the store has them, which may be slower
			_ = state.Commit(e.s.o.Broker.Store(), func(*store.Tx) error { return nil })
			e.bytes.Add(-size)
		}
	})
}

func (e *events) end() {
	e.queue.Close()
	e.done.Wait()
}

// LostEvents returns how many events flows have not got, because there was no room for them.
func (s *Flows) LostEvents() int64 { return s.events.lost.Load() }

func (e *events) publish(one event) error {
	if text, _ := one.fields["payload"].(string); !utf8.ValidString(text) {
		delete(one.fields, "payload")
		one.fields["payload_hex"] = hex.EncodeToString([]byte(text))
	}
	one.fields["timestamp"] = one.at.UnixMilli()
	payload, err := json.Marshal(one.fields)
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

func (e *events) put(topic string, fields Keys) {
	size := sizeOf(fields) + int64(len(topic))
	if e.bytes.Add(size) > maxEvents || !e.queue.Put(event{topic, fields, time.Now(), size}) {
		e.bytes.Add(-size)
		e.lost.Add(1)
	}
}

// tell adds an event about a client, if a flow asks for it. c may be nil.
func (e *events) tell(k kind, c *broker.Client, fields Keys) {
	if !e.wanted().kinds[k] {
		return
	}
	if fields["event"] = eventNames[k].name; c != nil {
		fields["clientid"], fields["username"] = c.ID, c.Username
		if ip := c.IP(); ip.IsValid() {
			fields["peerhost"], fields["peername"] = ip.String(), c.RemoteAddr.String()
		}
		if c.LocalAddr != nil {
			fields["sockname"] = c.LocalAddr.String()
		}
		if at := c.ConnectedAtMilli(); at != 0 {
			fields["connected_at"] = at
		}
		if len(c.Attributes) > 0 {
			fields["client_attrs"] = attributesOf(c)
		}
	}
	e.put(eventNames[k].topic, fields)
}

// tellAWS adds an event in the form of AWS IoT, if a flow asks for such events.
func (e *events) tellAWS(group, name string, c *broker.Client, fields Keys) {
	if e.wanted().aws && !strings.ContainsAny(c.ID, "+#") {
		fields["clientId"], fields["principalIdentifier"] = c.ID, c.Username
		fields["eventType"] = name
		e.put(awsTopics+group+"/"+name+"/"+c.ID, fields)
	}
}

func (e *events) wanted() *wanted { return e.s.current.Load().wanted }
