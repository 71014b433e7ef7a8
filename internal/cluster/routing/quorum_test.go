package routing_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// partitions are those in which the node 0 has no quorum. The nodes below near are on its side.
var partitions = []struct {
	name        string
	size, near  int
	withoutData []int
}{
	{name: "one against one", size: 2, near: 1},
	{name: "two against two", size: 4, near: 2},
	{name: "one against two", size: 3, near: 1},
	{name: "most nodes, but few with data", size: 5, near: 3, withoutData: []int{1, 2}},
	{name: "nodes without data against the only other", size: 3, near: 2, withoutData: []int{0, 1}},
}

// inPartitions runs a test for each of partitions. split begins the partition, and far is a node
// with data on the other side.
func inPartitions(
	t *testing.T, test func(t *testing.T, w *world, far *process, split func() (heal func())),
) {
	t.Parallel()
	for _, c := range partitions {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorldOf(t, c.size, 1, false)
				defer w.end()
				w.takeData(c.withoutData)
				test(t, w, w.nodes[c.size-1].p, func() func() {
					w.across(c.near, w.net.cut)
					return func() { w.across(c.near, w.net.link) }
				})
			})
		})
	}
}

// takeData makes some nodes ones without data. They own no shards, and are no voters.
func (w *world) takeData(indexes []int) {
	var ids []uint64
	for _, i := range indexes {
		ids = append(ids, w.nodes[i].p.node.Node())
	}
	for _, m := range w.nodes {
		m.p.node.SetVoters(len(w.nodes)-len(ids),
			func(node uint64) bool { return !slices.Contains(ids, node) })
	}
	w.orders.mu.Lock()
	for _, i := range indexes {
		delete(w.orders.members, w.nodes[i].p.member)
	}
	w.orders.mu.Unlock()
	for _, i := range indexes {
		w.empty(w.nodes[i].p)
	}
	pause(time.Second)
}

// across calls change at once for all pairs of a node below near and another one.
func (w *world) across(near int, change func(a, b *port)) {
	var all sync.WaitGroup
	for _, a := range w.nodes[:near] {
		for _, b := range w.nodes[near:] {
			all.Go(func() { change(a.p.port, b.p.port) })
		}
	}
	all.Wait()
}

// cleanDevice connects a client with a clean session to p, whose id is in a shard of owner.
func (w *world) cleanDevice(p, owner *process, prefix string) *device {
	c := sensor{id: w.nameAt(owner, prefix), noWill: true}.connect(w.t, p)
	w.t.Cleanup(func() { _ = c.Close() })
	return &device{Client: c, t: w.t}
}

func TestWithoutAQuorumARetainedValueIsNotLostSilently(t *testing.T) {
	inPartitions(t, func(t *testing.T, w *world, far *process, split func() func()) {
		retains := w.cleanDevice(w.nodes[0].p, far, "retains")
		quiet, topic := w.cleanDevice(w.nodes[0].p, far, "quiet"), w.nameAt(far, "state")
		heal := split()
		retains.publish(topic, 0, 0, true)
		quiet.publish(topic, 0, 0, false)
		pause(10 * time.Second)
		heal()
		if !within(2*grace, retains.Done()) {
			t.Errorf("the publisher stays connected, and %v is retained",
				far.b.Retained().Get(topic))
		}
		if quiet.Err() != nil {
			t.Errorf("another client is disconnected: %v", quiet.Err())
		}
	})
}

func TestWithoutAQuorumNoSubscriberIsPromisedMessages(t *testing.T) {
	inPartitions(t, func(t *testing.T, w *world, far *process, split func() func()) {
		here := w.nodes[0].p
		subscribers := []*device{
			w.cleanDevice(here, far, "one").subscribe("t", 1),
			w.cleanDevice(here, far, "two").subscribe("t", 2),
		}
		late := w.cleanDevice(here, far, "late")
		defer split()()
		for _, d := range subscribers {
			if !within(2*grace, d.Done()) {
				t.Errorf("%s stays connected", d.ClientID())
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 8*grace)
		defer cancel()
		_, err := late.Subscribe(ctx,
			&mqtt.Subscribe{Subscriptions: []mqtt.Subscription{{Filter: "t", Options: 1}}})
		if err == nil {
			t.Error("QoS 1 is granted")
		}
	})
}

func TestWithoutAQuorumACleanSessionConnectsInThreeSeconds(t *testing.T) {
	inPartitions(t, func(t *testing.T, w *world, far *process, split func() func()) {
		d := sensor{id: w.nameAt(far, "d"), qos: 1}
		defer split()()
		began := time.Now()
		_ = d.connect(t, w.nodes[0].p).Close()
		if waited := time.Since(began); waited > 3*time.Second+grace {
			t.Errorf("CONNACK has taken %v", waited)
		}
	})
}

func TestWithoutAQuorumNoWillOfAnotherNodeIsPublished(t *testing.T) {
	inPartitions(t, func(t *testing.T, w *world, far *process, split func() func()) {
		owner := far
		if _, _, shards := w.nodes[0].p.node.Counts(); shards > 0 {
			owner = w.nodes[0].p
		}
		d := sensor{id: w.nameAt(owner, "d"), qos: 1}
		c := d.online(t, far)
		defer c.Close()
		heal := split()
		pause(10 * grace)
		heal()
		pause(10 * grace)
		m := far.b.Retained().Get("status/" + d.id)
		if string(m.Payload) != "online" || c.Err() != nil {
			t.Errorf("%s is retained, and the connection has ended with %v", m.Payload, c.Err())
		}
	})
}
