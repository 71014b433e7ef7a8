package history

import (
	"time"

	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/mqtt"
)

// Logins has what the logins of a plan have seen, and what the operator has changed for them.
type Logins struct {
	Changes []*Change // They are in the order of time, and begin with the first passwords.
	Visits  []*Visit
	// Streams has the content of each stream at the end, by its name.
	Streams map[string][]*Delivery
	// Past has what a subscription to $s/earliest/TOPIC has got at the end, by the topic.
	Past map[string][]*Delivery
}

// Change gives a setting another value.
type Change struct {
	plan.Setting
	// Value is 0 if the setting is removed, and else a number that no other change has.
	Value int
	How   string // It is for the story.
	// EndsSessions says that it removes a user through the API, and not by a reload.
	EndsSessions bool
	// Done is when the operator had seen the change succeed, or Never.
	Requested, Done time.Duration
}

// Visit is one connection of a login.
type Visit struct {
	*plan.Login
	Node     int
	Password int // It is the Value of the Change that has set the password.

	Sent, Answered time.Duration
	Code           mqtt.ReasonCode
	SessionPresent bool
	LastHeard      time.Duration // It is when the last packet came.

	Ended  time.Duration
	Ending Ending
	Reason mqtt.ReasonCode // It is that of the broker's DISCONNECT.

	Uses       []*Use
	Deliveries []*Delivery
}

// Accepted reports whether the client has got a CONNACK without an error.
func (v *Visit) Accepted() bool { return v.Answered != Never && !v.Code.Failed() }

// Use is a SUBSCRIBE, which needs the right to read, or a PUBLISH at QoS 1.
type Use struct {
	Right plan.Right
	Topic string
	// ID is that of a message, and IsLarge says that the size limit would refuse it.
	ID      string
	IsLarge bool

	Sent, Answered time.Duration
	Code           mqtt.ReasonCode
}

// Succeeded reports whether the answer has come, and was no error.
func (u *Use) Succeeded() bool { return u.Answered != Never && !u.Code.Failed() }
