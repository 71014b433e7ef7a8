// Package reason says why the broker refuses, disconnects or denies a client, or drops a message.
// The log, the timeline and the HTTP API get their words from it, so all of them say the same.
package reason

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

// An Event is a kind of event about a client.
type Event string

// The events.
const (
	Opened       Event = "opened" // a connection that has not sent CONNECT yet; only in the log
	Connected    Event = "connected"
	Refused      Event = "refused"
	Disconnected Event = "disconnected"
	Subscribed   Event = "subscribed"
	Unsubscribed Event = "unsubscribed"
	Denied       Event = "denied"  // the rules forbid what the client wants to do
	Limited      Event = "limited" // a limit forbids a subscription, or acts on messages
	Dropped      Event = "dropped" // a message was not delivered, or not accepted
	Fault        Event = "fault"   // an error in the broker itself
	// WouldDeny is a request that was allowed, but that the rules on trial would deny.
	WouldDeny Event = "would_deny"
)

// Events are all events.
var Events = [...]Event{
	Opened, Connected, Refused, Disconnected, Subscribed, Unsubscribed, Denied, Limited, Dropped,
	Fault, WouldDeny,
}

// A Reason says why an event has happened. It is not changed after it was made. docs/reasons.md has
// a section for each Event and Cause.
type Reason struct {
	Event Event
	// Cause is one of a few fixed words, as in the labels of metrics. For refusals it is a
	// broker.RefuseCause, for disconnections a broker.EndCause, for drops a broker.DropCause, and
	// for denials the action.
	Cause string
	By    string // who has ended the connection: "client", "network" or "broker"
	Text  string // what has happened, with the details that are known
	// Option is the option of unio.conf that is the cause, and Limit its value. Both are empty if
	// there is none.
	Option string
	Limit  string
	Code   mqtt.ReasonCode // what a client with MQTT 5 was told, or would be told; 0: nothing
	// Tenant is what the operators of the client's tenant may know about a refusal.
	Tenant ForTenant
}

// ForTenant explains a refusal to the operators of the tenant that the client has named.
type ForTenant struct {
	// Text names none of the broker's files and backends. If it is empty, Plain has the text.
	Text string
	// Exists says that the login has found the tenant.
	Exists bool
}

// TenantText returns the text for the operators of a tenant.
func (r *Reason) TenantText() string { return cmp.Or(r.Tenant.Text, Plain(r.Event, r.Cause)) }

// Crash is the reason why the clients left that were connected when the broker ended without a
// shutdown. Only the next start or another node can tell, so package broker has no EndCause for it.
var Crash = Reason{
	Event: Disconnected, Cause: "crash", By: "broker",
	Text: "the broker crashed, was killed or lost power",
}

// Shutdown is the reason why the clients left that were connected when the broker was stopped.
var Shutdown = Reason{
	Event: Disconnected, Cause: Word(broker.EndShutdown), By: broker.EndShutdown.By(),
	Text: ends[broker.EndShutdown], Code: mqtt.ServerShuttingDown,
}

// NothingSent is in the text of a failed handshake with a health check or a port scan.
const NothingSent = "the client closed the connection before it sent anything"

// OfDenial returns the reason for what the rules of a file deny. option is the option that names
// the file.
func OfDenial(a broker.Action, text, option, file string) *Reason {
	return &Reason{
		Event: Denied, Cause: a.String(), Text: text, Option: option, Limit: file,
		Code: mqtt.NotAuthorized,
	}
}

// Word returns the name of a cause as one word: "taken_over" for broker.EndTakenOver.
func Word(cause fmt.Stringer) string { return strings.ReplaceAll(cause.String(), " ", "_") }

// Plain returns a fixed text for the cause of an event. It is for the operators of tenants, since
// the details may name the broker's files, addresses and backends.
func Plain(e Event, cause string) string {
	if e == Denied {
		return "the rules do not allow it"
	}
	if e == WouldDeny {
		return "the rules on trial would not allow it"
	}
	if e == Disconnected && cause == Crash.Cause {
		return Crash.Text
	}
	if e == Disconnected && cause == Word(broker.EndAdministrative) {
		return ends[broker.EndAdministrative] + ", or a cluster moved its session"
	}
	for i, text := range refusals {
		if e == Refused && Word(broker.RefuseCause(i)) == cause {
			return text
		}
	}
	for i, text := range ends {
		if e == Disconnected && Word(broker.EndCause(i)) == cause {
			return text
		}
	}
	return ""
}

// refusals has a text for each cause, for errors that say no more.
var refusals = [broker.RefuseCauses]string{
	broker.RefuseRate:        "too many connections from its address within a second",
	broker.RefuseUnaccepted:  "too many connections that have not sent CONNECT",
	broker.RefuseTimeout:     "no CONNECT was accepted in time",
	broker.RefuseHandshake:   "the transport handshake failed",
	broker.RefuseProtocol:    "its CONNECT is malformed, or not allowed",
	broker.RefuseCredentials: "it may not connect",
	broker.RefuseBusy:        "the broker has no room for it",
	broker.RefuseClosed:      "the client closed the connection before it was accepted",
}

// ends has a text for each cause, for errors that say no more.
var ends = [broker.EndCauses]string{
	broker.EndDisconnect:     "the client sent DISCONNECT",
	broker.EndWithWill:       "the client sent DISCONNECT with will message",
	broker.EndClosed:         "the client closed the connection without DISCONNECT",
	broker.EndFailed:         "the connection failed",
	broker.EndKeepAlive:      "the client sent nothing for 1.5 times its keep alive",
	broker.EndWriteTimeout:   "the client did not read any data for too long",
	broker.EndTakenOver:      "a newer connection took over its client id",
	broker.EndProtocol:       "the client violated the protocol or a limit",
	broker.EndNotAuthorized:  "the client is no longer authorized",
	broker.EndExpired:        "the client's credentials expired",
	broker.EndAdministrative: "an operator disconnected the client",
	broker.EndShutdown:       "the broker was shut down",
	broker.EndBusy:           "the broker has no room",
	broker.EndFault:          "an error in the broker or its store",
}

// drops has the text for each cause, and the options that are the reason.
var drops = [broker.DropCauses]struct {
	text    string
	options []string
	code    mqtt.ReasonCode
}{
	broker.DropQueueFull: {
		text:    "the queue of the client is full",
		options: []string{"max_queued_messages", "max_queued_bytes"},
	},
	broker.DropBufferFull: {text: "the client reads QoS 0 messages too slowly"},
	broker.DropTooLarge:   {text: "the client accepts no packet of this size"},
	broker.DropExpired:    {text: "the message expired in the queue"},
	broker.DropUnauthorized: {
		text: "the rules do not allow the message", code: mqtt.NotAuthorized,
	},
	broker.DropRefused: {
		text: "a validation, a limit, a hook or a service has refused the message, or its topic " +
			"is too long, or is a wrong request such as to $delayed/",
		code: mqtt.NotAuthorized,
	},
	broker.DropOversize: {
		text: "the payload is too large", options: []string{"message_size_limit"},
		code: mqtt.QuotaExceeded,
	},
	broker.DropStoreFull: {
		text: "no room to store the message: the disk is full, memory is short, or a work " +
			"queue, or the queue of a flow or of shadows is full",
		code: mqtt.QuotaExceeded,
	},
}
