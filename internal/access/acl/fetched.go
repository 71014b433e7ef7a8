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
	// Skipped describes the entries that allow nothing, because they are not valid.
	Skipped []string
}

// Skip records an entry that is not valid.
func (f *Fetched) Skip(format string, args ...any) {
	f.Skipped = append(f.Skipped, fmt.Sprintf(format, args...))
}

// NoRights returns a Grant that allows no topic, whatever else would.
func NoRights() *Grant {
	g, _ := (&Grant{only: true}).with(nil) // Only a rule can cause an error.
	return g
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

// A TopicForm says how the topics of AddAccess are read.
type TopicForm uint8

// The values of TopicForm.
const (
	// Patterns may have %u and %c, and match as in MQTT.
	Patterns TopicForm = iota
	// GoAuthPatterns may have %u and %c, and match as in mosquitto-go-auth.
	GoAuthPatterns
	// GoAuthTopics match as in mosquitto-go-auth, and have no placeholders.
	GoAuthTopics
)

func (form TopicForm) parse(text string) (Filter, error) {
	switch form {
	case GoAuthPatterns:
		return parseGoAuthFilter(text, readACL)
	case GoAuthTopics:
		return parseGoAuthFilter(text, readNone)
	default:
		f, err := ParseFilter(text, Covers)
		f.share = strings.HasPrefix(text, "$share/")
		return f, err
	}
}

// AddAccess adds rules in the form of mosquitto-go-auth: the allowed topics for each access value.
// Such rules only allow, so it is safe to skip an invalid one.
func (f *Fetched) AddAccess(from string, form TopicForm, topics map[int][]string) {
	merged := make(map[string]Actions)
	for access, some := range topics {
		for _, topic := range some {
			merged[topic] |= accessActions[access]
		}
	}
	delete(merged, "") // such as NULL from an outer join
	for _, topic := range slices.Sorted(maps.Keys(merged)) {
		if _, err := form.parse(topic); err != nil {
			f.Skip("%s: %.100q allows nothing, because it is not a topic filter", from, topic)
			continue
		}
		f.Rules = append(f.Rules,
			GrantRule{From: from, Topic: topic, Access: merged[topic], form: form})
	}
}

func (r GrantRule) compileAccess() ([]*Rule, error) {
	f, err := r.form.parse(r.Topic)
	if err != nil {
		return nil, fmt.Errorf("%.100q: %w", r.Topic, err)
	}
	return []*Rule{{
		Text: fmt.Sprintf("allow %s %s", r.Access, r.Topic), Allow: true, Actions: r.Access,
		Topics: []Filter{f},
	}}, nil
}
