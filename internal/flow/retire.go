package flow

import (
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

// EffectsOf returns the queues that a reload with a configuration would retire. It asks
// countUnusable about each flow whose statement or mode would change.
func (s *Flows) EffectsOf(
	cfg *config.Config, countUnusable func(Edit) int64,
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
		effect := retired.Effect{
			Owner: retired.Owner{Kind: retired.Flow, Name: name}, Retires: lostMailboxes(f, edited),
		}
		if edited != nil && editOf(name, edited) != editOf(name, f.Flow) {
			effect.Unusable = countUnusable(editOf(name, edited))
		}
		all = append(all, effect)
	}
	return all, nil
}

func editOf(name string, f *flowfile.Flow) Edit {
	e := Edit{Flow: name, SQL: f.SQL, Profile: f.Statement.Profile().String()}
	if f.Mode != nil {
		e.Mode = f.Mode.Keys
	}
	return e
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
