package flow

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/convert"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/topicrule"
)

// A topic rule and its flow are in the Document under the same name, and change together. So
// neither exists without the other. See ADR 132.

const (
	// topicRuleUser is the MQTT user whose rights the flows of topic rules have.
	topicRuleUser = "topic-rules"
	// maxTopicRules is the number of the broker's own rules, as in AWS. Those of a tenant count
	// towards its flows.
	maxTopicRules = 1000
	// maxTopicRuleBytes is the size of the JSON of the broker's own rules together.
	maxTopicRuleBytes = 1 << 20
)

var errIsTopicRule = Mistake{errors.New("the flow belongs to a topic rule: change it with " +
	"'aws iot replace-topic-rule', or delete it first")}

// storedRule is a topic rule in the Document.
type storedRule struct {
	topicrule.Stored
	// Connectors has those that only the rule's flow uses, by name. They have no secrets.
	Connectors map[string]Keys `json:"connectors,omitempty"`
}

// stateOfRule returns Status.TopicRule.
func (m *managed) stateOfRule(name string) string {
	switch stored, isRule := m.TopicRules[name]; {
	case !isRule:
		return ""
	case stored.Rule.Disabled:
		return "disabled"
	}
	return "enabled"
}

// TopicRules is the topicrule.Store of some Flows.
type TopicRules struct{ s *editor }

// NewTopicRules returns the topic rules of some flows.
func NewTopicRules(s *Flows) TopicRules { return TopicRules{s.editor} }

// Get implements topicrule.Store.
func (r TopicRules) Get(tenant, name string) (topicrule.Stored, bool) {
	stored, found := r.s.current.Load().managed.TopicRules[Qualified(tenant, name)]
	return stored.Stored, found
}

// Names implements topicrule.Store.
func (r TopicRules) Names(tenant string) []string {
	names := namesOf(tenant, r.s.current.Load().managed.TopicRules)
	for i := range names {
		names[i] = shortName(names[i])
	}
	slices.Sort(names)
	return names
}

// Create implements topicrule.Store.
func (r TopicRules) Create(ctx context.Context, tenant, name string, rule topicrule.Rule) error {
	name = Qualified(tenant, name)
	return r.save(ctx, name, rule, nil, func(m *managed, file *source) (int64, error) {
		if _, isRule := m.TopicRules[name]; isRule {
			return 0, refusal(topicrule.ErrExists, "the topic rule %s exists", shortName(name))
		}
		return clock.Now().UnixMilli(), m.checkNoPlainFlow(name, file)
	})
}

// checkNoPlainFlow returns an error if a flow that is no topic rule has a name.
func (m *managed) checkNoPlainFlow(name string, file *source) error {
	_, isRule := m.TopicRules[name]
	_, isFlow := m.Flows[name]
	if !isRule && (isFlow || file.Flows[name] != nil) {
		return refusal(topicrule.ErrExists, "a flow that is no topic rule has the name %s",
			shortName(name))
	}
	return nil
}

// Check implements topicrule.Store.
func (r TopicRules) Check(ctx context.Context, tenant, name string, rule topicrule.Rule) error {
	name = Qualified(tenant, name)
	errValid := errors.New("the rule is valid")
	err := r.save(ctx, name, rule, errValid, func(m *managed, file *source) (int64, error) {
		return 0, m.checkNoPlainFlow(name, file)
	})
	if errors.Is(err, errValid) {
		return nil
	}
	return err
}

// Replace implements topicrule.Store.
func (r TopicRules) Replace(ctx context.Context, tenant, name string, rule topicrule.Rule) error {
	name = Qualified(tenant, name)
	return r.save(ctx, name, rule, nil, func(m *managed, _ *source) (int64, error) {
		old, err := m.requireRule(name)
		return old.Created, err
	})
}

// SetDisabled implements topicrule.Store.
func (r TopicRules) SetDisabled(_ context.Context, tenant, name string, disabled bool) error {
	name = Qualified(tenant, name)
	return r.s.editOf(name, func(m *managed, _ *source) error {
		stored, err := m.requireRule(name)
		if err != nil {
			return err
		}
		stored.Rule.Disabled = disabled
		m.TopicRules[name] = stored
		return nil
	})
}

