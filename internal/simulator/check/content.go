package check

import (
	"slices"
	"time"
)

// checkContent compares a delivery with the message that its publisher has sent.
func (m *model) checkContent(v violation) {
	p, d := v.publication, v.delivery
	v.rule = altered
	if p.came(byShadow) == nil && d.Payload != p.message.Payload {
		m.report(v, "%s has got %v with the payload %.80s", v.receiver(), p, d.Payload)
	}
	if d.Connection == nil || d.Connection.Client.Version < 5 {
		return
	}
	if m.keepsProperties(p) && d.Label != p.message.Label {
		m.report(v, "%s has got %v with the properties %q", v.receiver(), p, d.Label)
	}
	if m.keepsProperties(p) && !m.hasRightLifetime(v) {
		m.report(v, "%s has got %v with the wrong expiry interval", v.receiver(), p)
	}
	if !hasRightIdentifier(v) {
		m.report(v, "%s has got %v with the subscription identifiers %v",
			v.receiver(), p, d.SubscriptionIDs)
	}
}

// keepsProperties reports whether the way of a publication passes on the properties of MQTT 5.0.
func (tl *timeline) keepsProperties(p *publication) bool {
	return p.came(byFlow) == nil && p.came(byShadow) == nil &&
		(p.came(byBridge) == nil || tl.setup.BridgeV5)
}

// hasRightLifetime asks that the time which a message has waited is taken from its expiry interval.
func (m *model) hasRightLifetime(v violation) bool {
	p, d := v.publication, v.delivery
	if p.message.Lifetime == 0 || d.Lifetime == never {
		return p.message.Lifetime == 0 && d.Lifetime == never
	}
	if m.mayShowDateTwice(d.At) || m.wasShownAtAStart(p.earliest) {
		return true
	}
	var waited time.Duration
	if m.isTimely(p, d) {
		waited = max(d.At-p.latest-2*moment, 0)
	}
	longestWait := d.At - p.earliest + 3*moment // Each broker on the way rounds to seconds.
	return p.message.Lifetime-longestWait <= d.Lifetime && d.Lifetime <= p.message.Lifetime-waited
}

func hasRightIdentifier(v violation) bool {
	if v.subscription == nil {
		return true
	}
	var want []uint32
	if id := v.subscription.request.SubscriptionID; id != 0 {
		want = []uint32{id}
	}
	return slices.Equal(v.delivery.SubscriptionIDs, want)
}
