package registry

import (
	"cmp"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

func (r *Registry) addAttachments() {
	r.linkTarget = shard.NewChange(r.s, "link-target", func(tx *shard.Tx, l link) error {
		var m *Member
		if l.Add {
			m = &Member{tx.Now.UnixMilli()}
		}
		targets.Of(l.Name).Put(tx, m)
		return nil
	})
	r.linkPolicy = shard.NewOp(r.s, "link-policy", func(tx *shard.Tx, l link) (bool, error) {
		if strings.Contains(tx.Key, "/") { // no group has that in its name
			return changePrincipal(tx, l.Add,
				func(p *Principal) error { return l.apply(&p.Policies, maxPolicies, "policies") })
		}
		g := Groups.Get(tx)
		if g == nil {
			return false, iot.Missing("group", tx.Key)
		}
		err := l.apply(&g.Policies, maxPolicies, "policies")
		Groups.Put(tx, g)
		return true, err
	})
}

// Target is the input of AttachPolicy and DetachPolicy.
type Target struct {
	PolicyName
	Target string `json:"target"`
}

// targetOf returns a principal or a group without the beginning of its ARN, and its key.
func targetOf(text string) (target, key string, err error) {
	if name, ok := strings.CutPrefix(iot.Resource(text), groupPrefix); ok {
		return groupPrefix + name, name, iot.GroupName.Check(name)
	}
	key, err = principalKey(text)
	return key, key, err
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
	target, key, err := targetOf(in.Target)
	if err = cmp.Or(iot.PolicyName.Check(in.Name), err); err == nil {
		_, err = policies.Need(r.s, c, "policy", in.Name)
	}
	if err == nil && add {
		err = r.linkTarget.Do(c, target, link{in.Name, true})
	}
	if err != nil {
		return err
	}
	hasClients, err := r.linkPolicy.Do(c, key, link{in.Name, add})
	if err == nil && hasClients {
		err = r.Changed(c, target)
	}
	if err == nil && !add {
		err = r.linkTarget.Do(c, target, link{Name: in.Name})
	}
	return err
}

// attachedTo returns the policies of a target, which need not exist.
func (r *Registry) attachedTo(c iot.Call, target string) ([]string, error) {
	if name, ok := strings.CutPrefix(target, groupPrefix); ok {
		g, err := Groups.Read(r.s, c, name)
		return cmp.Or(g, new(Group)).Policies, err
	}
	p, err := Principals.Read(r.s, c, target)
	return cmp.Or(p, new(Principal)).Policies, err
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
	_, failed := policies.Need(r.s, c, "policy", in.Name)
	if failed != nil {
		return nil, failed
	}
	out, err := list(r, c, targets.Of(in.Name), "", in.Page, "targets", "nextMarker",
		func(target string, _ *Member) any {
			attached, err := r.attachedTo(c, target)
			if failed = cmp.Or(failed, err); slices.Contains(attached, in.Name) {
				return iot.ARN(target)
			}
			return nil
		})
	return out, cmp.Or(err, failed)
}
