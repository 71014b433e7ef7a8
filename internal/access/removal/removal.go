// Package removal ends what a removed user has left behind: its sessions with their queues and
// delayed wills, and its delayed messages. Otherwise the user would go on acting, and a successor
// with its name would get its commands.
//
// Only an operator's removal leads here. A reload does not, because its file may be wrong.
package removal

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// Users are some users of a tenant, or of the broker itself if Tenant is empty.
type Users struct {
	Tenant string
	Names  []string
}

// Has reports whether a user is one of them.
func (u Users) Has(tenant, name string) bool {
	return tenant == u.Tenant && name != "" && slices.Contains(u.Names, name)
}

// Ended says what has ended with the removal of a user.
type Ended struct {
	Sessions   int    `json:"sessions" doc:"how many sessions have ended, with their queued messages and delayed wills"`
	Delayed    int    `json:"delayed" doc:"how many delayed messages are cancelled"`
	Incomplete string `json:"incomplete,omitempty" doc:"why some may be left; repeating the request ends them"`
}

// IsEmpty reports whether there is nothing to tell.
func (e Ended) IsEmpty() bool { return e == Ended{} }

// Options are what a Remover needs of its server.
type Options struct {
	Broker *broker.Broker
	Nodes  *fanout.Nodes
	Values *sharded.Values
	// WithoutLogin returns those of some users that have no login, by the newest state of the
	// cluster. This node then admits none of their clients.
	WithoutLogin func(context.Context, Users) (Users, error)
}

// A Remover ends the sessions and the delayed messages of removed users on all nodes.
type Remover struct {
	o Options
	// CancelDelayed cancels the delayed messages of some users if this node has them, and returns
	// their number. It must be set before the start.
	CancelDelayed func(context.Context, Users) (int, error)

	count *fanout.Request[Users, int]
	end   *fanout.Request[Users, endedHere]
}

// endedHere is the answer of a node, which has looked at the sessions of these shards.
type endedHere struct {
	Sessions, Delayed int
	Shards            store.ShardSet
}

// New returns the Remover of a server.
func New(o Options) *Remover {
	r := &Remover{o: o}
	r.count = fanout.AddInternal(o.Nodes, "count-sessions-of-users",
		func(_ context.Context, u Users) (int, error) { return len(r.sessionsOf(u)), nil })
	r.end = fanout.AddInternal(o.Nodes, "end-removed-users", r.endHere)
	return r
}

// Remove calls removeLogins, and unless that fails, ends what those users have left behind that
// have no login any more.
func (r *Remover) Remove(ctx context.Context, u Users, removeLogins func() error) (Ended, error) {
	// Clean sessions end as soon as their logins do, so they are counted first.
	before := 0
	if answers, err := r.count.Send(ctx, u, ""); err == nil {
		for _, a := range answers.All {
			before += a.Value
		}
	}
	if err := removeLogins(); err != nil {
		return Ended{}, err
	}
	ctx = context.WithoutCancel(ctx) // The login is gone, even if the operator is.
	removed, err := r.o.WithoutLogin(ctx, u)
	if err != nil {
		return Ended{Incomplete: err.Error()}, nil
	}
	ended := r.End(ctx, removed)
	if len(removed.Names) == len(u.Names) && ended.Incomplete == "" {
		ended.Sessions = max(ended.Sessions, before)
	}
	return ended, nil
}

// End ends what those of some users have left behind that have no login.
func (r *Remover) End(ctx context.Context, u Users) (ended Ended) {
	// The end of a session may publish a will to $delayed/, which the next pass finds.
	const maxPasses = 3
	for pass := 0; pass < maxPasses && len(u.Names) > 0; pass++ {
		before := ended
		if err := r.endOnce(ctx, u, &ended); err != nil {
			ended.Incomplete = err.Error()
			break
		}
		if ended == before && pass > 0 {
			break
		}
	}
	return ended
}

func (r *Remover) endOnce(ctx context.Context, u Users, total *Ended) error {
	answers, err := r.end.Send(ctx, u, "")
	if err != nil {
		return err
	}
	var shards []store.ShardSet
	for _, a := range answers.All {
		total.Sessions += a.Value.Sessions
		total.Delayed += a.Value.Delayed
		shards = append(shards, a.Value.Shards)
	}
	switch {
	case sharded.Complete(shards...):
		return nil
	case len(answers.Missing) > 0:
		return fmt.Errorf("these nodes do not answer, or must be upgraded first: %s",
			strings.Join(answers.Missing, ", "))
	}
	return errors.New("some sessions are moving to another node")
}

var errRemoved = fmt.Errorf("its user was removed: %w", mqtt.NotAuthorized)

func (r *Remover) endHere(ctx context.Context, u Users) (ended endedHere, _ error) {
	ctx, stop := context.WithTimeout(ctx, fanout.Timeout)
	defer stop()
	// The request may be late, and a successor may have the name by now.
	u, err := r.o.WithoutLogin(ctx, u)
	if err != nil {
		return ended, err
	}
	ended.Shards = r.o.Values.Owned()
	sessions := r.sessionsOf(u)
	err = part.ChangeSessions(ctx, r.o.Broker, func() error {
		for _, s := range sessions {
			err := s.Revoke(ctx, u.Names, errRemoved)
			if err == nil {
				ended.Sessions++
			} else if !errors.Is(err, broker.ErrNoSession) {
				return err
			}
		}
		return nil
	}, sessions...)
	if err != nil {
		return ended, err
	}
	ended.Delayed, err = r.CancelDelayed(ctx, u)
	if ended.Shards != r.o.Values.Owned() { // Sessions may have come or gone unseen.
		ended.Shards = store.ShardSet{}
	}
	return ended, err
}

func (r *Remover) sessionsOf(u Users) (all []broker.Session) {
	for s := range r.o.Broker.Sessions() {
		if name, _ := s.Username(); u.Has(s.Tenant(), name) && !part.IsMailbox(s) {
			all = append(all, s)
		}
	}
	return all
}
