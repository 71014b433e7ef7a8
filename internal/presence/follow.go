package presence

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/peer"
	"github.com/uniomq/unio/internal/lib/clock"
)

// silenceTimeout is how long a node may be silent before its clients count as disconnected.
const silenceTimeout = 3 * heartbeatInterval

// localNode stands for this node where the name of a node is expected.
const localNode = ""

// Routes lets the nodes of a cluster subscribe to this node's roster.
func (p *Part) Routes(_ *admin.API, m *fanout.Nodes) {
	p.nodes = m
	p.rosterFeed = fanout.AddFeed(m, "presence",
		func(ctx context.Context, _ struct{}, send func(update) error) error {
			if !p.enabled {
				return nil
			}
			return p.roster.stream(ctx, m.Here(), send)
		})
}

// followOthers starts to follow each other node that joins the cluster, until ctx ends.
func (p *Part) followOthers(ctx context.Context) {
	for ok := true; ok; ok = clock.Sleep(ctx, time.Second) {
		for _, peer := range p.nodes.Peers() {
			if _, known := p.following.Load(peer.Name); !known && !peer.Here {
				p.following.Store(peer.Name, false)
				p.goroutines.Go(func() { p.follow(ctx, peer.Name) })
			}
		}
	}
}

// isMember reports whether a node belongs to the cluster.
func (p *Part) isMember(node string) bool {
	return node == localNode || slices.ContainsFunc(p.nodes.Peers(),
		func(p peer.Peer) bool { return p.Name == node })
}

// follow applies the roster of a node to the states, while the node is a member.
func (p *Part) follow(ctx context.Context, node string) {
	defer p.following.Delete(node)
	defer p.synced.Delete(node)
	replica := rosterCopy{states: &p.states, clients: map[string]bool{}, awaitsFirstSnapshot: true}
	for lastHeard := time.Now(); p.isMember(node); {
		stream, cancel := context.WithCancel(ctx)
		watchdog := time.AfterFunc(silenceTimeout, cancel)
		// After an error, the next iteration subscribes again.
		_ = p.rosterFeed.From(stream, node, struct{}{}, func(u update) error {
			if node != localNode && u.Node != node {
				return errors.New("the node has left")
			}
			watchdog.Stop()
			replica.apply(u)
			p.repeater.addRecent(u.Recent)
			if u.EndsSnapshot {
				p.synced.Store(node, true)
			}
			watchdog.Reset(silenceTimeout)
			lastHeard = time.Now()
			p.following.Store(node, false)
			return nil
		})
		watchdog.Stop()
		cancel()
		if node != localNode && time.Since(lastHeard) > silenceTimeout {
			replica.apply(update{BeginsSnapshot: true, EndsSnapshot: true})
			p.following.Store(node, true)
		}
		if !clock.Sleep(ctx, time.Second) {
			// The broker stops, and stored sessions must not keep the state 1. If there are other
			// nodes, they get these sessions, and know which clients stay connected.
			if node == localNode && len(p.nodes.Peers()) <= 1 {
				break
			}
			return
		}
	}
	replica.apply(update{BeginsSnapshot: true, EndsSnapshot: true})
}

// isSynced reports whether this node has had a snapshot of each node that is not silent.
func (p *Part) isSynced() bool {
	return !slices.ContainsFunc(p.nodes.Peers(), func(n peer.Peer) bool {
		name := n.Name
		if n.Here {
			name = localNode
		}
		_, synced := p.synced.Load(name)
		silent, _ := p.following.Load(name)
		return !synced && silent != true
	})
}

// rosterCopy is this node's copy of one node's roster, which is the list of the clients that are
// connected there. That node sends a snapshot of the whole list, and then each change.
type rosterCopy struct {
	// states is told of each change of the copy, and publishes whether the client is connected.
	states *statePublisher
	// clients is the set of clients that are connected to the node, by client id and tenant prefix
	// (change.ID).
	clients map[string]bool
	// unconfirmed has the clients that the snapshot in progress has not listed yet. It is nil
	// outside a snapshot.
	unconfirmed map[string]bool
	// awaitsFirstSnapshot is true until the first snapshot has ended.
	awaitsFirstSnapshot bool
}

// apply applies an update. At the end of a snapshot, the clients that it did not list count as
// disconnected.
func (r *rosterCopy) apply(u update) {
	if u.BeginsSnapshot {
		r.unconfirmed = maps.Clone(r.clients)
	}
	from := reported
	if r.awaitsFirstSnapshot {
		from = initial
	} else if r.unconfirmed != nil {
		from = inferred
	}
	for _, c := range u.Changes {
		delete(r.unconfirmed, c.ID)
		r.set(c, from)
	}
	if u.EndsSnapshot {
		for id := range r.unconfirmed {
			r.set(change{ID: id}, inferred)
		}
		r.unconfirmed = nil
		r.awaitsFirstSnapshot = false
	}
}

// set applies one change, and passes it on to the states if it is new.
func (r *rosterCopy) set(c change, from changeSource) {
	if r.clients[c.ID] != c.Connected {
		if c.Connected {
			r.clients[c.ID] = true
		} else {
			delete(r.clients, c.ID)
		}
		r.states.set(c, from)
	}
}

// Problems reports silent nodes and dropped messages, since subscribers then have wrong or missing
// states.
func (p *Part) Problems(*admin.Caller) (all []api.Finding) {
	warn := func(n int, text string) {
		all = append(all,
			api.Finding{Kind: "broker", Severity: api.SeverityWarning, Count: n, Text: text})
	}
	for node, silent := range p.following.Range {
		if silent.(bool) {
			warn(1, "presence: the clients of node "+node.(string)+" count as disconnected, "+
				"because it is unreachable or lacks presence true")
		}
	}
	if n := p.events.lost.Load() + p.states.lost.Load(); n > 0 {
		warn(api.CountOf(n), "presence: messages were dropped, for lack of room or by a validation")
	}
	return all
}
