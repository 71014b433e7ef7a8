package routing

import (
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/topic"
)

// A message goes to each shard and node whose filters are unknown, which then matches it itself.
// That does not work for a shared subscription, because the sender must choose one member. So such
// a message notes the shared subscriptions that it has served (broker.Parcel.Served). When the
// filters come, it serves the others, and is complete only when these have it, too.
//
// A group is a shared subscription. A transfer is a message on its way, and is complete when its
// count of remaining destinations is zero.

// servedBy returns broker.Parcel.Served for the Parcels of some shared subscriptions.
func servedBy(groups []*broker.Parcel) *[]string {
	served := make([]string, len(groups))
	for i, p := range groups {
		served[i] = p.Group
	}
	return &served
}

// serveLateGroups is for a message that was routed while some filters were unknown. It sends the
// message to one member of each matching shared subscription that has become known since. The
// transfer is complete only when these have it, too. For other transfers it does nothing.
func (o *outbound) serveLateGroups(t *transfer) {
	served, m := t.parcel.Served, t.parcel.Message
	if served == nil {
		return
	}
	for _, p := range o.routes.otherGroups(m.Topic, m.QoS, *served) {
		*served = append(*served, p.Group)
		// The Birth has the numbers by which a destination recognizes an outdated will.
		p.Message, p.Birth = m, t.parcel.Birth
		// The new transfer counts as a destination of t, and its end counts down again.
		t.remaining++
		o.dispatch(&transfer{parcel: p, source: o.view.id, parent: t}, nil)
	}
}

// otherGroups returns a Parcel without a message for one member of each shared subscription that
// matches a topic, except for the subscriptions in but.
func (r *routes) otherGroups(name string, qos byte, but []string) (groups []*broker.Parcel) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	// The first function gets the ordinary subscriptions, which need nothing here.
	r.matchLocked([]byte(name), func(destination) {}, func(g *topic.Group[*routeSet]) {
		if slices.Contains(but, g.Shared()) {
			return
		}
		if p := r.pickMemberLocked(g, qos); p != nil {
			groups = append(groups, p)
		}
	})
	return groups
}
