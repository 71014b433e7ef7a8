// Package hook lets an HTTP service pass, change or refuse messages before they are routed.
package hook

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/topic"
)

const (
	maxOpen = 64 // requests
	// The messages of one tenant have at most tenantOpen requests, and tenantBytes together. A
	// larger message is sent alone.
	tenantOpen, tenantBytes = 8, 1 << 20
	// A circuit breaker opens after maxErrors in a row, for pause.
	maxErrors, pause = 5, 5 * time.Second
	// forgetAfter is how long the breaker of a tenant without requests is kept.
	forgetAfter = 10 * time.Minute
)

// ErrRefused is wrapped by the error for a message that the service has refused.
var ErrRefused = errors.New("the hook refuses it")

// A Hook is one service.
type Hook struct {
	to      sink.Caller
	timeout time.Duration
	open    chan struct{}
	shares  fairpool.Slots // They are bytes, by tenant.

	mu sync.Mutex // guards the fields below
	// breakers has the tenants whose last request has failed. "" stands for all other topics.
	breakers map[string]breaker
	swept    time.Time // when old breakers were last removed
	failing  bool      // the last request of all has failed
}

// breaker is the circuit breaker for the messages of one tenant.
type breaker struct {
	errors int // in a row
	last   error
	until  time.Time
}

// New returns a Hook. The timeout begins when a request is sent.
func New(to sink.Caller, timeout time.Duration) *Hook {
	h := &Hook{
		to: to, timeout: timeout, open: make(chan struct{}, maxOpen),
		breakers: make(map[string]breaker),
	}
	h.shares.SetLimits(0, tenantBytes)
	return h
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
	tenant, _ := broker.SplitTenant(string(p.Topic))
	if tenant != "" {
		tenant = strings.Clone(tenant) // a breaker must not keep the whole topic
		claim := fairpool.Claim{Key: tenant, Count: max(sizeOf(p), tenantBytes/tenantOpen)}
		if _, err := h.shares.Claim(ctx, claim); err != nil {
			return nil, context.Cause(ctx)
		}
		defer h.shares.Return(claim)
	}
	select {
	case h.open <- struct{}{}:
		defer func() { <-h.open }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	if err := h.broken(tenant); err != nil {
		return nil, err
	}
	m := message{
		Topic: string(p.Topic), Payload: append([]byte{}, p.Payload...), QoS: p.QoS,
		Retain: p.Retain, Tenant: tenant, Properties: [][2]string{},
	}
	if c != nil {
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
		h.note(tenant, nil)
		return nil, fmt.Errorf("%w: %w", ErrRefused, a.Err())
	default:
		err = fmt.Errorf("expected the status 200, 204, 400 or 422, not %d", a.Status)
	}
	h.note(tenant, err)
	return p, err
}

// sizeOf returns about how many bytes a message has in a request.
func sizeOf(p *mqtt.Publish) int64 {
	const perProperty = 32
	size := len(p.Topic) + len(p.Payload)
	for _, u := range p.Properties.User {
		size += perProperty + len(u.Name) + len(u.Value)
	}
	return int64(size)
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

// decode sets the fields that an answer has. The answer is empty, or one object and nothing else.
func (m *message) decode(answer []byte) error {
	if len(answer) == 0 {
		return nil
	}
	if !bytes.HasPrefix(bytes.TrimSpace(answer), []byte("{")) || !json.Valid(answer) {
		return errors.New("expected one JSON object as the answer")
	}
	d := json.NewDecoder(bytes.NewReader(answer))
	d.DisallowUnknownFields()
	if err := d.Decode(m); err != nil {
		return fmt.Errorf("expected fields of the request in the answer: %.300s", err.Error())
	}
	return nil
}

// ofBroker finds the topics of the broker. A mount point may be any text, so it looks everywhere.
var ofBroker = lazyregexp.New(`\$(SYS|CONTROL|share)(/|$)`)

// change applies an answer to p.
func (m message) change(p mqtt.Publish, answer []byte) (*mqtt.Publish, error) {
	next := m
	if err := next.decode(answer); err != nil {
		return nil, err
	}
	if next.QoS != m.QoS || next.ClientID != m.ClientID || next.Username != m.Username {
		return nil, errors.New("the answer cannot change qos, clientid or username")
	}
	if to, _ := broker.SplitTenant(next.Topic); to != m.Tenant || next.Tenant != m.Tenant {
		return nil, errors.New("the answer cannot move the message into or out of a tenant")
	}
	if next.Topic != m.Topic && ofBroker.MatchString(next.Topic) {
		return nil, errors.New("the answer has a topic of the broker")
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
	return h.failing
}

func (h *Hook) broken(tenant string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if b := h.breakers[tenant]; b.errors >= maxErrors && time.Now().Before(b.until) {
		return b.last
	}
	return nil
}

func (h *Hook) note(tenant string, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failing = err != nil
	if err == nil {
		delete(h.breakers, tenant)
		return
	}
	now := time.Now()
	h.breakers[tenant] = breaker{h.breakers[tenant].errors + 1, err, now.Add(pause)}
	if now.Sub(h.swept) > forgetAfter {
		h.swept = now
		maps.DeleteFunc(h.breakers,
			func(_ string, b breaker) bool { return now.Sub(b.until) > forgetAfter })
	}
}
