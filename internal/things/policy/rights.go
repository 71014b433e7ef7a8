package policy

import (
	"math"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
)

// Action is what a client does by MQTT.
type Action uint8

// The actions.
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

// Rights are what policies say about one client.
type Rights struct {
	rules    []rule
	ofTenant bool
}

// tenantSteps is how many characters one decision for a tenant's client may compare again after a
// wildcard. Decisions run on the event loops, which all tenants share.
const tenantSteps = 200_000

type rule struct {
	*statement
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

// Verdict is a decision. By is the statement that has made it, and empty if none applies.
type Verdict struct {
	Allow bool
	By    string
}

// Describe returns the verdict in words.
func (v Verdict) Describe(action, resource string) string {
	switch what := action + " on " + resource; {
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
	return r.decide(resource, func(s *statement) bool { return s.mqtt&(1<<a) != 0 })
}

// DecideOperation is Decide for an operation of the HTTP APIs, by any of its names.
func (r Rights) DecideOperation(resource string, names ...string) Verdict {
	names = iot.Map(names, strings.ToLower)
	return r.decide([]byte(resource),
		func(s *statement) bool { return slices.ContainsFunc(names, s.has) })
}

func (r Rights) decide(resource []byte, applies func(*statement) bool) (v Verdict) {
	if len(resource) > MaxName+len("topicfilter/") {
		return Verdict{By: "the limit of 1,024 bytes"}
	}
	steps := math.MaxInt
	if r.ofTenant {
		steps = tenantSteps
	}
	for _, one := range r.rules {
		if !one.deny && v.Allow || !applies(one.statement) {
			continue
		}
		matches := iot.MatchesWithin(one.resource, resource, &steps)
		if steps < 0 {
			return Verdict{By: "the limit of 200,000 steps for the wildcards in a tenant's policies"}
		}
		if matches {
			if v = (Verdict{!one.deny, one.place}); one.deny {
				break
			}
		}
	}
	return v
}
