package router

import (
	"github.com/uniomq/unio/broker/internal/filterset"
	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/internal/lib/rendezvous"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A SharedMessage is what the choice of a shared subscription's member depends on.
type SharedMessage[S comparable] struct {
	Topic []byte
	// Publisher is the session that has published the message, or zero.
	Publisher S
	// Key, if HasKey is set, chooses the member by rendezvous hashing, so that a key stays with its
	// member while others come and go. Without a key the members take turns.
	Key    uint64
	HasKey bool
	// IsOnlyForPresent says that no offline client can get the message, so none is visited.
	IsOnlyForPresent bool
}

// A pass is one visit of a group's members.
type pass struct{ isForConnected, isLastResort bool }

// passes is the order of preference: a connected member that has space, then an offline member
// whose session queues the message, then a connected member beyond its full output, or beyond the
// floor of its queue.
var passes = [...]pass{{isForConnected: true}, {}, {isForConnected: true, isLastResort: true}}

// OfferToGroup delivers the message that work is routing to one member of a shared subscription,
// and reports whether the subscription has members for it. If none of them can take the message, it
// counts one loss. [MQTT-4.8.2-3, -4]
func (r *Router[S, W]) OfferToGroup(
	work W, m SharedMessage[S], g *topic.Group[S],
) (hasMembers bool) {
	var loser S
	var loss Outcome
	hasLastResort := false
	for _, p := range passes {
		if p.isLastResort && !hasLastResort {
			break
		}
		takes := func(s topic.Subscription[S]) bool {
			if work.Excludes(s.Key) {
				return false
			}
			hasMembers = true
			if s.Key.IsConnected() != p.isForConnected {
				return false
			}
			outcome := r.offerToMember(work, &m, s, Turn{g.Shared(), p.isLastResort})
			if outcome.isLoss() {
				loser, loss = s.Key, outcome
				hasLastResort = hasLastResort || outcome.Result == OutputFull
			}
			return outcome.Result == Delivered
		}
		if r.visitMembers(work, &m, g, p, takes) {
			return true
		}
	}
	if loss.isLoss() {
		work.CountLoss(loser, loss.Cause)
	}
	// Offline members were not visited if they cannot get the message, but they count.
	return hasMembers || m.IsOnlyForPresent && g.Len() > 0
}

// offerToMember offers a message to one member, unless its options or its mount point rule that
// out. Match has checked mount points only for ordinary subscriptions.
func (*Router[S, W]) offerToMember(
	work W, m *SharedMessage[S], s topic.Subscription[S], turn Turn,
) Outcome {
	_, point := store.SplitKey(s.Key.Key())
	if declines(s.Options, s.Key == m.Publisher) || mount.Hides(point, turn.Group, m.Topic) {
		return Outcome{Result: Skipped}
	}
	return s.Key.Receiver().Offer(work, s, turn)
}

// visitMembers calls takes for the members of a group until it returns true, and reports whether
// it has. The order is that of their turns, or of their ranks for the message's key.
func (r *Router[S, W]) visitMembers(
	work W, m *SharedMessage[S], g *topic.Group[S], p pass, takes func(topic.Subscription[S]) bool,
) (isTaken bool) {
	rank := func(member S) uint64 {
		if p.isForConnected && !member.IsConnected() || work.Excludes(member) {
			return 0 // PickBy leaves it out.
		}
		return rendezvous.Rank(m.Key, rendezvous.Hash(member.Key()))
	}
	switch {
	case m.HasKey:
		_, isTaken = g.PickBy(rank, takes)
	case p.isForConnected || m.IsOnlyForPresent:
		_, isTaken = g.PickPresent(r.isPresent, takes)
	default:
		_, isTaken = g.Pick(takes)
	}
	return isTaken
}

func (*Router[S, W]) isPresent(s topic.Subscription[S]) bool { return s.Key.IsPresent(s.Options) }

// LikelyMember returns the member that OfferToGroup will probably choose: the next connected one,
// or else the next one. It uses up that member's turn.
func (r *Router[S, W]) LikelyMember(g *topic.Group[S]) (s topic.Subscription[S], ok bool) {
	isConnected := func(s topic.Subscription[S]) bool { return s.Key.IsConnected() }
	if s, ok := g.PickPresent(r.isPresent, isConnected); ok {
		return s, true
	}
	return g.Pick(func(topic.Subscription[S]) bool { return true })
}

// ReturnToGroups says that a session is present again. Until then its shared subscriptions skip it,
// because they have found it absent.
func (r *Router[S, W]) ReturnToGroups(session S) {
	if _, shared := session.Filters().Count(); shared == 0 {
		return
	}
	for _, filter := range session.Filters().All() {
		if !filterset.IsShared(filter) {
			continue
		}
		if g := r.Group(filter); g != nil {
			g.Return(session)
		}
	}
}
