package broker

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker/internal/link"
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

// isReplay reports whether a message of the other broker answers a SUBSCRIBE, and equals the
// retained message of this one.
func (c linkConn) isReplay(bt *batch, p *mqtt.Publish) bool {
	a := &c.peer.answers
	if !a.Includes(p) {
		return false
	}
	has := c.b.Retained().Local().Get(string(p.Topic))
	// Another node may have the retained message, but an event loop must not wait for it.
	if has == nil && c.b.mode.inCluster() && bt.round == nil {
		var err error
		has = c.b.Retained().Reporting(&err).Get(string(p.Topic))
		if err != nil { // The other answers must not wait for that node, too.
			a.End()
		}
	}
	a.Extend()
	isEqual := has != nil && bytes.Equal(has.Payload, p.Payload)
	if !isEqual && c.peer.sessionPresent && p.QoS > 0 {
		// The session has queued this change, so the answer for its topic is still to come.
		a.Forget(p.Topic)
	}
	return isEqual
}

// takeResentMark removes link.CopyProperty from a message, and reports whether it had one.
func takeResentMark(p *mqtt.Publish) bool {
	props := &p.Properties
	if !p.Retain || !props.Has(mqtt.PropUser) {
		return false
	}
	before := len(props.User)
	props.User = slices.DeleteFunc(props.User, isCopyProperty)
	return len(props.User) < before
}

// mayLookUpCopy reports whether routeResent may have to ask another node about bt.publish.
func (c *conn) mayLookUpCopy(bt *batch) bool {
	p := &bt.publish
	return p.Retain && c.b.mode.inCluster() && p.Properties.Has(mqtt.PropUser) &&
		slices.ContainsFunc(p.Properties.User, isCopyProperty)
}

func isCopyProperty(u mqtt.UserProperty) bool { return string(u.Name) == link.CopyProperty }

// routeResent is routePublish for a message that had the mark. Nobody gets it if it equals the
// retained message, or clears a topic without one. If it changes the expiry, it is a replay.
func (c *conn) routeResent(bt *batch, p *mqtt.Publish, digest uint64) error {
	var err error
	has := cmp.Or(c.b.Retained().Reporting(&err).Get(string(p.Topic)), new(store.Message))
	bt.isReplay = err == nil && bytes.Equal(has.Payload, p.Payload)
	defer func() { bt.isReplay = false }()
	if bt.isReplay && has.Expires == 0 && !p.Properties.Has(mqtt.PropMessageExpiry) {
		c.addAck(bt, p, digest, mqtt.Success)
		return nil
	}
	return c.routePublish(bt, p, digest)
}
