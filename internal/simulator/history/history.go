// Package history has what was seen from outside the servers during a simulation: by the clients,
// by the operator through the admin API, and by the webhook. It also has the faults that were
// injected.
//
// All times count from the beginning of the plan's steps.
package history

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/mqtt"
)

// Never is the time of what has not happened. Adding to it does not overflow.
const Never = time.Duration(math.MaxInt64 / 4)

// Recovery is how long servers, bridges and clients may need after a disturbance to work as before.
const Recovery = 20 * time.Second

// PresenceFilter is the filter of the states of all clients.
const PresenceFilter = "$SYS/broker/connection/client/+/state"

// AuditorPrefix begins the id of a client that reads the retained messages of a node in the end.
const AuditorPrefix = "auditor"

// Clock returns a time as text of a fixed width.
func Clock(t time.Duration) string {
	switch {
	case t > Never/2:
		return "    never"
	case t < -Never/2:
		return "   set-up"
	}
	return fmt.Sprintf("%9.4f", t.Seconds())
}

// History is all that the checks may know.
type History struct {
	Plan *plan.Plan
	// Settled is when the clients had got all that they would get. The auditors came after it.
	Settled time.Duration

	Clients      []*Client
	Disturbances []*Disturbance
	Objects      []*Object
	Sites        []*Site
	Probes       []Probe
	Complaints   []Complaint
	Logins       Logins
}

// Client is one client id.
type Client struct {
	*plan.Client
	Connections []*Connection
	Messages    []*Message // They include its wills.
	Asks        []*Ask
}

// Ask is a direct message of the operator.
type Ask struct {
	Payload        string // No other Ask has the same.
	Sent, Returned time.Duration
	// Result is that of the API, or Refused, or empty if the operator has got no answer.
	Result string
}

// Refused is the Result of an Ask that the API has answered with an error.
const Refused = "refused"

// Ending is the way in which a client has stopped to use a connection.
type Ending string

// The endings.
const (
	StillOpen    Ending = ""
	Disconnected Ending = "sends DISCONNECT"
	AskedForWill Ending = "sends DISCONNECT, and asks for its will"
	Closed       Ending = "closes its socket"
	Abandoned    Ending = "falls silent, with its socket open"
	Crashed      Ending = "crashes on a message"
	GaveUp       Ending = "gives up waiting, and closes its socket"
	Dropped      Ending = "is disconnected"
)

// Connection is one CONNECT, and what has followed it.
type Connection struct {
	Client     *Client
	Node       int
	CleanStart bool
	Persistent bool // The session is meant to outlive the connection.
	Will       *Message

	Sent, Answered time.Duration
	Code           mqtt.ReasonCode
	SessionPresent bool

	Left   time.Duration // when the client stopped to use it
	Ending Ending
	// Ended is when the socket was closed, by either side. Reason is that of the broker's
	// DISCONNECT.
	Ended  time.Duration
	Reason mqtt.ReasonCode

	Requests   []*Request
	Deliveries []*Delivery
	Directs    []*Delivery // They are the deliveries of Asks, and not among Deliveries.
}

// Accepted reports whether the client has got a CONNACK without an error.
func (c *Connection) Accepted() bool { return c.Answered != Never && !c.Code.Failed() }

// Request is a SUBSCRIBE or an UNSUBSCRIBE with one filter.
type Request struct {
	Unsubscribe         bool
	Filter, Offset      string
	QoS, RetainHandling byte
	NoLocal             bool
	SubscriptionID      uint32
	Sent, Answered      time.Duration
	Code                mqtt.ReasonCode
}

// Message is a PUBLISH of a client, or a will.
type Message struct {
	ID         string // It is in the payload, unless the message clears a retained one.
	Connection *Connection
	Number     int // It counts the messages of the client.
	Topic      string
	QoS        byte
	Retain     bool
	Clears     bool
	IsWill     bool
	Poison     bool
	Value      int
	Delay      time.Duration
	// Lifetime is the Message Expiry Interval. Expiry is the same if it may run out, and else 0.
	Lifetime, Expiry time.Duration
	Payload          string
	Label            string // It stands for the other properties, if the message has any.

	Sent, LastSent time.Duration
	Sends          int
	Answered       time.Duration // when the PUBACK or PUBREC came
	Code           mqtt.ReasonCode
}

// Acknowledged reports whether the broker has taken responsibility for the message.
func (m *Message) Acknowledged() bool { return m.Answered != Never && !m.Code.Failed() }

