package policy

import (
	"math"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
)

// Action is what a client does by MQTT.
type Action uint8

// The actions of MQTT clients.
const (
	Connect Action = iota
	Publish
	RetainPublish
	Subscribe
	Receive
)

var actionNames = [...]string{
	"iot:Connect", "iot:Publish", "iot:RetainPublish", "iot:Subscribe", "iot:Receive",
}

// String returns the name in policies.
func (a Action) String() string { return actionNames[a] }

// MaxName is the length of the longest client id, topic or filter that a policy allows. It bounds
// the work for a message. AWS has 256.
const MaxName = 1024

// Rights are the policies of one client, with their variables and conditions already applied.
type Rights struct {
	// rules has an entry for each resource, such as a topic pattern, of each policy statement whose
	// conditions hold.
	rules []rule
	// ofTenant is true if the client belongs to a tenant. The work for one decision is then limited
	// to maxTenantSteps.
	ofTenant bool
}

// maxTenantSteps is how many characters one decision for a tenant's client may compare again after
// a wildcard. Decisions run on the event loops, which all tenants share.
const maxTenantSteps = 200_000

// rule is a statement of a policy with one of the resources that it covers, such as a topic
// pattern.
type rule struct {
	*statement
	// resource is the resource's pattern, with the client's values filled in.
	resource iot.Glob
}

// Bind returns the rights of a client.
func Bind(policies []*Policy, f *Facts) Rights {
	var r []rule
	for _, p := range policies {
		for _, s := range p.statements {
			if slices.ContainsFunc(s.conditions,
				func(c condition) bool { return !c.holds(f, !s.deny) }) {
				continue
			}
			for _, t := range s.resources {
				if g, ok := t.expand(f, !s.deny); ok {
					r = append(r, rule{s, g})
				}
			}
		}
	}
	return Rights{rules: slices.Clone(r), ofTenant: f.OfTenant}
}

// Verdict says whether a client's policies allow an action.
type Verdict struct {
	// Allow is true if the action is allowed.
	Allow bool
	// By names the statement or the limit that has decided. It is empty if no statement applies.
	By string
}

// Describe returns the verdict in words.
func (v Verdict) Describe(action, resource string) string {
	what := action + " on " + resource
	switch {
	case v.Allow:
		return v.By + " allows " + what
	case v.By != "":
		return v.By + " denies " + what
	default:
		return "no policy allows " + what
	}
}

// Decide decides about an action on a resource, such as topic/a/b. Deny wins.
func (r Rights) Decide(a Action, resource []byte) Verdict {
	return r.decide(resource, func(s *statement) bool { return s.mqttActions&(1<<a) != 0 })
}

// DecideOperation is Decide for an operation of the HTTP APIs, by any of its names.
func (r Rights) DecideOperation(resource string, names ...string) Verdict {
	names = iot.Map(names, strings.ToLower)
	return r.decide([]byte(resource),
		func(s *statement) bool { return slices.ContainsFunc(names, s.coversAction) })
}

// decide decides about a resource by the statements for which applies returns true.
func (r Rights) decide(resource []byte, applies func(*statement) bool) (v Verdict) {
	if len(resource) > MaxName+len("topicfilter/") {
		return Verdict{By: "the limit of 1,024 bytes"}
	}
	steps := math.MaxInt
	if r.ofTenant {
		steps = maxTenantSteps
	}
	for _, candidate := range r.rules {
		if !candidate.deny && v.Allow || !applies(candidate.statement) {
			continue
		}
		matches := iot.MatchesWithin(candidate.resource, resource, &steps)
		if steps < 0 {
			return Verdict{By: "the limit of 200,000 steps for the wildcards in a tenant's policies"}
		}
		if matches {
			v = Verdict{Allow: !candidate.deny, By: candidate.label}
			if candidate.deny {
				break
			}
		}
	}
	return v
}
