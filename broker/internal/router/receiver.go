package router

import (
	"github.com/uniomq/unio/broker/internal/filterset"
	"github.com/uniomq/unio/topic"
)

// A Session is the owner of subscriptions. Its methods must not wait, nor use the Router.
type Session[S comparable, W any] interface {
	comparable
	// Key returns the store.Key of the session, which has its client id and its mount point.
	Key() string
	// Filters returns the filters of its subscriptions.
	Filters() *filterset.Set
	// Receiver returns what takes its messages.
	Receiver() Receiver[S, W]
	// WantsOneCopy reports whether it gets only one copy of a message that several of its filters
	// match, as clients before MQTT 5.0 do.
	WantsOneCopy() bool
	// IsConnected reports whether it can take a message now, and not only queue it.
	IsConnected() bool
	// IsPresent reports whether a subscription with these options can take a message that is not
	// queued for offline clients. After false, [Router.ReturnToGroups] must announce a change.
	IsPresent(options byte) bool
}

// A Receiver takes the messages of one kind of session.
type Receiver[S comparable, W any] interface {
	// Offer delivers a copy of the message that work is routing to a subscription, or says why it
	// does not.
	Offer(work W, s topic.Subscription[S], turn Turn) Outcome
}

// Work is what the router needs of the caller's work on a message.
type Work[S any] interface {
	// Excludes reports whether the message is not for this member of a shared subscription, for
	// example because another node serves it.
	Excludes(member S) bool
	// CountLoss records that a session does not get the message. cause is that of its Outcome.
	CountLoss(session S, cause uint8)
}

// A Turn says why a member of a shared subscription is offered a message. It is zero for an
// ordinary subscription.
type Turn struct {
	// Group is the filter of the shared subscription. Another member may still take the message,
	// so a Receiver refuses at once what it would drop later.
	Group string
	// IsLastResort says that no member has space in its output or below the floor of its queue, so
	// this one may exceed its own.
	IsLastResort bool
}

// An Outcome is what a Receiver has done with a message.
type Outcome struct {
	Result Result
	// Cause is the Receiver's code for why it has lost the message.
	Cause uint8
}

// A Result is the kind of an Outcome.
type Result uint8

const (
	// Delivered means that the message was sent, or waits for the session.
	Delivered Result = iota
	// Skipped means that the session must not get the message, or has gone. That is no loss.
	Skipped
	// Lost means that the session should get the message, but cannot.
	Lost
	// OutputFull is a loss that would not have happened in a last resort.
	OutputFull
)

func (o Outcome) isLoss() bool { return o.Result >= Lost }

// Passive marks the options of a subscription that the router matches, but never offers a message
// to. It is a Retain Handling of 3, which no client can send. It is stored, and so a format.
const Passive = 3 << 4

// IsPassive reports whether the options of a subscription have the mark Passive.
func IsPassive(options byte) bool { return options&Passive == Passive }
