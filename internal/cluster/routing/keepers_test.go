package routing_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/store"
)

// withFleet connects devices with wills to the first of six nodes, and calls test with them.
func withFleet(t *testing.T, test func(w *world, devices map[string]*client.Client)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorldOf(t, 6, *first, false)
		defer w.end()
		devices := make(map[string]*client.Client)
		for i := range 24 {
			d := sensor{id: fmt.Sprint("device", i), qos: 2}
			devices[d.id] = d.connect(t, w.nodes[0].p)
			defer devices[d.id].Close()
		}
		test(w, devices)
	})
}

// keepersOf returns the nodes but the first that have the will of a client, and those that should.
func (w *world) keepersOf(id string) (got, want []uint64) {
	shard := store.ShardOf(id)
	for _, m := range w.nodes[1:] {
		if m.p.node.KeepsWillOf(id) {
			got = append(got, m.number)
		}
		if here, _ := m.replicas(); here.Has(shard) || m.p == w.ownerOf(shard) {
			want = append(want, m.number)
		}
	}
	return got, want
}

func TestOnlyTheReplicasAndTheOwnerOfAShardKeepItsWills(t *testing.T) {
	withFleet(t, func(w *world, devices map[string]*client.Client) {
		for range 2 {
			pause(time.Second)
			for id := range devices {
				if got, want := w.keepersOf(id); !slices.Equal(got, want) {
					w.t.Errorf("the nodes %v keep the will of %s, want %v", got, id, want)
				}
			}
			w.rotation.Add(3)
		}
	})
}

// offline returns what a watcher must see when the node of some devices is lost.
func offline(devices map[string]*client.Client) map[string]string {
	want := make(map[string]string)
	for id := range devices {
		want[id] = "offline"
	}
	return want
}

func TestWillsOutliveTheirNodeAndOneKeeperWhileReplicasMove(t *testing.T) {
	withFleet(t, func(w *world, devices map[string]*client.Client) {
		v := w.watch()
		w.rotation.Add(3)
		pause(w.within(100 * time.Millisecond))
		for _, m := range w.nodes[:2] {
			m.kill(false)
		}
		for _, m := range w.nodes[:2] {
			m.boot()
		}
		w.elect()
		v.expect(offline(devices))
	})
}

func TestTheWillsOfALostNodeOutliveTheRestartsOfAllKeepers(t *testing.T) {
	withFleet(t, func(w *world, devices map[string]*client.Client) {
		v := w.watch()
		for _, m := range w.nodes {
			m.kill(false)
			m.boot()
			w.elect()
			pause(grace / 4)
		}
		v.expect(offline(devices))
	})
}

func TestAKeeperWithAnOlderCopyPublishesNoDiscardedWill(t *testing.T) {
	withFleet(t, func(w *world, devices map[string]*client.Client) {
		v, want := w.watch(), offline(devices)
		origin := w.nodes[0]
		w.net.cut(origin.p.port, w.nodes[1].p.port)
		for i := range len(devices) / 2 {
			id := fmt.Sprint("device", i)
			_ = devices[id].Disconnect(w.t.Context(), nil)
			want[id] = ""
		}
		pause(5 * grace)
		origin.kill(false)
		origin.boot()
		w.elect()
		v.expect(want)
	})
}
