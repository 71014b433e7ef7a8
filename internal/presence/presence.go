// Package presence publishes which clients are connected.
//
// Each node has a roster of its own clients (roster.go), follows the rosters of all nodes
// (follow.go), and retains the resulting states in its memory (states.go). Nothing is stored, so no
// state outlives a crash. Package flow publishes the events below $events.
//
// The topics about a tenant's clients are below its prefix.
package presence

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/fanout"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// maxID is the length of the longest client id that gets topics.
const maxID = 256

// moveTime is how long a client stays in the roster after its session has moved to another node.
const moveTime = 10 * time.Second

// Part is the part of a server that publishes presence.
type Part struct {
	configured, on bool
	roster         roster
	states         states
	events         events
	machines       *fanout.Machines
	feed           *fanout.Feed[struct{}, update]
	following      sync.Map // by node: whether it is silent
	stop           context.CancelFunc
	running        sync.WaitGroup
}

// New returns the Part for a broker.
func New(b *broker.Broker, reasons *reason.Finder) *Part {
	p := &Part{
		roster: roster{clients: map[string]int{}, readers: map[*reader]bool{}},
		states: states{broker: b, nodes: map[string]int{}},
		events: events{broker: b, reasons: reasons},
	}
	p.events.queue.Init()
	return p
}

// Prepare implements part.Part.
func (p *Part) Prepare(cfg *config.Config) (next part.Prepared, _ error) {
	if !p.configured { // before Use, because the engine asks for the hooks first
		p.configured, p.on = true, cfg.Presence
	} else if p.on != cfg.Presence {
		next.Restart = []string{"presence has changed"}
	}
	next.Use = func() {
		size := int64(maxTenantBytes)
		if cfg.MemoryLimit > 0 {
			size = min(size, cfg.MemoryLimit/32)
		}
		p.events.ofTenants.SetSize(size)
	}
	return next, nil
}

// Start implements part.Part.
func (p *Part) Start() error {
	if !p.on {
		return nil
	}
	var ctx context.Context
	ctx, p.stop = context.WithCancel(admin.WithCaller(context.Background(), new(admin.Caller)))
	p.running.Go(func() { p.events.run(ctx, p.machines.Here) })
	p.running.Go(func() { p.follow(ctx, here) })
	p.running.Go(func() { p.followOthers(ctx) })
	return nil
}

// Close implements part.Part. The broker disconnects its clients later, and that is published now.
// In a cluster they may move to another node instead.
func (p *Part) Close(ctx context.Context) error {
	if p.stop == nil {
		return nil
	}
	p.stop()
	p.running.Wait()
	if _, clustered := p.events.broker.Shards(); clustered == 0 {
		for _, c := range p.events.broker.Clients() {
			if hasTopics(c) && ctx.Err() == nil {
				// the count of lost events ends with the broker
				_ = p.events.publish("unio", event{c, false, mqtt.ServerShuttingDown, time.Now()})
			}
		}
	}
	return nil
}

// AddHooks makes the broker report its clients.
func (p *Part) AddHooks(o *broker.Options) {
	if p.on {
		o.Interceptors = append(o.Interceptors, guard{})
		o.Events = broker.Tee(o.Events, broker.Events{
			Connected:    func(c *broker.Client) { p.note(c, true, nil) },
			Disconnected: func(c *broker.Client, cause error) { p.note(c, false, cause) },
		})
	}
}

func hasTopics(c *broker.Client) bool {
	return len(c.ID) <= maxID && !strings.ContainsAny(c.ID, "+#")
}

func (p *Part) note(c *broker.Client, up bool, cause error) {
	if !hasTopics(c) {
		return
	}
	now := change{store.Key(c.ID, broker.TenantPrefix(c.TenantName())), up}
	if errors.Is(cause, broker.ErrHandedOver) {
		time.AfterFunc(moveTime, func() { p.roster.note(now) })
	} else {
		p.roster.note(now)
	}
	p.events.add(event{c, up, cause, time.Now()})
}

// guard keeps clients from making up events.
type guard struct{}

// Concerns implements broker.Selective.
func (guard) Concerns(name []byte) bool {
	_, name = broker.SplitTenant(name)
	return bytes.HasPrefix(name, []byte("$events/client/"))
}

// Intercept implements broker.Interceptor.
func (guard) Intercept(from broker.Source, _ *mqtt.Publish) error {
	if from.Client != nil {
		return mqtt.NotAuthorized
	}
	return nil
}
