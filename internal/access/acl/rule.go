package acl

import (
	"strings"

	"github.com/uniomq/unio/broker"
)

// A Rule allows or denies some actions to the clients that fulfil its conditions, on the topics
// that one of its filters matches. It does not change after it was added to a Model.
type Rule struct {
	ID       uint32 // unique among the rules of a Model
	File     string
	Line     int    // from 1; 0 if the file has no lines
	Role     string // the role that the rule belongs to; empty if the file has no roles
	Text     string // the rule as it is written in the file
	Allow    bool
	Actions  Actions
	Priority int      // rules with a higher priority decide first
	Topics   []Filter // none: the rule applies to every topic, and to requests without a topic

	// The first conditions are about the client; clients is their number. The others are about the
	// single request.
	conditions []condition
	clients    int
	// plainNames means that the rule does not apply to clients with + or # in their user name or
	// client identifier.
	plainNames bool
}

// String returns "FILE:LINE: TEXT", or "FILE:ROLE: TEXT".
func (r *Rule) String() string { return reference(r).String() }

// Actions is a set of actions.
type Actions uint8

// ActionsOf returns the set of the given actions.
func ActionsOf(actions ...broker.Action) Actions {
	var s Actions
	for _, a := range actions {
		s |= 1 << a
	}
	return s
}

func (s Actions) has(a broker.Action) bool { return s>>a&1 != 0 }

// allActions has all actions. messageActions are about a message, and filterActions about a
// subscription.
var (
	allActions = ActionsOf(broker.ActionPublish, broker.ActionReceive, broker.ActionSubscribe,
		broker.ActionUnsubscribe, broker.ActionWill, broker.ActionConnect)
	messageActions = ActionsOf(broker.ActionPublish, broker.ActionReceive, broker.ActionWill)
	filterActions  = ActionsOf(broker.ActionSubscribe, broker.ActionUnsubscribe)
)

// listed are all actions, in the order in which they are listed.
var listed = []broker.Action{
	broker.ActionConnect, broker.ActionPublish, broker.ActionWill, broker.ActionReceive,
	broker.ActionSubscribe, broker.ActionUnsubscribe,
}

// ParseAction returns the action with this name.
func ParseAction(name string) (a broker.Action, ok bool) {
	for _, a := range listed {
		if a.String() == name {
			return a, true
		}
	}
	return 0, false
}

// String returns the names of the set's actions.
func (s Actions) String() string {
	var names []string
	for _, a := range listed {
		if s.has(a) {
			names = append(names, a.String())
		}
	}
	return strings.Join(names, ", ")
}
