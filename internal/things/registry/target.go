package registry

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

// changeTarget is the function of the Op changePoliciesOfTarget.
func (r *policyService) changeTarget(tx *shard.Tx, link listChange) error {
	var m *Member
	if link.Add {
		m = &Member{tx.Now.UnixMilli()}
	}
	targets.Of(link.Name).Put(tx, m)
	if !isGroup(tx.Key) {
		return changePrincipal(tx, link.Add, func(p *Principal) error {
			if p.Status == Active {
				r.announceChange.Add(tx, tx.Key)
			}
			return link.apply(&p.Policies, maxPolicies, "policies")
		})
	}
	g := Groups.Get(tx)
	if g == nil {
		return iot.Missing("group", tx.Key)
	}
	err := link.apply(&g.Policies, maxPolicies, "policies")
	Groups.Put(tx, g)
	r.announceChange.Add(tx, targetName(tx.Key))
	return err
}

// Target has the parameters of the API calls AttachPolicy and DetachPolicy.
type Target struct {
	PolicyName
	// Target is the ARN of a principal or a group.
	Target string `json:"target"`
}

// targetKey returns the key of a principal or a group.
func targetKey(text string) (string, error) {
	if name, ok := strings.CutPrefix(iot.Resource(text), groupPrefix); ok {
		return name, iot.GroupName.Check(name)
	}
	return principalKey(text)
}

// isGroup reports whether a result of targetKey is the key of a group, and not of a principal.
func isGroup(key string) bool { return !strings.Contains(key, "/") }

// targetName returns the end of the ARN for a result of targetKey.
func targetName(key string) string {
	if isGroup(key) {
		return groupPrefix + key
	}
	return key
}

// AttachPolicy applies a policy to a principal or a group, and to their connected clients.
func (r *policyService) AttachPolicy(c iot.Call, in *Target) (iot.Object, error) {
	return nil, r.attachOrDetachPolicy(c, in, true)
}

// DetachPolicy undoes AttachPolicy.
func (r *policyService) DetachPolicy(c iot.Call, in *Target) (iot.Object, error) {
	return nil, r.attachOrDetachPolicy(c, in, false)
}

// attachOrDetachPolicy attaches a policy or detaches it. It undoes an attachment if the policy was
// deleted meanwhile.
func (r *policyService) attachOrDetachPolicy(c iot.Call, in *Target, add bool) error {
	if err := iot.PolicyName.Check(in.Name); err != nil {
		return err
	}
	key, err := targetKey(in.Target)
	if err != nil {
		return err
	}
	if _, err := policies.Require(r.shards, c, "policy", in.Name); err != nil {
		return err
	}
	err = r.changePoliciesOfTarget.Do(c, key, listChange{in.Name, add})
	if err != nil || !add {
		return err
	}
	_, err = policies.Require(r.shards, c, "policy", in.Name)
	if iot.Is(err, iot.NotFound) {
		if undoErr := r.changePoliciesOfTarget.Do(c, key,
			listChange{Name: in.Name}); undoErr != nil {
			return undoErr
		}
	}
	return err
}

// TargetPage has the parameters of the API call ListAttachedPolicies.
type TargetPage struct {
	iot.Page
	// Target is the ARN of a principal or a group.
	Target string `json:"target"`
	// Recursive includes the policies of a group's ancestors.
	Recursive bool `json:"recursive"`
}

// ListAttachedPolicies returns the policies that are attached to a principal or a group.
func (r *policyService) ListAttachedPolicies(c iot.Call, in *TargetPage) (iot.Object, error) {
	var all []string
	if name, ok := strings.CutPrefix(iot.Resource(in.Target), groupPrefix); ok {
		groups, err := r.groups.WithAncestors(c, []string{name})
		if err != nil {
			return nil, err
		}
		if groups[name] == nil {
			return nil, iot.Missing("group", name)
		}
		all = groups[name].Policies
		if in.Recursive {
			all = PoliciesOf(nil, groups)
		}
	} else {
		p, err := readPrincipal(r.shards, c, in.Target)
		if err != nil {
			return nil, err
		}
		all = p.Policies
	}
	page, next := PageOf(all, in.Page)
	return iot.Object{"policies": iot.Map(page, policyARN)}.With("nextMarker", next), nil
}

// PoliciesOf returns the names in own and those of the groups' policies, sorted and each once.
func PoliciesOf(own []string, groups map[string]*Group) []string {
	all := slices.Clone(own)
	for _, g := range groups {
		all = append(all, g.Policies...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// PolicyPage has the parameters of the API call ListTargetsForPolicy.
type PolicyPage struct {
	iot.Page
	PolicyName
}

// ListTargetsForPolicy returns the ARNs of the principals and groups that a policy is attached to.
func (r *policyService) ListTargetsForPolicy(c iot.Call, in *PolicyPage) (iot.Object, error) {
	if _, err := policies.Require(r.shards, c, "policy", in.Name); err != nil {
		return nil, err
	}
	return listPage(r.shards, c, targets.Of(in.Name), "", in.Page, "targets", "nextMarker",
		func(key string, _ *Member) any { return iot.ARN(targetName(key)) })
}
