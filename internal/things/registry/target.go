package registry

import (
	"cmp"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

func (r *Registry) changeTarget(tx *shard.Tx, l link) error {
	var m *Member
	if l.Add {
		m = &Member{tx.Now.UnixMilli()}
	}
	targets.Of(l.Name).Put(tx, m)
	if !isGroup(tx.Key) {
		return changePrincipal(tx, l.Add, func(p *Principal) error {
			if p.Status == Active {
				r.announce.Add(tx, tx.Key)
			}
			return l.apply(&p.Policies, maxPolicies, "policies")
		})
	}
	g := Groups.Get(tx)
	if g == nil {
		return iot.Missing("group", tx.Key)
	}
	err := l.apply(&g.Policies, maxPolicies, "policies")
	Groups.Put(tx, g)
	r.announce.Add(tx, targetName(tx.Key))
	return err
}

// Target is the input of AttachPolicy and DetachPolicy.
type Target struct {
	PolicyName
	Target string `json:"target"`
}

// targetKey returns the key of a principal or a group.
func targetKey(text string) (string, error) {
	if name, ok := strings.CutPrefix(iot.Resource(text), groupPrefix); ok {
		return name, iot.GroupName.Check(name)
	}
	return principalKey(text)
}

// isGroup tells the key of a group from that of a principal.
func isGroup(key string) bool { return !strings.Contains(key, "/") }

// targetName returns the end of the ARN for a result of targetKey.
func targetName(key string) string {
	if isGroup(key) {
		return groupPrefix + key
	}
	return key
}

// AttachPolicy applies a policy to a principal or a group, and to their connected clients.
func (r *Registry) AttachPolicy(c iot.Call, in *Target) (iot.Object, error) {
	return nil, r.attach(c, in, true)
}

// DetachPolicy undoes AttachPolicy.
func (r *Registry) DetachPolicy(c iot.Call, in *Target) (iot.Object, error) {
	return nil, r.attach(c, in, false)
}

func (r *Registry) attach(c iot.Call, in *Target, add bool) error {
	key, err := targetKey(in.Target)
	exists := func() error {
		_, err := policies.Need(r.s, c, "policy", in.Name)
		return err
	}
	if err = cmp.Or(iot.PolicyName.Check(in.Name), err); err == nil {
		err = exists()
	}
	if err == nil {
		err = r.linkPolicy.Do(c, key, link{in.Name, add})
	}
	if err != nil || !add {
		return err
	}
	if err = exists(); iot.Is(err, iot.NotFound) {
		err = cmp.Or(r.linkPolicy.Do(c, key, link{Name: in.Name}), err)
	}
	return err
}

// TargetPage is the input of ListAttachedPolicies.
type TargetPage struct {
	iot.Page
	Target    string `json:"target"`
	Recursive bool   `json:"recursive"`
}

// ListAttachedPolicies returns those of a principal or a group, and maybe of its ancestors.
func (r *Registry) ListAttachedPolicies(c iot.Call, in *TargetPage) (iot.Object, error) {
	var all []string
	if name, ok := strings.CutPrefix(iot.Resource(in.Target), groupPrefix); ok {
		groups, err := r.WithAncestors(c, []string{name})
		if groups[name] == nil {
			return nil, cmp.Or(err, iot.Missing("group", name))
		}
		if all = groups[name].Policies; in.Recursive {
			all = PoliciesOf(nil, groups)
		}
	} else {
		p, err := r.principal(c, in.Target)
		if err != nil {
			return nil, err
		}
		all = p.Policies
	}
	page, next := Slice(all, in.Page)
	return iot.Object{"policies": iot.Map(page, policyARN)}.With("nextMarker", next), nil
}

// PoliciesOf returns some policies and those of groups, in order.
func PoliciesOf(own []string, groups map[string]*Group) []string {
	all := slices.Clone(own)
	for _, g := range groups {
		all = append(all, g.Policies...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// PolicyPage is the input of ListTargetsForPolicy.
type PolicyPage struct {
	iot.Page
	PolicyName
}

// ListTargetsForPolicy returns their ARNs.
func (r *Registry) ListTargetsForPolicy(c iot.Call, in *PolicyPage) (iot.Object, error) {
	if _, err := policies.Need(r.s, c, "policy", in.Name); err != nil {
		return nil, err
	}
	return list(r, c, targets.Of(in.Name), "", in.Page, "targets", "nextMarker",
		func(key string, _ *Member) any { return iot.ARN(targetName(key)) })
}
