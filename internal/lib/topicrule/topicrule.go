// Package topicrule has what the device services and the flows share about AWS IoT's topic rules.
// The former serve the API, and the latter store and run the rules. See ADR 132.
package topicrule

import (
	"context"
	"errors"
	"fmt"
)

// Rule is a topic rule as its creator has given it. Its JSON is AWS's TopicRulePayload.
type Rule struct {
	SQL string `json:"sql"`
	// SQLVersion is the version of AWS's SQL, such as 2016-03-23. It may be empty.
	SQLVersion string `json:"awsIotSqlVersion,omitempty"`
	// Description is nil if none was given.
	Description *string `json:"description,omitempty"`
	// Disabled is true if the rule takes no messages.
	Disabled bool `json:"ruleDisabled"`
	// Actions get the results of the statement. Each has one member, whose name is its kind.
	Actions []map[string]any `json:"actions"`
	// ErrorAction gets the messages that an action has failed to deliver. It may be nil.
	ErrorAction map[string]any `json:"errorAction,omitempty"`
}

// Stored is a rule with what the Store adds to it.
type Stored struct {
	Rule Rule `json:"rule"`
	// Created is when the rule was created, in milliseconds since 1970.
	Created int64 `json:"created"`
	// Topic is the topic filter after FROM. It is empty for a rule that has only Basic Ingest.
	Topic string `json:"topic,omitempty"`
}

// Store keeps and runs the rules of each tenant. The tenant "" is the broker itself. A change is
// durable when it returns. Its error is an *Error if the caller may see it.
type Store interface {
	// Get returns a rule, which the caller must not change.
	Get(tenant, name string) (_ Stored, found bool)
	// Names returns the sorted names of the rules.
	Names(tenant string) []string
	// Create adds a rule whose name no rule and no flow has.
	Create(ctx context.Context, tenant, name string, r Rule) error
	// Replace replaces an existing rule.
	Replace(ctx context.Context, tenant, name string, r Rule) error
	// Check returns the error that Create or Replace would return, and changes nothing.
	Check(ctx context.Context, tenant, name string, r Rule) error
	// SetDisabled changes only Rule.Disabled.
	SetDisabled(ctx context.Context, tenant, name string, disabled bool) error
	// Delete removes a rule.
	Delete(ctx context.Context, tenant, name string) error
}

// The reasons of an Error.
var (
	ErrMissing = errors.New("there is no such topic rule")
	ErrExists  = errors.New("the name is in use")
	ErrSQL     = errors.New("the statement is invalid")
	ErrInvalid = errors.New("the rule is invalid")
	// ErrNotRunning is the only reason with which the change is kept.
	ErrNotRunning = errors.New("the rule does not run yet")
)

// Error says why a Store refuses a change.
type Error struct {
	// Reason is one of the errors of this package.
	Reason error
	// Message is the text for the caller.
	Message string
}

// Missing returns the Error for a rule that does not exist.
func Missing(name string) error {
	return &Error{ErrMissing, fmt.Sprintf("there is no topic rule %q", name)}
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

// Unwrap returns the reason.
func (e *Error) Unwrap() error { return e.Reason }
