package routing

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

type mute struct{ Mesh }

func (mute) Send(uint64, []byte) {}

// sender returns a node that sends to another one, which owns all shards and never replies.
func sender(level int) *Node {
	n := &Node{
		o: Options{Mesh: mute{}}, id: 1, level: level, links: map[uint64]*link{2: {}},
		fed: store.AllShards, routes: topic.NewIndex[*place](), sent: make(map[uint64]*sentFrame),
		waiting: make(map[*flight]struct{}), retaining: make(map[*flight]struct{}),
		b: broker.Make(), ticked: time.Now().Add(time.Hour), // it has no ticker
	}
	for i := range n.shards {
		n.shards[i].owner, n.shards[i].place.shard = 2, byte(i)
	}
	return n
}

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
	for i := range n.frames {
		all = append(all, n.sent[i+1].flight.messages())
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
		n, all, done := sender(batchLevel), parcels(40), 0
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

func TestAnOlderNodeGetsNoBatches(t *testing.T) {
	n := sender(batchLevel - 1)
	if n.SendAll(parcels(3), func(error) {}); n.frames != 3 {
		t.Errorf("frames of %v messages", n.sizes())
	}
}

func TestABacklogIsPacedByMessages(t *testing.T) {
	n := sender(batchLevel)
	n.shards[0].place.stream.pace()
	if n.SendAll(parcels(1000), func(error) {}); n.frames != paceWindow/batchMessages {
		t.Errorf("frames of %v messages", n.sizes())
	}
}

func TestABatchWaitsForAShardThatWantsAnyOfItsMessages(t *testing.T) {
	for filter, want := range map[string]int{"0": 0, "2": 0, "3": 3} {
		n, done := sender(batchLevel), 0
		n.SendAll(parcels(3), func(error) { done++ })
		n.replace(&n.shards[0], []string{filter})
		if n.do(func() { n.sift(0) }); done != want {
			t.Errorf("with the filter %s, %d messages are acknowledged", filter, done)
		}
	}
}
