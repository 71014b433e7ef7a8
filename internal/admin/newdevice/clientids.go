package newdevice

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/peer"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/observe/eventlog/roster"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// answerPoll is how often a login asks again while it lacks an answer that it needs.
const answerPoll = 200 * time.Millisecond

var plainID = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9_.:-]{0,99}$`)

var errNoAnswer = fmt.Errorf("a node that may have its client id has not answered: %w",
	mqtt.ServerUnavailable)

// ClientIDOptions are the dependencies of ClientIDs.
type ClientIDOptions struct {
	Broker   *broker.Broker
	Nodes    *fanout.Nodes
	Roster   *roster.Roster
	Rules    broker.Authorizer
	IsDevice func(username string) bool
}

// ClientIDs decides which client ids an added device may use. Its name is always its own, and those
// of other devices never are. Any other id must have no session of another user.
type ClientIDs struct {
	o       ClientIDOptions
	holders *fanout.Request[roster.Key, holder]
}

// holder is what a node knows about a client id.
type holder struct {
	// IsHeld says that the node has a session with the id, and knows whose it is.
	IsHeld bool   `json:"held,omitempty"`
	User   string `json:"user,omitempty"`
	// IsOrphan says that the node has a session that was stored without its user. Filters are some
	// of its subscriptions.
	IsOrphan bool     `json:"orphan,omitempty"`
	Filters  []string `json:"filters,omitempty"`
	// LastSeen is when the node has last had a client with the id, and LastUser is its user.
	LastSeen time.Time `json:"last_seen,omitzero"`
	LastUser string    `json:"last_user,omitempty"`
	// IsInternal says that a bridge or a flow has the id.
	IsInternal bool `json:"internal,omitempty"`
	// OwnsShard says that the node would have a stored session with the id.
	OwnsShard bool `json:"owns_shard,omitempty"`
}

// NewClientIDs must be called before the Nodes start.
func NewClientIDs(o ClientIDOptions) *ClientIDs {
	ids := &ClientIDs{o: o}
	ids.holders = fanout.AddInternal(o.Nodes, "client-id-holder", ids.answer)
	return ids
}

// Check is for broker.Options.CheckClientID. Its error tells the operator whose the id is.
func (ids *ClientIDs) Check(ctx context.Context, c *broker.Client, mountPoint string) error {
	if c.Tenant != nil || c.ID == c.Username || !ids.o.IsDevice(c.Username) {
		return nil
	}
	if ids.o.IsDevice(c.ID) {
		return fmt.Errorf("the client id belongs to the device %s. Give %s its own name as client "+
			"id or, if it has replaced that device, run 'unio user remove %[1]s' and 'unio kick "+
			"--remove %[1]s': %[3]w", c.ID, c.Username, mqtt.NotAuthorized)
	}
	holders, err := ids.find(ctx, roster.Key{ID: c.ID, MountPoint: mountPoint})
	whose := ids.otherOwner(c, holders)
	if whose == "" {
		return err
	}
	return fmt.Errorf("the client id belongs to %s. Give %s its own name as client id or, if it "+
		"has replaced that client, run 'unio kick --remove %s': %w", whose, c.Username,
		shown(c.ID), mqtt.NotAuthorized)
}

// otherOwner names whose session the nodes have, or returns "" if it may be the client's own. An
// earlier release has stored sessions without their users. Such a session is that of the client
// that any node has last seen with the id. If there is none, it is not the device's if the device
// could not have made its subscriptions.
func (ids *ClientIDs) otherOwner(c *broker.Client, holders []holder) string {
	isForeign := func(filter string) bool {
		group, rest, _ := topic.SplitShare(filter)
		return !ids.o.Rules.Authorize(broker.Access{
			Client: c, Action: broker.ActionSubscribe, Topic: []byte(rest), Share: group,
		})
	}
	for _, h := range holders {
		if h.IsOrphan {
			last := slices.MaxFunc(holders, byLastSeen)
			if !last.LastSeen.IsZero() {
				h = holder{IsHeld: true, User: last.LastUser}
			}
		}
		switch {
		case h.IsInternal:
			return "a bridge or a flow"
		case slices.ContainsFunc(h.Filters, isForeign):
			return "a session with subscriptions that the device may not have"
		case h.IsHeld && h.User == "":
			return "an anonymous client"
		case h.IsHeld && h.User != c.Username:
			return fmt.Sprintf("the user %.100q", h.User)
		}
	}
	return ""
}

func byLastSeen(a, b holder) int { return a.LastSeen.Compare(b.LastSeen) }

// warnOfTakeover tells the operator if the name of a new device is the id of another client.
func (ids *ClientIDs) warnOfTakeover(ctx context.Context, d *AddedDevice, c *broker.Client) {
	holders, _ := ids.find(ctx, roster.Key{ID: d.Name}) // The device exists already.
	if whose := ids.otherOwner(c, holders); whose != "" {
		d.warn(fmt.Sprintf("The client id %s belongs to %s so far, which the device would displace, "+
			"or be refused for. Unless it replaces that client, remove it and choose another name.",
			d.Name, whose))
	}
}

// shown returns a client id for a suggested command, or a placeholder if it would be syntax there.
func shown(id string) string {
	if !plainID.MatchString(id) {
		return "ID"
	}
	return id
}

// find returns what the nodes know about a client id. It waits for the owner of the id's shard,
// which may have a stored session. It also waits for each node with a link, such as one that is
// stopping, because that would hear of the login, and close its connection with the id. It waits
// even for a lost node if only that one can tell whose a session is.
func (ids *ClientIDs) find(ctx context.Context, key roster.Key) ([]holder, error) {
	if len(ids.o.Nodes.Peers()) == 0 {
		return []holder{ids.holderHere(key)}, nil
	}
	patience := time.Now().Add(fanout.Timeout)
	for {
		answers, err := ids.holders.Send(ctx, key, "")
		if err != nil {
			return nil, errNoAnswer
		}
		var all []holder
		for _, answer := range answers.All {
			all = append(all, answer.Value)
		}
		hasOwner := slices.ContainsFunc(all, func(h holder) bool { return h.OwnsShard })
		lacksWitness := len(answers.Missing) > 0 && hasForgottenOrphan(all)
		if hasOwner && !ids.isAnyLinked(answers.Missing) && !lacksWitness {
			return all, nil
		}
		if time.Now().After(patience) || !clock.Sleep(ctx, answerPoll) {
			return all, errNoAnswer
		}
	}
}

// hasForgottenOrphan reports whether a session was stored without its user, and none of the nodes
// remembers its client.
func hasForgottenOrphan(holders []holder) bool {
	return slices.ContainsFunc(holders, func(h holder) bool { return h.IsOrphan }) &&
		slices.MaxFunc(holders, byLastSeen).LastSeen.IsZero()
}

// isAnyLinked reports whether this node has a link to one of the nodes with these names.
func (ids *ClientIDs) isAnyLinked(names []string) bool {
	return slices.ContainsFunc(ids.o.Nodes.Peers(), func(p peer.Peer) bool {
		return p.Linked && slices.Contains(names, p.Name)
	})
}

// answer tells a node what this one knows. The shard must not move while the session is looked up,
// or both nodes might lack it.
func (ids *ClientIDs) answer(_ context.Context, key roster.Key) (holder, error) {
	shard := store.ShardOf(store.Key(key.ID, key.MountPoint))
	before, _ := ids.o.Broker.Shards()
	h := ids.holderHere(key)
	after, _ := ids.o.Broker.Shards()
	h.OwnsShard = before.Has(shard) && after.Has(shard)
	return h, nil
}

// maxFilters is how many subscriptions of a session a node tells.
const maxFilters = 100

// holderHere returns whose session this node has.
func (ids *ClientIDs) holderHere(key roster.Key) (h holder) {
	if seen := ids.o.Roster.Find([]roster.Key{key}); len(seen) > 0 {
		h.LastSeen, h.LastUser = seen[0].Time, seen[0].User
	}
	session, exists := ids.o.Broker.Session(key.ID, key.MountPoint)
	if !exists {
		return h
	}
	if session.Internal() {
		return holder{IsInternal: true}
	}
	if user, isKnown := session.Username(); isKnown {
		return holder{IsHeld: true, User: user}
	}
	if _, isAway := session.Absence(); !isAway {
		return h // A login has just begun the session.
	}
	h.IsOrphan = true
	all := session.Subscriptions()
	for _, s := range all[:min(len(all), maxFilters)] {
		h.Filters = append(h.Filters, s.Filter)
	}
	return h
}
