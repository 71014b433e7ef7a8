package policy

import (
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
type Rights []rule

type rule struct {
	*statement
	resource iot.Glob
}

// Bind returns the rights of a client.
func Bind(policies []*Policy, f *Facts) (r Rights) {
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
	return slices.Clone(r)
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
	for _, one := range r {
		if (one.deny || !v.Allow) && applies(one.statement) && iot.Matches(one.resource, resource) {
			if v = (Verdict{!one.deny, one.place}); one.deny {
				break
			}
		}
	}
	return v
}
