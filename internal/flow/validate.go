package flow

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/hook"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// validator is a validation that is in force.
type validator struct {
	*flowfile.Validation
	file           *source
	events         *events
	slots          *workerSlots
	long           atomic.Bool // a small message has caused long work
	valid, invalid atomic.Int64
	last           atomic.Value // an invalidMessage

	hook       *hook.Hook // nil: none
	hookErrors atomic.Int64
	lastError  atomic.Value // an invalidMessage
}

type invalidMessage struct {
	why string
	at  time.Time
}

var _ broker.Blocking = (*validator)(nil)

// Concerns implements broker.Selective.
func (v *validator) Concerns(name []byte) bool {
	return slices.ContainsFunc(v.Statement.Topics(), func(filter string) bool {
		// $tenant/+/# spares a tenant's $SYS, as # does the broker's
		return topic.Match(filter, name) && (!bytes.HasPrefix(inTenant(name), []byte("$")) ||
			strings.HasPrefix(inTenant(filter), "$") && filter != broker.TenantRoot+"#")
	}) && !isOwn(string(name))
}

// MayBlock implements broker.Blocking. Only a condition is brief enough for an event loop, and
// only for small messages.
func (v *validator) MayBlock() bool {
	return v.Schema != nil || v.Transform || len(v.Statement.Schemas()) > 0 || v.long.Load() ||
		v.hook != nil
}

var messages = sync.Pool{New: func() any { return new(lang.Message) }}

// check returns the payload with which a message goes on, or why the message is not valid.
func (v *validator) check(from broker.Source, p *mqtt.Publish) (payload []byte, err error) {
	m := messages.Get().(*lang.Message)
	defer messages.Put(m)
	work := func() (err error) {
		v.file.fill(m, &store.Message{
			Topic: string(p.Topic), Payload: p.Payload, QoS: p.QoS, Retain: p.Retain,
			Properties: p.Properties.AppendForwarded(nil), Accepted: clock.Now().UnixMilli(),
		}, "")
		if c := from.Client; c != nil {
			m.ClientID, m.Username, m.Peer = c.ID, c.Username, c.IP()
			if v.Statement.NeedsClientAttrs() {
				m.ClientAttrs = attributesJSON(c)
			}
		}
		payload, err = v.Check(m)
		return err
	}
	if done, err := briefly(m, work); done {
		return payload, err
	}
	ctx, mayWait := from.MayWait()
	if mayWait {
		tenant, _ := broker.SplitTenant(string(p.Topic))
		key := tenant
		if from.Client != nil && from.Origin != store.OriginBridge {
			key = clientsOf(key)
		}
		if v.slots.budgets.AwaitBudget(ctx, tenant) != nil ||
			v.slots.long.Acquire(ctx, key) != nil {
			return nil, value.ErrStopped
		}
		defer v.slots.long.Release(key)
		defer v.slots.budgets.BeginWork(tenant).End()
	} else {
		v.long.Store(true) // the broker knows better for the next message
	}
	err = fully(m, value.Budget{}, work)
	return payload, err
}

// Intercept implements broker.Interceptor.
func (v *validator) Intercept(from broker.Source, p *mqtt.Publish) error {
	if !p.Retain || len(p.Payload) > 0 { // otherwise it removes a retained message
		payload, err := v.check(from, p)
		if err != nil {
			return v.failed(from, p, err)
		}
		if p.Payload = payload; v.hook == nil {
			v.valid.Add(1)
		}
	}
	if v.hook == nil {
		return nil
	}
	return v.ask(from, p)
}

// failed applies on_failure.
func (v *validator) failed(from broker.Source, p *mqtt.Publish, err error) error {
	if errors.Is(err, value.ErrStopped) { // the broker has closed the connection
		return mqtt.ServerShuttingDown
	}
	v.invalid.Add(1)
	v.last.Store(invalidMessage{fmt.Sprintf("%.200s: %v", p.Topic, err), time.Now().UTC()})
	v.events.invalid(from.Client, p, v.Name, err)
	switch {
	case v.OnFailure == flowfile.Tag:
		p.Properties.AddUser("invalid", v.Name)
		return nil
	case v.OnFailure == flowfile.Redirect && len(v.Prefix)+len(p.Topic) <= topic.MaxBytes:
		tenant, name := broker.SplitTenant(string(p.Topic))
		p.Topic, p.Retain = []byte(broker.TenantPrefix(tenant)+v.Prefix+name), false
		return nil
	case v.OnFailure == flowfile.Drop:
		return broker.ErrTaken
	case v.OnFailure == flowfile.Disconnect && from.Origin == store.OriginClient:
		return fmt.Errorf("%w: %w", broker.ErrTaken, mqtt.PayloadFormatInvalid)
	}
	return mqtt.PayloadFormatInvalid
}

// Validation describes a validation for operators.
type Validation struct {
	Name        string    `json:"name"`
	Node        string    `json:"node,omitempty"`
	Topics      []string  `json:"topics"`
	OnFailure   string    `json:"on_failure"`
	Valid       int64     `json:"valid"`
	Invalid     int64     `json:"invalid"`
	LastFailure string    `json:"last_failure,omitempty"`
	LastFailed  time.Time `json:"last_failed,omitzero"`
	HookErrors  int64     `json:"hook_errors,omitempty" doc:"messages to which on_error was applied"`
	HookError   string    `json:"hook_error,omitempty" doc:"the last one"`
	HookFailed  time.Time `json:"hook_failed,omitzero"`
	HookFailing bool      `json:"hook_failing,omitempty" doc:"the last request has failed"`
}

// Validations returns all validations, in their order.
func (s *Flows) Validations() (all []Validation) {
	for _, v := range s.current.Load().validators {
		last, _ := v.last.Load().(invalidMessage)
		failure, _ := v.lastError.Load().(invalidMessage)
		all = append(all, Validation{
			Name: v.Name, Topics: v.Statement.Topics(), OnFailure: v.OnFailure,
			Valid: v.valid.Load(), Invalid: v.invalid.Load(), LastFailure: last.why,
			LastFailed: last.at, HookErrors: v.hookErrors.Load(), HookError: failure.why,
			HookFailed: failure.at, HookFailing: v.hook != nil && v.hook.Failing(),
		})
	}
	return all
}
