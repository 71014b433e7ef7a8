// Package rules has the operations of AWS IoT on topic rules. It stores nothing: a topicrule.Store
// keeps each rule together with the flow that runs it. See docs/things-rules.md and ADR 132.
package rules

import (
	"errors"
	"slices"

	"github.com/uniomq/unio/internal/lib/topicrule"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shard"
)

// Missing is the kind of the error for a rule that does not exist. AWS has no
// ResourceNotFoundException for rules, and its tools expect this one.
const Missing = iot.Unauthorized

var ruleName = iot.NameRule{Field: "ruleName", Punctuation: "_", MaxLength: 128}

// Rules has the operations on topic rules. Its methods have the names of AWS's API calls.
type Rules struct {
	// Store keeps and runs the rules. Set it before the server starts.
	Store topicrule.Store
	// shards knows the level of the cluster.
	shards *shard.Service
}

// New returns the operations, still without a Store.
func New(s *shard.Service) *Rules { return &Rules{shards: s} }

// Name has the parameters of the API calls that need only the name of a rule.
type Name struct {
	Name string `json:"ruleName"`
}

// Definition has the parameters of the API calls CreateTopicRule and ReplaceTopicRule.
type Definition struct {
	Name string         `json:"ruleName"`
	Rule topicrule.Rule `json:"topicRulePayload"`
}

// CreateTopicRule creates a rule, and starts its flow.
func (r *Rules) CreateTopicRule(c iot.Call, in *Definition) (iot.Object, error) {
	return r.change(in.Name, func() error { return r.Store.Create(c, c.Tenant, in.Name, in.Rule) })
}

// ReplaceTopicRule replaces all parameters of a rule.
func (r *Rules) ReplaceTopicRule(c iot.Call, in *Definition) (iot.Object, error) {
	return r.change(in.Name, func() error { return r.Store.Replace(c, c.Tenant, in.Name, in.Rule) })
}

// CheckTopicRule returns the error with which a rule would be refused, and changes nothing.
func (r *Rules) CheckTopicRule(c iot.Call, in *Definition) (iot.Object, error) {
	return r.change(in.Name, func() error { return r.Store.Check(c, c.Tenant, in.Name, in.Rule) })
}

// EnableTopicRule lets a rule take messages.
func (r *Rules) EnableTopicRule(c iot.Call, in *Name) (iot.Object, error) {
	return r.change(in.Name, func() error {
		return r.Store.SetDisabled(c, c.Tenant, in.Name, false)
	})
}

// DisableTopicRule keeps a rule from taking further messages. Those that it has are still sent.
func (r *Rules) DisableTopicRule(c iot.Call, in *Name) (iot.Object, error) {
	return r.change(in.Name, func() error {
		return r.Store.SetDisabled(c, c.Tenant, in.Name, true)
	})
}

// DeleteTopicRule deletes a rule with its flow.
func (r *Rules) DeleteTopicRule(c iot.Call, in *Name) (iot.Object, error) {
	return r.change(in.Name, func() error { return r.Store.Delete(c, c.Tenant, in.Name) })
}

// change checks the name of a rule, and then changes the Store.
func (r *Rules) change(name string, apply func() error) (iot.Object, error) {
	if err := ruleName.Check(name); err != nil {
		return nil, err
	}
	return nil, asAWSError(apply())
}

// asAWSError converts an error of the Store. err may be nil.
func asAWSError(err error) error {
	switch {
	case errors.Is(err, topicrule.ErrMissing):
		return Missing.Errorf("%v", err)
	case errors.Is(err, topicrule.ErrExists):
		return iot.Exists.Errorf("%v", err)
	case errors.Is(err, topicrule.ErrSQL):
		return iot.BadSQL.Errorf("%v", err)
	case errors.Is(err, topicrule.ErrInvalid):
		return iot.InvalidRequest.Errorf("%v", err)
	case errors.Is(err, topicrule.ErrNotRunning):
		return iot.Unavailable.Errorf("%v", err)
	}
	return err
}

// GetTopicRule returns a rule as it was given.
func (r *Rules) GetTopicRule(c iot.Call, in *Name) (iot.Object, error) {
	// The check also keeps a name from reaching into another tenant.
	if err := ruleName.Check(in.Name); err != nil {
		return nil, err
	}
	stored, found := r.Store.Get(c.Tenant, in.Name)
	if !found {
		return nil, asAWSError(topicrule.Missing(in.Name))
	}
	given := stored.Rule
	rule := iot.Object{
		"ruleName": in.Name, "createdAt": createdAt(stored), "sql": given.SQL,
		"ruleDisabled": given.Disabled, "actions": append([]map[string]any{}, given.Actions...),
	}.With("awsIotSqlVersion", given.SQLVersion)
	if given.Description != nil {
		rule["description"] = *given.Description
	}
	if len(given.ErrorAction) > 0 {
		rule["errorAction"] = given.ErrorAction
	}
	return iot.Object{"ruleArn": iot.ARN("rule/" + in.Name), "rule": rule}, nil
}

// createdAt returns the time of a rule's creation, in seconds since 1970.
func createdAt(stored topicrule.Stored) float64 { return float64(stored.Created) / 1000 }

// Query has the parameters of the API call ListTopicRules.
type Query struct {
	iot.Page
	// Topic limits the list to the rules with this topic filter after FROM. It may be empty.
	Topic string `json:"topic"`
	// Disabled limits the list to the disabled or to the enabled rules. It may be nil.
	Disabled *bool `json:"ruleDisabled"`
}

func (q *Query) includes(stored topicrule.Stored) bool {
	return (q.Topic == "" || q.Topic == stored.Topic) &&
		(q.Disabled == nil || *q.Disabled == stored.Rule.Disabled)
}

// ListTopicRules returns rules in the order of their names.
func (r *Rules) ListTopicRules(c iot.Call, in *Query) (iot.Object, error) {
	items := make(map[string]iot.Object)
	names := r.Store.Names(c.Tenant)
	for _, name := range names {
		if stored, found := r.Store.Get(c.Tenant, name); found && in.includes(stored) {
			items[name] = iot.Object{
				"ruleName": name, "ruleArn": iot.ARN("rule/" + name), "topicPattern": stored.Topic,
				"createdAt": createdAt(stored), "ruleDisabled": stored.Rule.Disabled,
			}
		}
	}
	names = slices.DeleteFunc(names, func(name string) bool { return items[name] == nil })
	page, next := registry.PageOf(names, in.Page)
	listed := iot.Map(page, func(name string) iot.Object { return items[name] })
	return iot.Object{"rules": listed}.With("nextToken", next), nil
}
