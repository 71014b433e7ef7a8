package routing

import (
	"slices"
	"strconv"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

// parcels returns messages for shard 0, each with its index as its topic.
func parcels(count int) (all []*broker.Parcel) {
	for i := range count {
		m := &store.Message{Topic: strconv.Itoa(i), QoS: 1}
		all = append(all, &broker.Parcel{Message: m, Shards: store.ShardSet{1}})
	}
	return all
}

// sizes returns how many messages each frame had.
func (n *Node) sizes() (all []int) {
	for i := range n.outbound.lastFrame {
		all = append(all, n.outbound.inflight[i+1].transfer.messages())
	}
	return all
}

func TestOnlyLikeMessagesShareAFrame(t *testing.T) {
	for name, change := range map[string]func(*broker.Parcel){
		"retained":  func(p *broker.Parcel) { p.Retain = true },
		"shared":    func(p *broker.Parcel) { p.Group = "$share/g/#" },
		"shards":    func(p *broker.Parcel) { p.Shards.Add(1) },
		"nodes":     func(p *broker.Parcel) { p.Nodes = []uint64{2} },
		"large":     func(p *broker.Parcel) { p.Message.Payload = make([]byte, batchBytes) },
		"publisher": func(p *broker.Parcel) { p.Message.ClientID = "other" },
	} {
		n, all, done := sender(), parcels(40), 0
		change(all[3])
		n.SendAll(all, func(error) { done++ })
		if got := n.sizes(); !slices.Equal(got, []int{3, 1, 32, 4}) {
			t.Errorf("%s: frames of %v messages", name, got)
		}
		if err := n.Receive(2, replyFrame(3, new(store.ShardSet), true)); err != nil || done != 32 {
			t.Errorf("%s: the third reply ends %d messages: %v", name, done, err)
		}
	}
}

func TestABatchWaitsForAShardThatWantsAnyOfItsMessages(t *testing.T) {
	for filter, want := range map[string]int{"0": 0, "2": 0, "3": 3} {
		n, done := sender(), 0
		n.SendAll(parcels(3), func(error) { done++ })
		n.routes.replace(destination{shard: 0}, []string{filter})
		n.outbound.locked(func() { n.outbound.dropUnwanted(0) })
		if done != want {
			t.Errorf("with the filter %s, %d messages are acknowledged", filter, done)
		}
	}
}
