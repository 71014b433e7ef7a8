package presence

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/fanout"
	"github.com/uniomq/unio/internal/cluster/peer"
	"github.com/uniomq/unio/internal/lib/clock"
)

// patience is the silence after which the clients of a node count as disconnected.
const patience = 3 * heartbeat

// here stands for the name of this node.
const here = ""

// Routes offers the roster to other nodes.
func (p *Part) Routes(_ *admin.API, m *fanout.Machines) {
	p.machines = m
	p.feed = fanout.AddFeed(m, "presence",
		func(ctx context.Context, _ struct{}, say func(update) error) error {
			if !p.on {
				return nil
			}
			return p.roster.tell(ctx, m.Here(), say)
		})
}

func (p *Part) followOthers(ctx context.Context) {
	for ok := true; ok; ok = clock.Sleep(ctx, time.Second) {
		for _, peer := range p.machines.Peers() {
			if _, known := p.following.Load(peer.Name); !known && !peer.Here {
				p.following.Store(peer.Name, false)
				p.running.Go(func() { p.follow(ctx, peer.Name) })
			}
		}
	}
}

func (p *Part) isMember(node string) bool {
	return node == here || slices.ContainsFunc(p.machines.Peers(),
		func(p peer.Peer) bool { return p.Name == node })
}

// follow applies the roster of a node to the states, while the node is a member.
func (p *Part) follow(ctx context.Context, node string) {
	defer p.following.Delete(node)
	v := view{states: &p.states, clients: map[string]bool{}}
	for heard := time.Now(); p.isMember(node); {
		stream, cancel := context.WithCancel(ctx)
		watchdog := time.AfterFunc(patience, cancel)
		_ = p.feed.From(stream, node, struct{}{}, func(u update) error { // it is asked again
			if node != here && u.Node != node {
				return errors.New("the node has left")
			}
			watchdog.Stop()
			v.apply(u)
			watchdog.Reset(patience)
			heard = time.Now()
			p.following.Store(node, false)
			return nil
		})
		watchdog.Stop()
		cancel()
		if node != here && time.Since(heard) > patience {
			v.apply(update{Begins: true, Ends: true})
			p.following.Store(node, true)
		}
		if !clock.Sleep(ctx, time.Second) {
			if node == here { // the broker stops, and stored sessions must not keep the state 1
				break
			}
			return
		}
	}
	v.apply(update{Begins: true, Ends: true})
}

// view is a copy of one node's roster.
type view struct {
	states  *states
	clients map[string]bool
	missing map[string]bool // from the snapshot so far
}

func (v *view) apply(u update) {
	if u.Begins {
		v.missing = maps.Clone(v.clients)
	}
	for _, c := range u.Changes {
		delete(v.missing, c.ID)
		v.set(c)
	}
	if u.Ends {
		for id := range v.missing {
			v.set(change{ID: id})
		}
		v.missing = nil
	}
}

func (v *view) set(c change) {
	if v.clients[c.ID] != c.Up {
		if v.clients[c.ID] = true; !c.Up {
			delete(v.clients, c.ID)
		}
		v.states.set(c)
	}
}

// Problems reports what subscribers have not been told.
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
		warn(int(n), "presence: messages were dropped, for lack of room or by a validation")
	}
	return all
}
