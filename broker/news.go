package broker

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// Clients get every message. But a replay is no news for a log or a flow, which has had it before,
// and a will or the clearing of a retained topic is no sign of life. See ADR 143.

const (
	flowIDs = "$flow/"
	// SignsOfLife is the ID of a subscription of a flow's mailbox that leaves out wills and the
	// clearing of retained topics. It is stored, so it also counts while the mailbox is closed.
	SignsOfLife = 1
)

// mayBeNoNews reports whether m is a will, a replay, or the clearing of a retained topic. A replay
// is a retained message that a bridge gets again after it has subscribed, or sends again.
func (m *message) mayBeNoNews() bool {
	return m.origin == store.OriginWill || m.origin == store.OriginReplay ||
		m.retain && len(m.payload) == 0
}

// isNoNewsFor reports whether a subscription does without a message for which mayBeNoNews holds.
func (m *message) isNoNewsFor(s match) bool {
	isOfFlow := strings.HasPrefix(s.Key.key, flowIDs)
	if m.origin == store.OriginReplay {
		// What a bridge has sent again goes over no further one, where it would lose its mark.
		box := s.Key.mailbox.Load()
		isOfLink := box != nil && box.consumer == nil
		return isOfFlow || isLog(s) || isOfLink && m.listener != LinkListener
	}
	return isOfFlow && s.ID == SignsOfLife
}

// No flag tells a bridge which retained messages answer its SUBSCRIBE, because live ones keep their
// flag, too. The answers have each topic once, and follow SUBACK and the backlog of the session
// without a pause. In doubt, a message is news.
const (
	// answerPause, plus twice the time that SUBACK has taken, ends the answers.
	answerPause = 200 * time.Millisecond
	// maxTraffic is for how long after SUBACK other messages may put that off. There is no limit in
	// a session that the other broker has kept, whose backlog may have any length.
	maxTraffic = 10 * time.Second
	// maxAnswers bounds the topics that are remembered meanwhile.
	maxAnswers = 1 << 18
)

// answers follows the retained messages with which another broker answers the SUBSCRIBEs of one
// connection. Only the reader uses it.
type answers struct {
	subscribedAt time.Time
	pause        time.Duration
	until        time.Time
	topics       map[string]bool
	// hasBacklog says that the other broker has kept the session.
	hasBacklog bool
}

// expect begins or extends the time in which retained messages count as answers, after a SUBACK.
func (a *answers) expect(hasBacklog bool) {
	a.hasBacklog = hasBacklog
	if a.topics == nil {
		a.topics = make(map[string]bool)
	}
	a.pause = answerPause + 2*min(time.Since(a.subscribedAt), time.Second)
	a.until = time.Now().Add(a.pause)
}

// includes reports whether a message that has just arrived is one of the answers, and then
// remembers its topic. Another message extends the time, because answers may be behind it.
func (a *answers) includes(p *mqtt.Publish) bool {
	if a.topics == nil {
		return false
	}
	now := time.Now()
	if now.After(a.until) || len(a.topics) == maxAnswers {
		a.topics = nil
		return false
	}
	if !p.Retain || a.topics[string(p.Topic)] {
		if a.hasBacklog || now.Sub(a.subscribedAt) < maxTraffic {
			a.until = now.Add(a.pause)
		}
		return false
	}
	a.topics[string(p.Topic)] = true
	return true
}

// isReplay reports whether a message of the other broker answers a SUBSCRIBE, and equals the
// retained message of this one.
func (c linkConn) isReplay(bt *batch, p *mqtt.Publish) bool {
	a := &c.peer.answers
	if !a.includes(p) {
		return false
	}
	has := c.b.Retained().Local().Get(string(p.Topic))
	// Another node may have the retained message, but an event loop must not wait for it.
	if has == nil && c.b.mode.sharesStore() && bt.round == nil {
		var err error
		has = c.b.Retained().Reporting(&err).Get(string(p.Topic))
		if err != nil { // The other answers must not wait for that node, too.
			a.topics = nil
		}
	}
	a.until = time.Now().Add(a.pause)
	isEqual := has != nil && bytes.Equal(has.Payload, p.Payload)
	if !isEqual && c.peer.sessionPresent && p.QoS > 0 {
		// The session has queued this change, so the answer for its topic is still to come.
		delete(a.topics, string(p.Topic))
	}
	return isEqual
}

// resentProperty is the user property with which a Link marks the retained messages that it sends
// at a connect. Earlier versions of MQTT than 5.0 have no place for it.
const resentProperty = "unio-resent"

// takeResentMark removes that mark from a message, and reports whether it had one.
func takeResentMark(p *mqtt.Publish) bool {
	props := &p.Properties
	if !p.Retain || !props.Has(mqtt.PropUser) {
		return false
	}
	before := len(props.User)
	props.User = slices.DeleteFunc(props.User,
		func(u mqtt.UserProperty) bool { return string(u.Name) == resentProperty })
	return len(props.User) < before
}

// routeResent is routePublish for a message that had the mark. It is a replay if it equals the
// retained message. If another node has that one, it counts as news.
func (c *conn) routeResent(bt *batch, p *mqtt.Publish, digest uint64) error {
	has := c.b.Retained().Local().Get(string(p.Topic))
	bt.isReplay = has != nil && bytes.Equal(has.Payload, p.Payload)
	defer func() { bt.isReplay = false }()
	return c.routePublish(bt, p, digest)
}
