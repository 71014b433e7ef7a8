package flowfile

import (
	"cmp"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/BurntSushi/toml"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/amount"
	"github.com/uniomq/unio/internal/stream/logspec"
)

// Action is an action of a flow, and how messages come to it.
type Action struct {
	sink.Action
	Name      string // no other action of the flow has it
	Connector string // its name, or Publish

	// Workers is how many goroutines send at the same time. Messages with the same OrderBy have the
	// same worker, so they stay in their order.
	Workers int
	OrderBy *lang.Expression // nil: the topic, or the key of the flow's mode
	// HasDefaultWorkers says that the key workers is not written.
	HasDefaultWorkers bool
	// MaxQueued is how many messages at QoS 1 and 2 wait at most, and MaxBytes how many bytes. Zero
	// means as many as there is room for. Refuse says that the broker accepts no more messages for
	// a full queue.
	MaxQueued int
	MaxBytes  int64
	Refuse    bool
	StoreQoS0 bool
	MaxAge    time.Duration // after which a message has failed; 0: never
	Timeout   time.Duration // for one attempt
	// FromEarliest says that a new action first gets the messages of a stream.
	FromEarliest bool
	// StartStream names that stream. If it is empty, the best one that covers the flow is used.
	StartStream string
	// NeedsBirths says that the statement or a template decodes Sparkplug B.
	NeedsBirths bool
	births      bool // a template does
	shadows     bool // a template reads a shadow
}

// actionOptions are the keys that all actions have.
type actionOptions struct {
	Name        string          `toml:"name"`
	Connector   string          `toml:"connector"`
	Workers     *int            `toml:"workers"`
	OrderBy     string          `toml:"order_by"`
	MaxQueued   *int            `toml:"max_queued_messages"`
	MaxBytes    *amount.Bytes   `toml:"max_queued_bytes"`
	StoreQoS0   bool            `toml:"store_qos0"`
	QueueFull   string          `toml:"queue_full"`
	MaxAge      amount.Duration `toml:"max_age"`
	Timeout     amount.Duration `toml:"timeout"`
	Start       string          `toml:"start"`
	StartStream string          `toml:"start_stream"`
}

// AllActionsHave reports whether a key of an action does not depend on its connector.
func AllActionsHave(key string) bool {
	return slices.Contains(keysOf(reflect.TypeFor[actionOptions]()), key)
}

const (
	maxWorkers      = 64
	defaultWorkers  = 8
	defaultTimeout  = 30 * time.Second
	defaultFullName = "drop"
)

// connector makes the connector of a table.
func (r *reader) connector(id string, options toml.Primitive) {
	t := r.table("connector."+id, nil, options)
	defer t.end()
	var o struct {
		Type string `toml:"type"`
	}
	if !t.Decode(&o) {
		return
	}
	kind := r.kinds[o.Type]
	if kind == nil || o.Type == Publish || id == Publish {
		t.free = true // nobody knows its keys
		t.Wrong("type", "expected one of %s", r.types())
		return
	}
	if c := kind(t); c != nil {
		r.file.Connectors[id], r.file.Types[id] = c, o.Type
	} else {
		t.free = true // it has not read all its keys
	}
}

// action makes an action of a flow.
func (r *reader) action(f *Flow, name string, options toml.Primitive) *Action {
	t := r.table(name, f.Statement, options)
	defer t.end()
	o := actionOptions{
		Connector: Publish, QueueFull: defaultFullName, Timeout: amount.Duration(defaultTimeout),
	}
	a := &Action{}
	if !t.Decode(&o) {
		return a
	}
	if o.Name == "" {
		o.Name = o.Connector
	}
	*a = Action{
		Name: o.Name, Connector: o.Connector, Refuse: o.QueueFull == "refuse",
		Workers: *cmp.Or(o.Workers, new(defaultWorkers)), HasDefaultWorkers: o.Workers == nil,
		MaxAge: time.Duration(o.MaxAge), Timeout: time.Duration(o.Timeout),
		StoreQoS0: o.StoreQoS0, FromEarliest: o.Start == "earliest",
		StartStream: o.StartStream,
	}
	t.checkName("name", o.Name)
	if a.Workers < 1 || a.Workers > maxWorkers {
		t.Wrong("workers", "expected a number from 1 to %d", maxWorkers)
	}
	if o.MaxQueued != nil {
		a.MaxQueued = *o.MaxQueued
		if a.MaxQueued < 1 {
			t.Wrong("max_queued_messages", "expected a number from 1")
		}
	}
	if o.MaxBytes != nil {
		a.MaxBytes = int64(*o.MaxBytes)
		if a.MaxBytes < 1 {
			t.Wrong("max_queued_bytes", "expected a number from 1")
		}
	}
	if o.QueueFull != "drop" && o.QueueFull != "refuse" {
		t.Wrong("queue_full", "expected drop or refuse, not %q", o.QueueFull)
	}
	if o.Start != "" && o.Start != "earliest" && o.Start != "latest" {
		t.Wrong("start", "expected earliest or latest, not %q", o.Start)
	}
	if o.StartStream != "" && o.Start != "earliest" {
		t.Wrong("start_stream", "expected it only together with start = \"earliest\"")
	} else if err := logspec.CheckLogName(o.StartStream); err != nil && o.StartStream != "" {
		t.Wrong("start_stream", "%v", err)
	}
	if o.Start != "" && f.Statement == Letter {
		t.Wrong("start", "expected it only in an action: no stream has the failures of the past")
	}
	if a.MaxAge != 0 && a.MaxAge < time.Millisecond { // a number would be nanoseconds
		t.Wrong("max_age", "expected a time such as '24h'")
	}
	if a.Timeout < time.Millisecond {
		t.Wrong("timeout", "expected a time such as '30s'")
	}
	if o.OrderBy != "" && f.Statement != nil {
		var err error
		a.OrderBy, err = r.quota.ParseExpression(o.OrderBy, f.Statement.Profile())
		if err != nil {
			r.wrongText(name+".order_by", err)
		} else if a.OrderBy.NeedsShadows() {
			t.Wrong("order_by", "expected an expression without get_thing_shadow")
		}
	}
	c := cmp.Or(r.file.Connectors[o.Connector], r.base.Connectors[o.Connector])
	if c == nil && o.Connector == Publish && r.kinds[Publish] != nil {
		c = r.kinds[Publish](t)
		r.file.Connectors[Publish] = c
	}
	if c == nil {
		t.free = true
		if !r.meta.IsDefined("connector", o.Connector) { // otherwise that one has a mistake
			t.Wrong("connector", "there is no connector %.80q: define it first", o.Connector)
		}
		return a
	}
	a.Action = c.Action(t)
	// Batches are fast enough for one worker, which keeps the order of all messages.
	if a.HasDefaultWorkers && o.OrderBy == "" && a.Action != nil && a.Most() > 1 {
		a.Workers = 1
	}
	a.births, a.shadows = t.births, t.shadows
	a.NeedsBirths = t.births || f.Statement != nil && f.Statement.NeedsBirths()
	return a
}

// distinct reports actions that have the name of another one.
func (r *reader) distinct(table string, all []*Action) {
	seen := make(map[string]bool)
	for i, a := range all {
		if a.Name != "" && seen[a.Name] {
			key := table + ".action#" + strconv.Itoa(i+1)
			r.wrong(
				r.lines.of(key),
				"name",
				"there is an action %q already: give this one another "+
					"name",
				a.Name,
			)
		}
		seen[a.Name] = true
	}
}
