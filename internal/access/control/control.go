// Package control handles requests that clients publish to topics below $CONTROL. Each such topic
// is an endpoint with a handler. The response is published to TOPIC/response. Only the client that
// sent the request gets it, and only if it has a subscription for this topic and may receive it.
//
// The Authorizer decides whether a client may send the request, before the endpoint gets it.
// Messages to $CONTROL and to topics below it are never routed or retained. The engine also refuses
// wills for these topics. Therefore no client can pretend to be an endpoint.
//
// The package starts no goroutines. A handler runs in a goroutine of the client's connection, never
// in an event loop. Meanwhile the broker does not read from this connection.
//
//	b := broker.Make()
//	endpoints := control.New(b)
//	endpoints.Handle("$CONTROL/broker/v1", func(c *broker.Client, payload []byte) []byte {
//		return answer(payload)
//	})
//	err := b.Start(broker.Options{Interceptors: []broker.Interceptor{endpoints}})
package control

import (
	"encoding/json"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// Prefix is the beginning of all endpoint topics.
const Prefix = "$CONTROL/"

// ResponseSuffix follows the topic of an endpoint in the topic of its responses.
const ResponseSuffix = "/response"

// A Handler handles one request of a client and returns the response. nil means that there is no
// response. The payload is valid only during the call. The handler may block; meanwhile the client
// waits for the acknowledgement. Many goroutines call handlers at the same time.
type Handler func(c *broker.Client, payload []byte) (response []byte)

// A ThenHandler is a Handler that can do something after the response is sent. The function then
// may be nil. If it returns an error, the client is disconnected after its request is acknowledged.
// The error must wrap a mqtt.ReasonCode.
type ThenHandler func(c *broker.Client, payload []byte) (response []byte, then func() error)

// Endpoints holds the handlers by topic. All methods may be called at any time.
type Endpoints struct {
	mu     sync.Mutex // held by Handle
	table  atomic.Pointer[map[string]ThenHandler]
	broker *broker.Broker
}

var _ broker.Blocking = (*Endpoints)(nil)

// New returns an Endpoints without any handler. b sends the responses.
func New(b *broker.Broker) *Endpoints {
	e := &Endpoints{broker: b}
	e.table.Store(&map[string]ThenHandler{})
	return e
}

// Handle sets the handler of a topic, from the next request on. If h is nil, the endpoint is
// removed. The topic includes the mount point of the listener.
func (e *Endpoints) Handle(topic string, h Handler) {
	if h == nil {
		e.HandleThen(topic, nil)
		return
	}
	e.HandleThen(topic, func(c *broker.Client, payload []byte) ([]byte, func() error) {
		return h(c, payload), nil
	})
}

// HandleThen is like Handle, for a ThenHandler.
func (e *Endpoints) HandleThen(topic string, h ThenHandler) {
	e.mu.Lock()
	defer e.mu.Unlock()
	table := maps.Clone(*e.table.Load())
	if h == nil {
		delete(table, topic)
	} else {
		table[topic] = h
	}
	e.table.Store(&table)
}

// Ask passes a request of an operator to the endpoint of a topic, and returns its response. It
// returns false if there is no such endpoint.
func (e *Endpoints) Ask(operator *broker.Client, topic string, payload []byte) ([]byte, bool) {
	h := (*e.table.Load())[topic]
	if h == nil {
		return nil, false
	}
	response, then := h(operator, payload)
	if then != nil {
		_ = then() // the error is for a client, and an operator has no connection that could end
	}
	return response, true
}

// Concerns implements broker.Selective.
func (e *Endpoints) Concerns(topic []byte) bool { return broker.IsControl(topic) }

// MayBlock implements broker.Blocking: handlers hash passwords and write files.
func (e *Endpoints) MayBlock() bool { return true }

// Intercept handles every message of a client to $CONTROL or below it. These messages go no
// further.
func (e *Endpoints) Intercept(from broker.Source, p *mqtt.Publish) error {
	if from.Origin != store.OriginClient {
		return nil // nobody gets the response
	}
	c := from.Client
	topic := string(p.Topic)
	response, then := NotAvailable(), func() error { return nil }
	if h := (*e.table.Load())[topic]; h != nil {
		var after func() error
		if response, after = h(c, p.Payload); after != nil {
			then = after
		}
	}
	if response != nil {
		// An error means that the response topic is too long, and then no client can have a
		// subscription for it.
		_, _ = e.broker.PublishTo(c.ID,
			&store.Message{Topic: topic + ResponseSuffix, Payload: response})
	}
	if err := then(); err != nil {
		return fmt.Errorf("%w: %w", broker.ErrTaken, err)
	}
	return broker.ErrTaken
}

// NotAvailable returns the response for an endpoint that does not exist, or that the client cannot
// use.
func NotAvailable() []byte { return Error("endpoint not available") }

// Error returns the response to a request that is invalid as a whole, in Mosquitto's format.
func Error(text string) []byte {
	b, _ := json.Marshal(struct {
		Error string `json:"error"`
	}{text})
	return b
}
