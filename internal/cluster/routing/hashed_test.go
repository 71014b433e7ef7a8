package routing

import (
	"cmp"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/topic"
)

func TestRoutesAgreeWithAModel(t *testing.T) {
	n, r := sender(), rand.New(rand.NewPCG(1, 2))
	var model [4][]string // It has the filters of each shard.
	for step := range 5000 {
		shard, filter := r.IntN(len(model)), drawFilter(r)
		to := destination{shard: byte(shard)}
		switch {
		case r.IntN(20) == 0:
			model[shard] = slices.Clone(model[r.IntN(len(model))])
			n.routes.replace(to, model[shard])
		case r.IntN(20) == 0:
			n.routes.replace(to, n.routes.filtersOf(to.shard))
		case len(model[shard]) > r.IntN(12):
			n.routes.remove(model[shard][0], to)
			model[shard] = model[shard][1:]
		case !slices.Contains(model[shard], filter):
			n.routes.add(filter, to)
			model[shard] = append(model[shard], filter)
		}
		var p broker.Parcel
		name := drawLevels(r, "a", "b", "", "$c")
		n.Route([]byte(name), 1, &p)
		matches := func(filter string) bool { return topic.Match(filter, name) }
		for shard, filters := range model {
			want := slices.ContainsFunc(filters, matches)
			if p.Shards.Has(byte(shard)) != want {
				t.Fatalf("step %d: the filters %q must match %q: %v", step, filters, name, want)
			}
		}
	}
	for filter := range n.routes.index.Filters {
		if _, ok := shapeOf(filter); ok {
			t.Errorf("%q has kept its name", filter)
		}
	}
}

// drawLevels returns a text that is not empty, with some levels.
func drawLevels(r *rand.Rand, choices ...string) string {
	levels := make([]string, 1+r.IntN(3))
	for i := range levels {
		levels[i] = choices[r.IntN(len(choices))]
	}
	return cmp.Or(strings.Join(levels, "/"), "/")
}

func drawFilter(r *rand.Rand) string {
	filter := drawLevels(r, "a", "b", "", "$c", "+")
	if r.IntN(3) == 0 {
		return filter + "/#"
	}
	return filter
}

func TestOnlySomeFiltersHaveAShape(t *testing.T) {
	deepest := strings.Repeat("a/", maxShapeLevels)
	for filter, want := range map[string]bool{
		"dev/1/#": true, "dev/1/+/set": true, "dev/+/#": true, deepest + "#": true,
		deepest + "a": true, deepest + "+": false, deepest + "a/#": false, "#": false,
		"+/a": false, "a/+/+": false,
	} {
		if _, got := shapeOf(filter); got != want {
			t.Errorf("%q has a shape: %v", filter, got)
		}
	}
}

func TestARouteOutlivesAnotherWithItsHash(t *testing.T) {
	x, to := new(hashedRoutes), new(routeSet)
	x.add(routeHash("a"), to)
	x.add(routeHash("a"), to)
	for _, want := range []int{1, 0} {
		x.remove(routeHash("a"), to)
		got := 0
		x.match([]byte("a"), func(destination) { got++ })
		if got != want {
			t.Errorf("%d routes are left, want %d", got, want)
		}
	}
}

func TestForgettingANodeWithoutANumberKeepsTheRoutesOfShardZero(t *testing.T) {
	n := sender()
	n.routes.add("a", destination{shard: 0})
	n.routes.removeNode(0)
	var p broker.Parcel
	n.Route([]byte("a"), 1, &p)
	if !p.Shards.Has(0) {
		t.Error("the message does not go to shard 0")
	}
}

// BenchmarkFeed measures for how long the feed of one shard holds the lock after a failover, and
// the memory of each device's filter.
func BenchmarkFeed(b *testing.B) {
	for _, devices := range []int{100_000, 1_000_000} {
		b.Run(strconv.Itoa(devices), func(b *testing.B) {
			n, feed := sender(), []string(nil)
			before := liveBytes()
			for i := range devices {
				filter, shard := "dev/"+strconv.Itoa(i)+"/#", byte(i)
				n.routes.add(filter, destination{shard: shard})
				if shard == 0 {
					feed = append(feed, filter)
				}
			}
			size := liveBytes() - before
			prepared := prepareFilters(feed)
			for b.Loop() {
				n.routes.replacePrepared(destination{shard: 0}, prepared)
			}
			b.ReportMetric(size/float64(devices), "B/device")
		})
	}
}

func liveBytes() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}
