// Package presence publishes which clients are connected.
//
// Each node has a roster of its own clients (roster.go), follows the rosters of all nodes
// (follow.go), and retains the resulting states in its memory (states.go). Nothing is stored, so no
// state outlives a crash. A node that gains stored sessions repeats the recent states for them
// (repeat.go). Package flow publishes the events below $events.
//
// The topics about a tenant's clients are below its prefix.
package presence

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// maxClientIDLength is the length of the longest client id that gets topics.
const maxClientIDLength = 256

// handoverGrace is how long a client stays in the roster after its session has moved to another
// node.
const handoverGrace = 10 * time.Second

// Part is the component of a server that publishes which clients are connected. A client's state is
// a retained message that says whether it is. Each node follows, that is receives, every node's
// roster, which is the list of the clients that are connected there.
type Part struct {
	// configured is true once the first configuration has been read.
	configured bool
	// enabled is the option presence as it was at the start. A change needs a restart.
	enabled bool
	// roster lists the clients that are connected to this node.
	roster roster
	// states publishes the retained state of the clients of all nodes.
	states statePublisher
	// events publishes the connects and disconnects of this node's clients.
	events eventPublisher
	// repeater sends recently changed states again to the persistent sessions of the shards that
	// this node takes over, because they may have missed some.
	repeater repeater
	// nodes reaches the nodes of the cluster.
	nodes *fanout.Nodes
	// rosterFeed streams the roster of a node to the nodes that follow it.
	rosterFeed *fanout.Feed[struct{}, update]
	// following has the name of each node that this node follows. The value is true while that node
	// is silent.
	following sync.Map
	// synced has the name of each node whose complete roster has arrived.
	synced sync.Map
	// stop ends the goroutines. It is nil until Start has started them.
	stop context.CancelFunc
	// goroutines waits for the goroutines that Start has started.
	goroutines sync.WaitGroup
}

// New returns the Part for a broker.
func New(b *broker.Broker) *Part {
	p := &Part{
		roster: roster{clients: map[string]int{}, followers: map[*follower]bool{}},
		states: statePublisher{broker: b, nodeCounts: map[string]int{}},
		events: eventPublisher{broker: b},
	}
	p.states.roster = &p.roster
	p.repeater.states = &p.states
	p.events.queue.Init()
	return p
}

// Prepare implements part.Part.
func (p *Part) Prepare(cfg *config.Config) (next part.Prepared, _ error) {
	// This cannot wait for Use, because the engine asks for the hooks first.
	if !p.configured {
		p.configured = true
		p.enabled = cfg.Presence
	} else if p.enabled != cfg.Presence {
		next.Restart = []string{"presence has changed"}
	}
	next.Use = func() {
		size := int64(maxTenantBytes)
		if cfg.MemoryLimit > 0 {
			size = min(size, cfg.MemoryLimit/32)
		}
		p.events.queuedTenantBytes.SetSize(size)
	}
	return next, nil
}

// Start implements part.Part.
func (p *Part) Start() error {
	if !p.enabled {
		return nil
	}
	var ctx context.Context
	ctx, p.stop = context.WithCancel(admin.WithCaller(context.Background(), new(admin.Caller)))
	p.goroutines.Go(func() { p.events.run(ctx, p.nodes.Here) })
	p.goroutines.Go(func() { p.follow(ctx, localNode) })
	p.goroutines.Go(func() { p.followOthers(ctx) })
	if p.events.broker.InCluster() {
		p.goroutines.Go(func() { p.repeater.run(ctx, p.isSynced) })
	} else {
		p.roster.recent.disabled.Store(true)
	}
	return nil
}

// Close implements part.Part. The broker disconnects its clients later, and that is published now.
// In a cluster they may move to another node instead, which then reports a connect.
func (p *Part) Close(ctx context.Context) error {
	if p.stop == nil {
		return nil
	}
	p.stop()
	p.goroutines.Wait()
	node := cmp.Or(p.nodes.Here(), "unio")
	for _, c := range p.events.broker.Clients() {
		if hasTopics(c) && ctx.Err() == nil {
			// An error is not counted, because nobody can read the count after the broker stops.
			_ = p.events.publish(node, event{c, false, mqtt.ServerShuttingDown, time.Now()})
		}
	}
	return nil
}

// AddHooks makes the broker report its clients.
func (p *Part) AddHooks(o *broker.Options) {
	if p.enabled {
		o.Interceptors = append(o.Interceptors, eventGuard{})
		o.Events = broker.Tee(o.Events, broker.Events{
			Connected: func(c *broker.Client) { p.onConnectionChange(c, true, nil) },
			Disconnected: func(c *broker.Client, cause error) {
				p.onConnectionChange(c, false, cause)
			},
		})
	}
}

// hasTopics reports whether a client's id can be part of a topic name.
func hasTopics(c *broker.Client) bool {
	return len(c.ID) <= maxClientIDLength && !strings.ContainsAny(c.ID, "+#")
}

// onConnectionChange updates the roster and queues an event, after a client has connected or
// disconnected.
func (p *Part) onConnectionChange(c *broker.Client, connected bool, cause error) {
	if !hasTopics(c) {
		return
	}
	next := change{store.Key(c.ID, broker.TenantPrefix(c.TenantName())), connected}
	if errors.Is(cause, broker.ErrHandedOver) {
		time.AfterFunc(handoverGrace, func() { p.roster.apply(next) })
	} else {
		p.roster.apply(next)
	}
	p.events.enqueue(event{c, connected, cause, time.Now()})
}

// eventGuard keeps clients from publishing to the topics of events.
type eventGuard struct{}

// Concerns implements broker.Selective.
func (eventGuard) Concerns(name []byte) bool {
	_, name = broker.SplitTenant(name)
	return bytes.HasPrefix(name, []byte("$events/client/"))
}

// Intercept implements broker.Interceptor.
func (eventGuard) Intercept(from broker.Source, _ *mqtt.Publish) error {
	if from.Client != nil {
		return mqtt.NotAuthorized
	}
	return nil
}
