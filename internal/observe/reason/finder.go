package reason

import (
	"cmp"
	"errors"
	"io"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/mqtt"
)

// A Finder finds the reasons of events. Any number of goroutines may use it.
type Finder struct {
	// Broker tells mailboxes from clients. It may be nil.
	Broker *broker.Broker
	// ForTenant explains the error of a refusal to a tenant. It may be nil, and must not wait.
	ForTenant func(refusal error) ForTenant

	inForce atomic.Pointer[settings]
}

// settings are what a Finder needs of a configuration.
type settings struct {
	limits map[string]string // the values of options that package broker does not know
	drops  [broker.DropCauses]Reason
}

// New returns a Finder for a configuration.
func New(cfg *config.Config) *Finder {
	f := &Finder{}
	f.Use(cfg)
	return f
}

// Use replaces the configuration.
func (f *Finder) Use(cfg *config.Config) {
	s := &settings{limits: map[string]string{}}
	for name, n := range map[string]int64{
		"auth_ban_attempts":   int64(cfg.Ban.Attempts),
		"max_queued_bytes":    cfg.MaxQueuedBytes,
		"max_queued_messages": int64(cfg.MaxQueuedMessages),
		"memory_limit":        cfg.MemoryLimit,
		"message_size_limit":  int64(cfg.MessageSizeLimit),
	} {
		if n > 0 {
			s.limits[name] = strconv.FormatInt(n, 10)
		}
	}
	for i, d := range drops {
		r := Reason{
			Event: Dropped, Cause: Word(broker.DropCause(i)), Text: d.text, Code: d.code,
		}
		var names, limits []string
		for _, name := range d.options {
			if limit := s.limits[name]; limit != "" {
				names, limits = append(names, name), append(limits, limit)
			}
		}
		// The store does not say which of two limits was reached.
		r.Option, r.Limit = strings.Join(names, ", "), strings.Join(limits, ", ")
		s.drops[i] = r
	}
	f.inForce.Store(s)
}

// OfDrop returns the reason for a cause of broker.Events.Dropped.
func (f *Finder) OfDrop(cause broker.DropCause) *Reason { return &f.inForce.Load().drops[cause] }

// OfDropFor is OfDrop for a session. Bridges and flows have causes of their own.
func (f *Finder) OfDropFor(clientID string, cause broker.DropCause) *Reason {
	if own := ofMailboxes[cause]; own != nil && f.Broker != nil {
		if s, ok := f.Broker.Session(clientID, ""); ok && s.Internal() {
			return own
		}
	}
	return f.OfDrop(cause)
}

// Dropped returns the tenant, which may be nil, and the reason for broker.Events.Dropped.
func (f *Finder) Dropped(
	clientID string, cause broker.DropCause, topic string,
) (*broker.Tenant, *Reason) {
	name := f.TenantOfDrop(clientID, topic)
	switch {
	case name == "":
		return nil, f.OfDropFor(clientID, cause)
	case cause == broker.DropQueueFull:
		return &broker.Tenant{Name: name}, &tenantFull
	}
	return &broker.Tenant{Name: name}, f.OfDrop(cause)
}

var tenantFull = Reason{
	Event: Dropped, Cause: Word(broker.DropQueueFull),
	Text: "the queue of the client is full, or its tenant has reached the limit stored",
}

// TenantOfDrop returns the tenant of the client that broker.Events.Dropped names. That is the
// tenant of the topic, unless a client of the broker itself uses it.
func (f *Finder) TenantOfDrop(clientID, topic string) string {
	name, _ := broker.SplitTenant(topic)
	if name != "" && f.Broker != nil {
		if _, ok := f.Broker.Session(clientID, broker.TenantPrefix(name)); !ok {
			return ""
		}
	}
	return name
}

var ofMailboxes = map[broker.DropCause]*Reason{
	broker.DropQueueFull: {
		Event: Dropped, Cause: Word(broker.DropQueueFull),
		Text: "the queue of the bridge or flow is full",
	},
	broker.DropBufferFull: {
		Event: Dropped, Cause: Word(broker.DropBufferFull),
		Text: "the bridge is not connected or too slow, and does not queue such messages",
	},
	broker.DropRefused: {
		Event: Dropped, Cause: Word(broker.DropRefused),
		Text: "the bridge has no topic line for the message, or an operator has dropped it",
	},
}

// OfRefusal returns the reason for the error of broker.Events.Refused.
func (f *Finder) OfRefusal(err error) *Reason {
	cause := broker.RefuseCauseOf(err)
	r := &Reason{Event: Refused, Cause: Word(cause)}
	f.explain(r, err, refusals[cause])
	if f.ForTenant != nil {
		r.Tenant = f.ForTenant(err)
	}
	return r
}

// OfEnd returns the reason for the error of broker.Events.Disconnected.
func (f *Finder) OfEnd(err error) *Reason {
	if err == nil {
		return &goodbye
	}
	cause := broker.EndCauseOf(err)
	r := &Reason{Event: Disconnected, Cause: CauseOfEnd(err), By: cause.By()}
	f.explain(r, err, ends[cause])
	return r
}

// goodbye is the reason for the most frequent end.
var goodbye = Reason{
	Event: Disconnected, Cause: Word(broker.EndDisconnect), By: broker.EndDisconnect.By(),
	Text: ends[broker.EndDisconnect],
}

// OfLimit returns the reason for the error of broker.Events.Limited.
func (f *Finder) OfLimit(err error) *Reason {
	r := &Reason{Event: Limited, Cause: "subscribe"}
	f.explain(r, err, "")
	r.Code = cmp.Or(r.Code, mqtt.QuotaExceeded)
	return r
}

// OfThrottling returns the reason for broker.Events.Throttled.
func (f *Finder) OfThrottling(a broker.Action, err error) *Reason {
	r := &Reason{Event: Limited, Cause: a.String()}
	f.explain(r, err, "")
	r.Code = 0 // a client that waits is told nothing
	return r
}

// explain sets what an error says. text is for an error without details.
func (f *Finder) explain(r *Reason, err error, text string) {
	if r.Text = Details(err); r.Text == "" {
		r.Text = text
	}
	r.Code, _ = errors.AsType[mqtt.ReasonCode](err)
	if o, ok := errors.AsType[*broker.OptionError](err); ok {
		if r.Option, r.Limit = o.Option, o.Limit; r.Limit == "" {
			r.Limit = f.inForce.Load().limits[o.Option]
		}
	}
}

// Details returns what an error says besides its reason code. It is empty if the error has only a
// reason code, or only says that the client has closed the connection.
func Details(err error) string {
	if err == nil || err == io.EOF { //nolint:errorlint // an error that wraps it says more
		return ""
	}
	if e, ok := errors.AsType[*mqtt.Error](err); ok {
		return e.Detail
	}
	code, ok := errors.AsType[mqtt.ReasonCode](err)
	if !ok {
		return err.Error()
	}
	if err.Error() == code.Error() {
		return ""
	}
	return strings.TrimSuffix(err.Error(), ": "+code.Error())
}
