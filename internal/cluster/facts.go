package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
)

// A fact is the state of one subject, such as the quorum or another node. Its text is logged when
// the state changes.
type fact struct {
	state string // empty: all is well
	level slog.Level
	text  string
}

// facts returns the current state of each subject that the log reports on: the quorum, the shards,
// each member by its address, the level, the clock, and options without effect. A fact with an
// empty state has the text for the return to normal.
func (p *Part) facts(all []replica.Member) map[string]fact {
	state, cause := p.State()
	if state == Removed {
		return map[string]fact{"quorum": {string(state), slog.LevelWarn, cause.Error()}}
	}
	if err := p.upgradeError(); err != nil {
		return map[string]fact{"upgrade": {"waiting", slog.LevelWarn, err.Error()}}
	}
	// Health has a result in any cluster, and only a cluster has facts. h.Replicas is how many
	// replicas a shard should have, and h.Tolerates how many more nodes may fail.
	h, _ := p.Health()
	facts := map[string]fact{
		"quorum": {text: "this node has a quorum again"},
		"shards": {
			// With the numbers in the state, a change of either one is logged.
			state: fmt.Sprint(h.Replicas, h.Tolerates),
			text: fmt.Sprintf("all shards are fully replicated, %d replicas each; %s", h.Replicas,
				h.Tolerance()),
		},
	}
	switch {
	case state.Impaired():
		facts["quorum"] = fact{string(state), slog.LevelError, cause.Error()}
		// An empty fact logs nothing, so only the cause is reported.
		facts["shards"] = fact{}
	case !h.Quorum: // The node is still joining.
		facts["quorum"] = fact{string(WithoutQuorum), slog.LevelError, p.noQuorumError().Error()}
		facts["shards"] = fact{}
	case h.WithoutQuorum > 0:
		// blocked means that these shards also hold up all messages at QoS 1 and 2.
		state := fmt.Sprint("leaderless", h.blocked)
		facts["shards"] = fact{state, slog.LevelError, h.describeLostQuorum()}
	case h.Underreplicated > 0:
		text := h.describeMissingReplicas() + "; " + h.Tolerance()
		facts["shards"] = fact{fmt.Sprint("short", h.Tolerates), slog.LevelWarn, text}
	}
	for _, m := range all {
		f := fact{text: m.Address + " is back"}
		// Via returns the node that relays the link, or 0. An Unreachable member has a link, but
		// this node cannot dial its address.
		if via := p.mesh.Via(m.ID); via != 0 {
			f = fact{"relayed", slog.LevelWarn, fmt.Sprintf("the link to %s is broken, and %s "+
				"relays it", m.Address, p.members.addressOf(via))}
		} else if p.mesh.Unreachable(m.ID) {
			f = fact{"unreachable", slog.LevelError, m.Address + " " + isUnreachable}
		} else if !p.isLinked(m.ID) {
			loss := p.describeLoss(m.ID)
			f = fact{loss, slog.LevelWarn, m.Address + " " + loss}
			// That member has stopped, because it has acknowledged writes that the others lost.
			if loss == hasDiverged {
				f.level = slog.LevelError
			}
		}
		facts[m.Address] = f
	}
	// The level is the version of the formats that all members know. It rises with an upgrade.
	facts["level"] = fact{fmt.Sprint(h.Level), slog.LevelInfo, h.AboutLevel()}
	// ClockError is how far this node's clock is ahead of the cluster's time, or 0 if they agree.
	facts["clock"] = fact{text: "this node's clock agrees with those of most nodes again"}
	if by := p.router.Pulse().ClockError(); by != 0 {
		facts["clock"] = fact{"wrong", slog.LevelWarn, "this node " + describeWrongClock(by)}
	}
	// p.own has this node's options. The highest cluster_replicas of all members applies. 0 means
	// that the option is not set here.
	own, inForce := int(p.own.replicas.Load()), replica.MinReplicas(all)
	if own != 0 && own < inForce {
		facts["option"] = fact{fmt.Sprint(own, inForce), slog.LevelWarn, fmt.Sprintf(
			"cluster_replicas is %d here, but another node's %d applies", own, inForce)}
	}
	return facts
}

// logStateAfter is how long a state must last to be logged, so that a node that joins is not called
// lost.
const logStateAfter = 900 * time.Millisecond

// logTextAfter is how long another text of the same state must last to be logged. Counts change all
// the time while data moves.
const logTextAfter = 10 * time.Second

// factLogger writes the changes of facts to a log.
type factLogger struct {
	log       *slog.Logger
	histories map[string]*factHistory
}

// factHistory has the fact that was last logged about a subject, and the one that was last seen.
type factHistory struct {
	logged, seen fact
	stateSince   time.Time // when the state of seen began
	textSince    time.Time // when seen last changed in any way
}

// observe records the current fact, and reports whether it is to be logged now. A new state must
// have lasted for logStateAfter, and a new text of the same state for logTextAfter.
func (t *factHistory) observe(now time.Time, f fact) bool {
	if f.state != t.seen.state {
		t.stateSince = now
	}
	if f != t.seen {
		t.seen, t.textSince = f, now
	}
	if f.state != t.logged.state {
		return now.Sub(t.stateSince) >= logStateAfter
	}
	return f.state != "" && f != t.logged && now.Sub(t.textSince) >= logTextAfter
}

func newFactLogger(log *slog.Logger) *factLogger {
	return &factLogger{log, make(map[string]*factHistory)}
}

// logChanges logs the facts that have changed and lasted, given the current ones by subject. It
// forgets the subjects that are gone.
func (n *factLogger) logChanges(now time.Time, facts map[string]fact) {
	maps.DeleteFunc(n.histories, func(name string, _ *factHistory) bool {
		_, is := facts[name]
		return !is
	})
	for _, name := range slices.Sorted(maps.Keys(facts)) {
		f, t := facts[name], n.histories[name]
		if t == nil {
			t = new(factHistory)
			n.histories[name] = t
		}
		if !t.observe(now, f) {
			continue
		}
		t.logged = f
		if f.text != "" {
			n.log.Log(context.Background(), f.level, "cluster: "+f.text)
		}
	}
}
