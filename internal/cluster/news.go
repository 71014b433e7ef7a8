package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
)

// A fact is the state of one thing in the cluster. The log tells when it changes.
type fact struct {
	state string // empty: as expected
	level slog.Level
	text  string
}

// facts returns how the cluster is, by the name of each thing.
func (p *Part) facts(all []replica.Member) map[string]fact {
	state, cause := p.State()
	if state == Removed {
		return map[string]fact{"quorum": {string(state), slog.LevelWarn, cause.Error()}}
	}
	h, _ := p.Health()
	facts := map[string]fact{
		"quorum": {text: "this node has a quorum again"},
		"shards": {
			state: fmt.Sprint(h.Replicas, h.Tolerates),
			text: fmt.Sprintf("all shards are fully replicated, %d replicas each; %s", h.Replicas,
				h.Tolerance()),
		},
	}
	switch {
	case state.Impaired():
		facts["quorum"] = fact{string(state), slog.LevelError, cause.Error()}
		facts["shards"] = fact{}
	case !h.Quorum: // The node is still joining.
		facts["quorum"] = fact{string(WithoutQuorum), slog.LevelError, p.noQuorum().Error()}
		facts["shards"] = fact{}
	case h.WithoutQuorum > 0:
		state := fmt.Sprint("leaderless", h.blocked)
		facts["shards"] = fact{state, slog.LevelError, h.lacksQuorum()}
	case h.Underreplicated > 0:
		text := h.lacksCopies() + "; " + h.Tolerance()
		facts["shards"] = fact{fmt.Sprint("short", h.Tolerates), slog.LevelWarn, text}
	}
	for _, m := range all {
		f := fact{text: m.Address + " is back"}
		if via := p.mesh.Via(m.ID); via != 0 {
			f = fact{"relayed", slog.LevelWarn, fmt.Sprintf("the link to %s is broken, and %s "+
				"relays it", m.Address, p.nameOf(via))}
		} else if p.mesh.Unreachable(m.ID) {
			f = fact{"unreachable", slog.LevelError, m.Address + " " + isUnreachable}
		} else if !p.linked(m.ID) {
			loss := p.loss(m.ID)
			f = fact{loss, slog.LevelWarn, m.Address + " " + loss}
			if loss == hasDiverged {
				f.level = slog.LevelError
			}
		}
		facts[m.Address] = f
	}
	facts["level"] = fact{fmt.Sprint(h.Level), slog.LevelInfo, h.AboutLevel()}
	facts["clock"] = fact{text: "this node's clock agrees with those of most nodes again"}
	if by := p.node.Pulse().ClockError(); by != 0 {
		facts["clock"] = fact{"wrong", slog.LevelWarn, "this node " + hasWrongClock(by)}
	}
	if own, most := int(p.replicas.Load()), replica.MinReplicas(all); own != 0 && own < most {
		facts["option"] = fact{fmt.Sprint(own, most), slog.LevelWarn, fmt.Sprintf(
			"cluster_replicas is %d here, but another node's %d applies", own, most)}
	}
	if zone, _ := p.zone.Load().(string); zone != "" && p.Level() < clusterlevel.Zones {
		facts["zone"] = fact{zone, slog.LevelWarn, "cluster_zone has no effect until all nodes " +
			"are upgraded"}
	}
	return facts
}

// newsAfter is how long a state must last to be told, so that a node that joins is not called lost.
const newsAfter = 900 * time.Millisecond

// detailsAfter is how long another text of the same state must last to be told. Counts change all
// the time while data moves.
const detailsAfter = 10 * time.Second

// news writes the changes of facts to a log.
type news struct {
	log    *slog.Logger
	things map[string]*thing
}

type thing struct {
	told, seen fact
	since      time.Time // of the state that is seen
	worded     time.Time // of its text
}

// due notes a fact, and reports whether it is to be told now.
func (t *thing) due(now time.Time, f fact) bool {
	if f.state != t.seen.state {
		t.since = now
	}
	if f != t.seen {
		t.seen, t.worded = f, now
	}
	if f.state != t.told.state {
		return now.Sub(t.since) >= newsAfter
	}
	return f.state != "" && f != t.told && now.Sub(t.worded) >= detailsAfter
}

func newsOf(log *slog.Logger) *news { return &news{log, make(map[string]*thing)} }

func (n *news) tell(now time.Time, facts map[string]fact) {
	maps.DeleteFunc(n.things, func(name string, _ *thing) bool {
		_, is := facts[name]
		return !is
	})
	for _, name := range slices.Sorted(maps.Keys(facts)) {
		f, t := facts[name], n.things[name]
		if t == nil {
			t = new(thing)
			n.things[name] = t
		}
		if !t.due(now, f) {
			continue
		}
		if t.told = f; f.text != "" {
			n.log.Log(context.Background(), f.level, "cluster: "+f.text)
		}
	}
}
