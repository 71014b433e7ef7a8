package broker

import (
	"cmp"

	"github.com/uniomq/unio/internal/lib/rendezvous"
	"github.com/uniomq/unio/topic"
)

// Values of Options.SharedStrategies.
const (
	ShareByTopic  = "topic"  // one member gets all messages of a topic
	ShareByClient = "client" // one member gets all messages of a publisher
)

// keyedRouter is a Cluster that can choose the place of a member by a key.
type keyedRouter interface {
	// MemberFor is like Member.
	MemberFor(group string, key uint64, qos byte) *Parcel
}

// shareKey returns the key of bt.message in a shared subscription, unless its members take turns.
func (bt *batch) shareKey(shared string) (key uint64, ok bool) {
	all := bt.o.SharedStrategies
	if len(all) == 0 {
		return 0, false
	}
	switch name, _, _ := topic.SplitShare(shared); cmp.Or(all[name], all["*"]) {
	case ShareByTopic:
		return rendezvous.Hash(bt.message.topic), true
	case ShareByClient:
		return rendezvous.Hash(bt.message.clientID), true
	}
	return 0, false
}

// isOnlyForPresent reports whether no client that is offline can get bt.message, here or elsewhere.
func (bt *batch) isOnlyForPresent() bool {
	isNeverStored := bt.message.qos == 0 && !bt.o.QueueQoS0 && !bt.o.UpgradeOutgoingQoS
	return isNeverStored && bt.arrival == nil && bt.parcel == nil
}

// parcelByKey returns the Parcel for the place that the group's strategy asks for, or else p.
func (m *member) parcelByKey(bt *batch, p *Parcel) *Parcel {
	// A topic with an audience is for certain sessions only, never for a shared subscription.
	if bt.audience() != "" {
		return new(Parcel) // it has no place
	}
	if key, ok := bt.shareKey(p.Group); ok {
		return cmp.Or(m.MemberFor(p.Group, key, bt.message.qos), p)
	}
	return p
}