// Delete implements topicrule.Store.
func (r TopicRules) Delete(_ context.Context, tenant, name string) error {
	name = Qualified(tenant, name)
	return r.s.editOf(name, func(m *managed, file *source) error {
		if _, err := m.requireRule(name); err != nil {
			return err
		}
		return m.deleteFlow(name, file)
	})
}

// save stores a rule with its flow. checkName refuses the name, or returns the time of the rule's
// creation. If abort is not nil, save returns it in place of storing a valid rule.
func (r TopicRules) save(
	ctx context.Context, name string, rule topicrule.Rule, abort error,
	checkName func(*managed, *source) (created int64, _ error),
) error {
	converted, err := convert.TopicRule(shortName(name), rule)
	if err != nil {
		return refusal(topicrule.ErrInvalid, "%v", err)
	}
	reach := r.s.current.Load().hosts.of(ownerOf(name))
	for _, keys := range converted.Connectors {
		if err := checkHosts(ctx, keys, reach); err != nil {
			return refusal(topicrule.ErrInvalid, "http: %v", err)
		}
	}
	err = r.s.set(name, rule, func(m *managed, file *source, t *broker.Tenant) error {
		created, err := checkName(m, file)
		if err != nil {
			return err
		}
		if err := m.checkNeeds(ownerOf(name), file, converted.Needs); err != nil {
			return err
		}
		stored := storedRule{topicrule.Stored{Rule: rule, Created: created}, converted.Connectors}
		m.TopicRules[name] = stored
		m.Flows[name] = Definition{
			SQL: rule.SQL, Profile: "aws", User: topicRuleUser, Actions: converted.Actions,
			ErrorAction: converted.ErrorAction,
		}
		if t == nil {
			if err := m.checkRuleLimits(); err != nil {
				return err
			}
		}
		statement, err := r.s.checkSaved(m, name, file, t)
		if err != nil {
			return err
		}
		if statement.HasFrom() {
			stored.Topic = statement.Topics()[0]
			m.TopicRules[name] = stored
		}
		return abort
	})
	if err == nil {
		err = r.s.current.Load().checkRuns(name)
	}
	return asRefusal(err)
}

func (m *managed) requireRule(name string) (storedRule, error) {
	stored, found := m.TopicRules[name]
	if !found {
		return stored, topicrule.Missing(shortName(name))
	}
	return stored, nil
}

// checkNeeds returns an error unless a tenant, or the broker, has some connectors. needs has their
// types by name.
func (m *managed) checkNeeds(tenant string, file *source, needs map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(needs)) {
		qualified := Qualified(tenant, name)
		types := []string{
			file.Types[name], m.Sealed[qualified].Type, textOf(m.Connectors[qualified], "type"),
		}
		if !slices.Contains(types, needs[name]) {
			return refusal(topicrule.ErrInvalid, "the rule needs a connector with the name %s and "+
				"the type %s, which has the endpoint and the credentials: create it first, as "+
				"docs/things-rules.md shows", name, needs[name])
		}
	}
	return nil
}

// checkRuleLimits returns an error if the broker's own rules are too many or too large.
func (m *managed) checkRuleLimits() error {
	names := namesOf("", m.TopicRules)
	size := 0
	for _, name := range names {
		text, _ := json.Marshal(m.TopicRules[name].Rule) // It has come from JSON.
		size += len(text)
	}
	if len(names) > maxTopicRules || size > maxTopicRuleBytes {
		return refusal(topicrule.ErrInvalid, "expected at most %d topic rules, with 1 MiB of JSON "+
			"together", maxTopicRules)
	}
	return nil
}

func refusal(reason error, format string, args ...any) error {
	return &topicrule.Error{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// asRefusal converts the errors of saving a flow that are the caller's to mend.
func asRefusal(err error) error {
	_, isMistake := errors.AsType[Mistake](err)
	switch {
	case isMistake && strings.HasPrefix(err.Error(), "sql: "):
		return refusal(topicrule.ErrSQL, "%v", err)
	case isMistake || errors.Is(err, ErrInFile):
		return refusal(topicrule.ErrInvalid, "%v", err)
	}
	return err
}
