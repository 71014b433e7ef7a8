package check

import (
	"slices"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/mqtt"
)

// The rules for the logins. No exception applies to them.
const (
	forbiddenLogin    history.Rule = "forbidden-login"
	notRevoked        history.Rule = "not-revoked"
	forbiddenRequest  history.Rule = "forbidden-request"
	forbiddenDelivery history.Rule = "forbidden-delivery"
	allowedNotServed  history.Rule = "allowed-not-served"
	displaced         history.Rule = "displaced"
	inheritedSession  history.Rule = "inherited-session"
)

// loginCase is what a violation of the logins is about. Each field may be nil.
type loginCase struct {
	visit, rival *history.Visit
	message      *loginMessage
	stream       string // It is the one that lacks the message, or wrongly has it.
}

// loginMessage is a PUBLISH of a login.
type loginMessage struct {
	*history.Use
	publisher *history.Visit
}

// loginCheck judges the logins by the settings that may have been in force.
type loginCheck struct {
	*model
	messages []*loginMessage
	byID     map[string]*loginMessage
}

// checkLogins asks that nothing happens which the settings forbid, and that what they allow is
// served while the site is calm.
func (m *model) checkLogins() {
	k := &loginCheck{model: m, byID: make(map[string]*loginMessage)}
	for _, v := range m.Logins.Visits {
		for _, u := range v.Uses {
			if u.Right == plan.MayWrite {
				message := &loginMessage{u, v}
				k.messages, k.byID[u.ID] = append(k.messages, message), message
			}
		}
	}
	for _, v := range m.Logins.Visits {
		k.checkVisit(v)
		k.checkDisplacement(v)
		k.checkSuccession(v)
		for _, u := range v.Uses {
			k.checkUse(v, u)
		}
		for _, d := range v.Deliveries {
			k.checkDelivered(v, d)
		}
	}
	k.checkLoginStreams()
}

func (k *loginCheck) object(
	rule history.Rule, at time.Duration, c loginCase, format string, args ...any,
) {
	k.report(violation{rule: rule, at: at, login: &c}, format, args...)
}

// hasOwnID is false for an added device that tries the id of another user.
func hasOwnID(v *history.Visit) bool { return !v.Device || v.ID == v.User }

func (k *loginCheck) checkVisit(v *history.Visit) {
	c, decided := loginCase{visit: v}, min(v.Answered, v.Ended)
	if k.mayLogIn(v, v.Sent, decided) == no {
		k.count("a login that must be refused")
		if v.Accepted() {
			k.object(forbiddenLogin, decided, c, "%s has logged in against the settings", v.User)
		}
	}
	isOwed := hasOwnID(v) && k.mayLogIn(v, v.Sent, v.Ended) == yes && !k.racesDevice(v)
	if !isOwed || !k.calm(0, v.Sent, v.Ended) {
		return
	}
	k.count("a login that must be served")
	if !v.Accepted() || v.Ending != history.Disconnected {
		k.object(allowedNotServed, v.Ended, c, "%s is not served (CONNACK %v, DISCONNECT %v)",
			v.User, v.Code, v.Reason)
	}
}

func (k *loginCheck) checkUse(v *history.Visit, u *history.Use) {
	c, decided := loginCase{visit: v, message: k.byID[u.ID]}, min(u.Answered, v.Ended)
	if k.mayLogIn(v, u.Sent, decided) == no {
		staysOpen := v.Ended > u.Sent+moment && k.calm(0, v.Sent, u.Sent+moment)
		if u.Answered != never || staysOpen {
			k.object(notRevoked, decided, c, "%s is still connected after its revocation", v.User)
		}
		return
	}
	allowed := k.mayUse(v, u, decided)
	switch {
	case allowed == no:
		k.count("a request of a login that must be refused")
		if u.Succeeded() {
			k.object(forbiddenRequest, decided, c, "%s may not %s %s, and has succeeded",
				v.User, u.Right, u.Topic)
		}
	case allowed != yes || k.mayLogIn(v, u.Sent, decided) != yes:
	case u.Succeeded():
		if u.Right == plan.MayRead && v.QoS > 0 {
			k.checkSubscribed(v, u)
		}
	case u.Answered != never && k.calm(0, u.Sent, decided):
		k.object(allowedNotServed, decided, c, "%s may %s %s, and is refused with %v",
			v.User, u.Right, u.Topic, u.Code)
	}
}

// checkSubscribed asks for the messages that were accepted while a subscription must have existed.
func (k *loginCheck) checkSubscribed(v *history.Visit, subscription *history.Use) {
	for _, message := range k.messages {
		due := message.Answered + moment
		isDue := message.Topic == subscription.Topic && message.Succeeded() &&
			subscription.Answered < message.Sent && due < v.LastHeard &&
			k.calm(0, message.Sent, due) && k.mayLogIn(v, message.Sent, due) == yes &&
			k.hasRight(v, plan.MayRead, message.Topic, subscription.Sent, due) == yes
		if !isDue {
			continue
		}
		k.count("a message that a login must get")
		if !hasMessage(v.Deliveries, message) {
			k.object(allowedNotServed, due, loginCase{visit: v, message: message},
				"%s has never got %s on %s", v.User, message.ID, message.Topic)
		}
	}
}

