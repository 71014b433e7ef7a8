package routing

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/uniomq/unio/broker"
)

func TestRoutesAgreeWithAModel(t *testing.T) {
	n, r := sender(partitionLevel-1), rand.New(rand.NewPCG(1, 2))
	var model [4][8]bool // by shard and topic
	for step := range 2000 {
		if step == 100 {
			n.SetLevel(partitionLevel)
		}
		shard, topic := r.IntN(4), r.IntN(8)
		switch to, has := (destination{shard: byte(shard)}), &model[shard]; {
		case r.IntN(20) == 0:
			n.routes.replace(to, nil)
			*has = [8]bool{}
		case r.IntN(20) == 0:
			n.routes.replace(to, n.routes.filtersOf(to.shard))
		case has[topic]:
			n.routes.remove(strconv.Itoa(topic), to)
			has[topic] = false
		default:
			n.routes.add(strconv.Itoa(topic), to)
			has[topic] = true
		}
		var p broker.Parcel
		topic = r.IntN(8)
		n.Route([]byte(strconv.Itoa(topic)), 1, &p)
		for shard, has := range model {
			if p.Shards.Has(byte(shard)) != has[topic] {
				t.Fatalf("step %d: shard %d wants %d: %v", step, shard, topic, has[topic])
			}
		}
	}
	if n.routes.index.Len() != 0 {
		t.Errorf("%d exact filters have kept their names", n.routes.index.Len())
	}
}

func TestARouteOutlivesAnotherWithItsHash(t *testing.T) {
	x, to := new(exactRoutes), new(routeSet)
	x.add(routeHash("a"), to)
	x.add(routeHash("a"), to)
	for _, want := range []int{1, 0} {
		x.remove(routeHash("a"), to)
		if len(slices.Collect(x.match([]byte("a")))) != want {
			t.Errorf("want %d routes", want)
		}
	}
}

func TestForgettingANodeWithoutANumberKeepsTheRoutesOfShardZero(t *testing.T) {
	n := sender(partitionLevel)
	n.routes.add("a", destination{shard: 0})
	n.routes.removeNode(0)
	var p broker.Parcel
	n.Route([]byte("a"), 1, &p)
	if !p.Shards.Has(0) {
		t.Error("the message does not go to shard 0")
	}
}
