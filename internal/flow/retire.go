package flow

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/retired"
)

// retire keeps a closed mailbox that flow_file does not define any more. If the whole flow has
// gone, an empty one stays, too, because the flow's state and offsets belong to it.
func (s *mailboxes) retire(id string, isWholeFlow bool) {
	name, _, _ := strings.Cut(strings.TrimPrefix(id, mailboxIDs), "/")
	if !s.o.Retired.Retire(id, retired.Owner{Kind: retired.Flow, Name: name}, isWholeFlow) {
		s.forget(id)
	}
}

// EffectsOf returns the queues that a reload with a configuration would retire, and how many
// messages of this node the changed flows could not use.
func (s *Flows) EffectsOf(
	ctx context.Context, cfg *config.Config,
) (all []retired.Effect, _ error) {
	next, err := load(cfg.FlowFile, s.o.Network)
	if err != nil {
		return nil, err
	}
	defer next.Close()
	flows := s.current.Load().flows
	for _, name := range slices.Sorted(maps.Keys(flows)) {
		f, edited := flows[name], next.Flows[name]
		if f.definition != nil || f.problem != nil {
			continue
		}
		var p Preview
		if edited != nil && next.sum != f.source.sum {
			p, err = f.preview(ctx, s.executor.newWithoutActions(name, next, nil))
			if err != nil {
				return nil, err
			}
		}
		all = append(all, retired.Effect{
			Owner:   retired.Owner{Kind: retired.Flow, Name: name},
			Retires: lostMailboxes(f, edited), Unusable: p.Unusable,
		})
	}
	return all, nil
}

// lostMailboxes returns the ids of those mailboxes of a flow that another definition, which may be
// nil, does not have.
func lostMailboxes(f *running, next *flowfile.Flow) (ids []string) {
	if next == nil {
		ids = append(ids, f.dead.id)
	}
	for _, r := range f.runners {
		isSame := func(a *flowfile.Action) bool { return a.Name == r.a.Name }
		if next == nil || !r.isStage() && !slices.ContainsFunc(next.Actions, isSame) {
			ids = append(ids, r.id)
		}
	}
	return ids
}
