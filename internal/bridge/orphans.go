package bridge

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/store"
)

// The nodes of a cluster have files of their own. So a bridge that this node lacks is retired only
// when no other node has it either.

const orphanPeriod = 10 * time.Second

// Unwanted returns those of some local client ids that no bridge of any node has. It returns none
// unless all nodes respond.
type Unwanted func(ctx context.Context, ids []string) []string

// AskWith sets the function that asks the nodes. Call it before Start.
func (s *Bridges) AskWith(unwanted Unwanted) { s.unwanted = unwanted }

// Wanted returns those of some local client ids that a bridge of this node has. Before its start
// the node does not know, so it wants all of them.
func (s *Bridges) Wanted(ids []string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := s.sessions()
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
		_, isOwn := own[id]
		return s.started && !isOwn
	})
}

// retireOrphans retires the closed mailboxes of this node that no node needs.
func (s *Bridges) retireOrphans() {
	names := make(map[string]string)
	// A store reports its own failure.
	_ = s.broker.Store().Scan(store.Range{Table: table}, func(id string, name []byte) bool {
		session, isHere := s.broker.Session(id, "")
		if isHere && !part.IsMailbox(session) && session.Client() == nil {
			names[id] = string(name)
		}
		return true
	})
	if len(names) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	for _, id := range s.unwanted(ctx, slices.Sorted(maps.Keys(names))) {
		if s.broker.Stalled() != nil || s.o.Retired.Retire(id, ownerOf(names[id]), false) {
			continue
		}
		part.RemoveMailbox(s.log, s.broker, id, "Bridge "+names[id])
		if err := remember(s.broker.Store(), id, names[id], false); err != nil {
			s.log.Warn(fmt.Sprintf("The bridge %s cannot be forgotten: %v.", names[id], err))
		}
	}
}
