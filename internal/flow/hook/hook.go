// Package hook lets an HTTP service pass, change or refuse messages before they are routed.
package hook

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/topic"
)

const (
	maxOpen = 64 // requests
	// The circuit breaker opens after maxErrors in a row, for pause.
	maxErrors, pause = 5, 5 * time.Second
)

// ErrRefused is wrapped by the error for a message that the service has refused.
var ErrRefused = errors.New("the hook refuses it")

// A Hook is one service.
type Hook struct {
	to      sink.Caller
	timeout time.Duration
	open    chan struct{}

	mu     sync.Mutex
	errors int // in a row
	last   error
	until  time.Time
}

// New returns a Hook. The timeout begins when a request is sent.
func New(to sink.Caller, timeout time.Duration) *Hook {
	return &Hook{to: to, timeout: timeout, open: make(chan struct{}, maxOpen)}
}

// message is the JSON of requests and answers.
type message struct {
	Topic      string      `json:"topic"`
	Payload    []byte      `json:"payload"`
	QoS        byte        `json:"qos"`
	Retain     bool        `json:"retain"`
	ClientID   string      `json:"clientid"`
	Username   string      `json:"username"`
	Tenant     string      `json:"tenant,omitempty"` // of the topic
	Properties [][2]string `json:"user_properties"`
}

// Ask returns the message that goes on, and does not change p. c may be nil.
func (h *Hook) Ask(ctx context.Context, c *broker.Client, p *mqtt.Publish) (*mqtt.Publish, error) {
	select {
	case h.open <- struct{}{}:
		defer func() { <-h.open }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if err := h.broken(); err != nil {
		return nil, err
	}
	m := message{
		Topic: string(p.Topic), Payload: append([]byte{}, p.Payload...), QoS: p.QoS,
		Retain: p.Retain, Properties: [][2]string{},
	}
	if m.Tenant, _ = broker.SplitTenant(m.Topic); c != nil {
		m.ClientID, m.Username = c.ID, c.Username
	}
	for _, u := range p.Properties.User {
		m.Properties = append(m.Properties, [2]string{string(u.Name), string(u.Value)})
	}
	a, err := h.call(ctx, m)
	switch {
	case err != nil, a.Status == http.StatusNoContent:
	case a.Status == http.StatusOK:
		p, err = m.change(*p, a.Body)
	case a.Status == http.StatusBadRequest, a.Status == http.StatusUnprocessableEntity:
		h.note(nil)
		return nil, fmt.Errorf("%w: %w", ErrRefused, a.Err())
	default:
		err = fmt.Errorf("expected the status 200, 204, 400 or 422, not %d", a.Status)
	}
	h.note(err)
	return p, err
}

func (h *Hook) call(ctx context.Context, m message) (sink.Answer, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, h.timeout,
		fmt.Errorf("no answer within %v", h.timeout))
	defer cancel()
	body, err := json.Marshal(m)
	if err != nil {
		return sink.Answer{}, err
	}
	return h.to.Call(ctx, body)
}

// change applies an answer to p.
func (m message) change(p mqtt.Publish, answer []byte) (*mqtt.Publish, error) {
	next, d := m, json.NewDecoder(bytes.NewReader(answer))
	d.DisallowUnknownFields()
	if err := d.Decode(&next); err != nil && len(answer) > 0 {
		return nil, fmt.Errorf("expected fields of the request in the answer: %w", err)
	}
	if next.QoS != m.QoS || next.ClientID != m.ClientID || next.Username != m.Username {
		return nil, errors.New("the answer cannot change qos, clientid or username")
	}
	if to, _ := broker.SplitTenant(next.Topic); to != m.Tenant || next.Tenant != m.Tenant {
		return nil, errors.New("the answer cannot move the message into or out of a tenant")
	}
	if err := topic.ValidName(next.Topic); err != nil {
		return nil, fmt.Errorf("the answer: %w", err)
	}
	p.Topic, p.Payload, p.Retain = []byte(next.Topic), next.Payload, next.Retain
	p.Properties.User = nil
	for _, u := range next.Properties {
		if max(len(u[0]), len(u[1])) > topic.MaxBytes {
			return nil, errors.New("a user property in the answer is too long")
		}
		p.Properties.AddUser(u[0], u[1])
	}
	// what a client could not send must not reach other clients either
	return &p, new(mqtt.Properties).DecodeForwarded(p.Properties.AppendForwarded(nil))
}

// Failing reports whether the last request has failed.
func (h *Hook) Failing() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.errors > 0
}

func (h *Hook) broken() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.errors >= maxErrors && time.Now().Before(h.until) {
		return h.last
	}
	return nil
}

func (h *Hook) note(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.errors, h.last, h.until = h.errors+1, err, time.Now().Add(pause); err == nil {
		h.errors = 0
	}
}