func hasMessage(all []*history.Delivery, message *loginMessage) bool {
	return slices.ContainsFunc(all, func(d *history.Delivery) bool { return d.ID == message.ID })
}

// checkDelivered also covers a message that has waited in a session: the rules of the time of its
// delivery apply.
func (k *loginCheck) checkDelivered(v *history.Visit, d *history.Delivery) {
	k.count("a delivery to a login")
	message := k.byID[d.ID]
	c := loginCase{visit: v, message: message}
	if message == nil || message.Topic != d.Topic || k.wasForbidden(message, d.At) {
		k.object(forbiddenDelivery, d.At, c, "%s has got %s on %s, which nobody may have published",
			v.User, d.ID, d.Topic)
		return
	}
	from := max(v.Sent, message.Sent)
	if min(k.mayLogIn(v, from, d.At), k.hasRight(v, plan.MayRead, d.Topic, from, d.At)) == no {
		k.object(forbiddenDelivery, d.At, c, "%s may not read %s, and has got %s",
			v.User, d.Topic, d.ID)
	}
}

// wasForbidden reports whether a message that was seen at a time must have been refused.
func (k *loginCheck) wasForbidden(message *loginMessage, seen time.Duration) bool {
	return k.mayUse(message.publisher, message.Use, min(message.Answered, seen)) == no
}

// checkDisplacement asks that a user keeps its connection and its session, whatever an added device
// does with its client id.
func (k *loginCheck) checkDisplacement(v *history.Visit) {
	var stored, rival *history.Visit
	for _, other := range k.Logins.Visits {
		switch {
		case other.ID != v.ID:
		case !hasOwnID(other) && other.Sent <= v.Ended:
			rival = other
		case other.Persistent && other.Accepted() && other.Answered < v.Sent:
			if !k.racesDevice(other) && !k.mayHaveEndedSession(other, v) {
				stored = other
			}
		}
	}
	switch {
	case !hasOwnID(v):
		k.count("a device with the id of another user")
		if v.Accepted() && stored != nil {
			k.object(displaced, v.Answered, loginCase{visit: stored, rival: v},
				"the device %s has got the id of the stored session of %s", v.User, stored.User)
		}
	case v.Accepted() && stored != nil && !v.SessionPresent:
		k.object(displaced, v.Answered, loginCase{visit: v, rival: rival},
			"the session of %s is gone", v.User)
	case stored == nil && k.racesDevice(v):
		k.count("a login that races that of a device")
	case v.Reason == mqtt.SessionTakenOver && rival != nil:
		k.object(displaced, v.Ended, loginCase{visit: v, rival: rival},
			"the connection of %s was closed as taken over", v.User)
	}
}

// mayHaveEndedSession reports whether the user of a visit may have been removed with its sessions
// before a later visit had its answer.
func (k *loginCheck) mayHaveEndedSession(earlier, later *history.Visit) bool {
	return slices.ContainsFunc(k.Logins.Changes, func(c *history.Change) bool {
		return c.EndsSessions && c.User == earlier.User && earlier.Sent <= c.Done &&
			c.Requested <= min(later.Answered, later.Ended)
	})
}

// checkSuccession asks that the first visit after a removal of its user finds no session.
func (k *loginCheck) checkSuccession(v *history.Visit) {
	if !v.Accepted() || !v.Persistent {
		return
	}
	for _, c := range k.Logins.Changes {
		if !c.EndsSessions || c.User != v.User || c.Done >= v.Sent {
			continue
		}
		// A CONNECT without an answer may take effect long after its client has given up.
		mayHaveNewSession := func(other *history.Visit) bool {
			return other != v && other.ID == v.ID && other.Sent <= v.Answered &&
				!other.Code.Failed() && other.Answered > c.Done &&
				k.calmAfter(0, other.Ended) > c.Done
		}
		if slices.ContainsFunc(k.Logins.Visits, mayHaveNewSession) {
			continue
		}
		k.count("a successor that must begin without a session")
		if v.SessionPresent {
			k.object(inheritedSession, v.Answered, loginCase{visit: v},
				"%s has got the session of the user that was removed", v.User)
		}
	}
}

// racesDevice reports whether a user's CONNECT was under way together with that of an
// added device with the same id. The id was still free then, so either may get it (ADR 163).
func (tl *timeline) racesDevice(v *history.Visit) bool {
	login := history.Period{From: v.Sent, To: min(v.Answered, v.Ended)}
	isRival := func(other *history.Visit) bool {
		return other.ID == v.ID && !hasOwnID(other) && !other.Code.Failed() &&
			login.Overlaps(other.Sent, min(other.Answered, other.Ended))
	}
	return slices.ContainsFunc(tl.Logins.Visits, isRival)
}
