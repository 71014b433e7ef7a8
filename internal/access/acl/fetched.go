package acl

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
)

// Fetched is what databases and services have about the permissions of a client.
type Fetched struct {
	Rules     []GrantRule
	Superuser bool
}

// Extend returns g, which may be nil, followed by fetched rules, and then by answers, which may be
// nil, too.
func (g *Grant) Extend(f Fetched, answers *Answers) (*Grant, error) {
	switch g = cmp.Or(g, new(Grant)); {
	case g.only:
		return g, nil
	case f.Superuser:
		return (&Grant{all: true}).with(nil)
	}
	return (&Grant{answers: answers}).with(slices.Concat(g.list, f.Rules))
}

// Asks reports whether the Grant needs Answers.
func (g *Grant) Asks() bool { return g.answers != nil }

// The access values of Mosquitto's plugins.
const (
	AccessRead      = 1
	AccessWrite     = 2
	AccessSubscribe = 4
)

var accessActions = map[int]Actions{
	AccessRead:      ActionsOf(broker.ActionReceive),
	AccessWrite:     ActionsOf(broker.ActionPublish, broker.ActionWill),
	AccessSubscribe: ActionsOf(broker.ActionSubscribe),
}

// AddAccess adds rules in the form of mosquitto-go-auth: the allowed topics for each access value.
func (f *Fetched) AddAccess(from string, topics map[int][]string) {
	merged := make(map[string]Actions)
	for access, some := range topics {
		for _, topic := range some {
			merged[topic] |= accessActions[access]
		}
	}
	delete(merged, "") // such as NULL from an outer join
	for _, topic := range slices.Sorted(maps.Keys(merged)) {
		f.Rules = append(f.Rules, GrantRule{From: from, Topic: topic, Access: merged[topic]})
	}
}

func (r GrantRule) compileAccess() ([]*Rule, error) {
	f, err := ParseFilter(r.Topic, Covers)
	if err != nil {
		return nil, fmt.Errorf("%.100q: %w", r.Topic, err)
	}
	f.share = strings.HasPrefix(r.Topic, "$share/")
	return []*Rule{{
		Text: fmt.Sprintf("allow %s %s", r.Access, r.Topic), Allow: true, Actions: r.Access,
		Topics: []Filter{f},
	}}, nil
}