// Delivery is a message that has reached a client, a stream, the dead letters or the webhook. A
// client does not record a message at QoS 2 that its packet id shows to be a repetition.
type Delivery struct {
	Connection      *Connection // It is nil unless a client has got the message.
	ID              string      // It is empty if the payload has none.
	Topic           string
	Payload         string
	Label           string
	Lifetime        time.Duration // It is Never without a Message Expiry Interval.
	SubscriptionIDs []uint32
	QoS             byte
	Retain          bool
	Dup             bool
	At              time.Duration
	Acked           time.Duration
	Stored          time.Duration // It is the time that a stream gives for the message.
}

// Period is a time from one instant to another.
type Period struct{ From, To time.Duration }

// Overlaps reports whether the period has an instant in common with the one from a to b.
func (p Period) Overlaps(a, b time.Duration) bool { return p.From <= b && a <= p.To }

// Disturbance is a fault or an operation, for as long as it has lasted. That of a node that was
// down ends when the node has started again.
type Disturbance struct {
	plan.Step
	Period
	Sites []int
}

// Object is a stream, a queue or a flow.
type Object struct {
	*plan.Object
	// Requested is when the operator began to create it, and Created when that had succeeded.
	Requested, Created time.Duration
	Deleted            time.Duration // when the operator began to delete it
	Absences           []Period      // The flow file lacked it by mistake.

	// Content has what a stream holds at the end, or what the webhook has got from a flow. There,
	// Delivery.Topic is the header Idempotency-Key.
	Content     []*Delivery
	DeadLetters []*Delivery
	// CutBefore is the time from which a stream says that it is complete, or nil.
	CutBefore *time.Duration
	Gaps      []Gap // These are the times in which a stream says that it may lack messages.
}

// Gap is a time in which a stream may lack messages.
type Gap struct {
	Period
	OnlyQoS0 bool
}

// Site has the metrics of all nodes of a site.
type Site struct {
	// Counters has the sums of the last values that each run of a server has shown.
	Counters map[string]float64
	// Unwatched has the times in which a server may have counted something that nobody has read.
	Unwatched []Period
	// Shortages has the times of plan.LittleRoom, which is no Disturbance.
	Shortages []Period
	// Clock has each setting of the clock of a single broker, and each start of its process, in
	// order.
	Clock []ClockEvent
}

// A ClockEvent says by how much a clock is ahead from a time on.
type ClockEvent struct {
	At, Offset time.Duration
	IsStart    bool
}

// WasUnwatched reports whether Counters may lack something that has happened between two times.
func (s *Site) WasUnwatched(from, to time.Duration) bool {
	return slices.ContainsFunc(s.Unwatched, func(p Period) bool { return p.Overlaps(from, to) })
}

// Probe is the status of a node at a time at which one of its clients had waited in vain for long.
type Probe struct {
	At         time.Duration
	Since      time.Duration
	Connection *Connection
	Waiting    string
	// IsAnswered is false if the node has not given its status. Problems has none of severity info.
	IsAnswered bool
	Answered   time.Duration // The status may describe any time from At up to this one.
	Problems   []Problem
}

// Problem is an item of GET /problems.
type Problem struct{ Kind, Severity, Cause, Text string }

// IsAboutClocks reports whether the problem is that the nodes of a cluster have different clocks.
func (p Problem) IsAboutClocks() bool { return strings.Contains(p.Text, "has a different clock") }

// IsAboutNow is false for the warnings that stay while all is served: those about an earlier crash,
// about clocks, and about a listener that is open to all.
func (p Problem) IsAboutNow() bool {
	return p.Cause != "crash" && p.Cause != "anonymous" && !p.IsAboutClocks()
}

// SlowAnswers is Probe.Waiting if no single request has hung, but all SUBACKs have been slow.
const SlowAnswers = "one slow SUBACK after another"

// Acceptance is Probe.Waiting if all attempts of a client to connect have been refused.
const Acceptance = "a CONNECT that is accepted"

// Rule names what a Complaint or a check has found broken.
type Rule string

// The rules that the operator and the clients watch.
const (
	Crash          Rule = "crash"
	BadPacket      Rule = "bad-packet"
	Unfinished     Rule = "unfinished"
	RedAfterHeal   Rule = "red-after-heal"
	WrongOperation Rule = "wrong-operation"
)

// Complaint is something that the operator has seen go wrong.
type Complaint struct {
	Rule    Rule
	Subject string // It is a few words that are the same for complaints of one kind.
	Text    string
	At      time.Duration
	Node    int
	Client  *Client
	Object  *Object
}
