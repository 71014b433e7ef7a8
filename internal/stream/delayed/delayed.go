// Package delayed publishes the messages to $delayed/N/TOPIC when they are due.
//
// The broker puts them into one log. The node that owns the log has a table of their due times in
// memory (table.go), and one goroutine that follows the log and publishes (schedule.go). The table
// is only an index: the next owner builds it again from the log. Each node decides by itself
// whether a further message fits, from counts that it fetches once a second (admit.go).
package delayed

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/retired"
	"github.com/uniomq/unio/internal/stream/logset"
	"github.com/uniomq/unio/topic"
)

// Tenants is what delayed messages need of the tenants of a server.
type Tenants interface {
	// Hold returns an active tenant, whose rules stay up to date until release is called.
	Hold(ctx context.Context, name string) (_ *broker.Tenant, release func(), _ error)
	// OnDelete adds a step to the deletion of a tenant.
	OnDelete(step func(ctx context.Context, name string) error)
}

// Options are what delayed messages need of their server.
type Options struct {
	logset.Host
	Values  *sharded.Values
	Tenants Tenants
	// Limit returns how many delayed messages a tenant may have. It must not wait.
	Limit func(*broker.Tenant) int
	// Banned reports whether an operator has banned a client.
	Banned func(tenant, clientID, username string) bool
}

// Messages is the part of a server that has the delayed messages.
type Messages struct {
	o        Options
	delays   broker.Delays
	settings atomic.Pointer[settings]
	logs     *logset.Set
	refresh  part.Periodic
	outcomes [outcomeCount]atomic.Int64
	questions

	// changing is held while the log is opened or removed, and guards started.
	changing sync.Mutex
	started  bool

	// mu guards the fields below, and the table of the schedule.
	mu sync.Mutex
	// schedule is nil unless this node has the log open.
	schedule *schedule
	// reported is what the owner of the log has last reported to this node.
	reported usages
	// pending is what this node has admitted, and neither schedule nor reported includes yet.
	pending admissions
}

// settings are the options of the configuration that is in force.
type settings struct {
	config.Delayed
	persistence bool
	hasTenants  bool
}

// option is the owner of the log.
var option = retired.Owner{Kind: retired.Delayed, Name: "delayed_messages"}

// New returns the delayed messages of a server.
func New(o Options) *Messages {
	m := &Messages{
		o: o, delays: broker.DelaysOf(o.Broker),
		logs: logset.New(o.Host, broker.DelayedLog, func(string) retired.Owner { return option }),
	}
	m.settings.Store(new(settings))
	if o.Values != nil { // A check of the configuration has no services.
		m.addQuestions()
		o.Tenants.OnDelete(m.removeTenant)
	}
	return m
}

// Prepare implements part.Part.
func (m *Messages) Prepare(cfg *config.Config) (part.Prepared, error) {
	next := &settings{cfg.Delayed, cfg.Persistence, cfg.HasTenants()}
	return part.Prepared{Use: func() {
		m.changing.Lock()
		defer m.changing.Unlock()
		before := m.settings.Swap(next)
		if m.started && before.On != next.On {
			m.applySettings()
		}
	}}, nil
}

// Start implements part.Part.
func (m *Messages) Start() error {
	m.changing.Lock()
	defer m.changing.Unlock()
	m.started = true
	if m.settings.Load().persistence {
		m.applySettings()
	}
	return nil
}

// applySettings opens the log, or retires it. The caller holds changing.
func (m *Messages) applySettings() {
	if !m.settings.Load().On {
		m.refresh.Stop()
		m.logs.Update(nil, nil)
		return
	}
	m.logs.Update([]logset.Spec{{
		Options: broker.LogOptions{ID: broker.DelayedLog, Filters: []string{broker.DelayedFilter}},
		Run:     m.run,
	}}, nil)
	m.refresh.Start(time.Second, m.refreshUsage)
}

// Close implements part.Part.
func (m *Messages) Close(context.Context) error {
	m.changing.Lock()
	defer m.changing.Unlock()
	m.started = false
	m.refresh.Stop()
	m.logs.Close()
	return nil
}

// AddFirstHooks gives $delayed/ its meaning if the configuration asks for that.
func (m *Messages) AddFirstHooks(cfg *config.Config, o *broker.Options) {
	if !cfg.Delayed.On {
		return
	}
	o.Delay = &broker.DelayOptions{Admit: m.admit}
	for i := range cfg.Listeners {
		if point := cfg.Listeners[i].MountPoint; point != "" {
			o.Delay.MountPoints = append(o.Delay.MountPoints, point)
		}
	}
}

// EffectsOf returns the log if a reload with a configuration would retire it.
func (m *Messages) EffectsOf(_ context.Context, next *config.Config) ([]retired.Effect, error) {
	if !m.settings.Load().On || next.Delayed.On {
		return nil, nil
	}
	return []retired.Effect{{Owner: option, Retires: []string{broker.DelayedLog}}}, nil
}

// Reserves reports whether a topic is one of those that lead into the log.
func (*Messages) Reserves(name string) bool { return topic.Match(broker.DelayedFilter, name) }

// Serves reports whether a topic prefix has a meaning.
func (m *Messages) Serves(prefix string) bool {
	return prefix == "$delayed/" && m.settings.Load().On
}
