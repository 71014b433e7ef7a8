package logset

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/lib/clock"
)

// The files of a cluster's nodes may differ, so the nodes ask each other about their logs.

// check is the periodic work of a Set in a cluster, or after a sweep that could not finish.
func (s *Set) check() {
	if !s.Clustered() {
		s.sweepAgain(nil)
		return
	}
	s.sweepAgain(s.unwantedOrphans())
	s.checkOwners()
}

// wanted answers another node with those of some logs that this node has a Spec for. Before the
// first Update it does not know, so it wants all of them.
func (s *Set) wanted(_ context.Context, ids []string) ([]string, error) {
	// The members are loaded between two loads of updated, so they are those of an Update.
	wasUpdated, members := s.updated.Load(), *s.members.Load()
	if !wasUpdated || !s.updated.Load() {
		return ids, nil
	}
	isUnknown := func(id string) bool { return members[id] == nil }
	return slices.DeleteFunc(slices.Clone(ids), isUnknown), nil
}

// unwantedOrphans returns the orphans for which no node has a Spec. It returns none unless all
// nodes respond.
func (s *Set) unwantedOrphans() []string {
	orphans := s.Orphans()
	if len(orphans) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), askPatience)
	defer cancel()
	return sharded.Unwanted(ctx, s.wantedBy, orphans)
}

// stateQuestion asks a node about a log that should have some filters.
type stateQuestion struct {
	ID      string   `json:"id"`
	Filters []string `json:"filters"`
}

type logState struct {
	Defined    bool `json:"defined"`
	Subscribed bool `json:"subscribed"`
}

func (s *Set) stateHere(_ context.Context, q stateQuestion) (logState, error) {
	m := (*s.members.Load())[q.ID]
	if m == nil || !slices.Equal(m.Options.Filters, q.Filters) {
		return logState{}, nil
	}
	return logState{Defined: true, Subscribed: m.subscribed.Load()}, nil
}

var errNotOpen = errors.New("no node has opened it")

// Await waits until some logs get each message that any node acknowledges, and until all nodes that
// respond have their definitions. It gives up after fanout.Timeout.
func (s *Set) Await(ctx context.Context, ids ...string) error {
	ctx, cancel := context.WithTimeout(ctx, fanout.Timeout)
	defer cancel()
	for _, id := range ids {
		for !s.isReady(ctx, id) {
			if clock.Sleep(ctx, awaitPoll) {
				continue
			}
			if err := s.Err(id); err != nil {
				return err
			}
			return errNotOpen
		}
	}
	return nil
}

const awaitPoll = 20 * time.Millisecond

func (s *Set) isReady(ctx context.Context, id string) bool {
	m := (*s.members.Load())[id]
	if m == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, askPatience)
	defer cancel()
	found, err := s.states.Send(ctx, stateQuestion{id, m.Options.Filters}, "")
	if err != nil {
		return false
	}
	isSubscribed := false
	for _, node := range found.All {
		if !node.Value.Defined {
			return false
		}
		isSubscribed = isSubscribed || node.Value.Subscribed
	}
	return isSubscribed
}

// askPatience is how long one check waits for other nodes.
const askPatience = time.Second

// checkOwners asks the owners of the logs that only files define whether they have opened them.
func (s *Set) checkOwners() {
	ctx, cancel := context.WithTimeout(context.Background(), askPatience)
	defer cancel()
	for id, m := range *s.members.Load() {
		if m.Shared {
			continue
		}
		// Without an answer nothing is known, and the status of the cluster says why.
		if runs, err := s.Cluster.Runs(ctx, id); runs {
			m.unopened.Store(0)
		} else if err == nil {
			m.unopened.Add(1)
		}
	}
}

// whyUnopened returns why the owner of a log does not open it.
func (s *Set) whyUnopened(id string) error {
	return fmt.Errorf("node %s owns it, but does not have its definition: give all nodes the same "+
		"configuration and flow_file", s.Cluster.Home(id))
}
