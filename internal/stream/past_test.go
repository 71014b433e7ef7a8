package stream

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store/memory"
)

func TestTheStreamThatKeepsMostAnswers(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, `
		stream.a = {filters = ["#"], keep = 10}
		stream.b = {filters = ["#"], keep = 100}
		stream.c = {filters = ["plant/#"], max_age = "1h"}
		stream.d = {filters = ["plant/#"], max_age = "7d"}`)
	for _, c := range []struct {
		filter, want string
		needsKeep    bool
	}{{"plant/+", "d", false}, {"plant/+", "b", true}, {"other", "b", false}} {
		if got := h.Covering("", c.needsKeep, c.filter).Name; got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestAStreamThatWasCutGivesWayToOneThatHasThePast(t *testing.T) {
	t.Parallel()
	const both = `
		stream.small = {filters = ["#"], max_age = "7d", max_bytes = "1M"}
		stream.whole = {filters = ["plant/#"], max_age = "1d"}`
	h := newSite(t, nil, both)
	began := time.Now().Add(-time.Hour).UnixMilli()
	for n := range int64(30) {
		h.publish("plant/a", strings.Repeat("x", 100_000), began+1000*n)
	}
	testenv.Until(t, "the small stream is cut", func() bool {
		return h.Status(h.Find("", "small")).CutBySize.N > 0
	})
	h.reload(both + "\nstream.new = {filters = ['plant/#'], max_age = '9d'}")
	h.publish("plant/a", "x", 0)
	for from, want := range map[int64]string{0: "whole", began + 7_200_000: "new"} {
		got := h.ReachingFurthest(t.Context(), "", Selection{From: from}, "plant/#")
		if got.Name != want {
			t.Errorf("from %d: got %s, want %s", from, got.Name, want)
		}
	}
}

func TestTheLastMessagesOfEachTopicRespectTimeAndClient(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, "[stream.s]\nfilters = ['#']\nkeep = 10")
	began := time.Now().Add(-time.Hour).UnixMilli()
	for i, payload := range strings.Fields("ax1 bx1 ax2 ay3 by2 ay4") {
		h.publishAs(payload[1:2], payload[:1], payload, began+int64(i))
	}
	for want, sel := range map[string]Selection{
		"[bx1 ay3]":     {PerTopic: 1, To: began + 3},
		"[bx1 ax2]":     {PerTopic: 1, Client: "x"},
		"[ax1 bx1 ax2]": {PerTopic: 2, Client: "x"},
		"[ay3 by2]":     {PerTopic: 1, Client: "y", To: began + 4},
	} {
		sel.Snapshot = true
		if got := h.all(sel); got != want {
			t.Errorf("%+v: got %s, want %s", sel, got, want)
		}
	}
}

func TestARangeSaysWhereItIsCut(t *testing.T) {
	t.Parallel()
	began := time.Now().Add(-time.Hour).UnixMilli()
	for _, limit := range []string{"keep = 2", "max_age = '30m'"} {
		h := newSite(t, nil, "[stream.s]\nfilters = ['#']\n"+limit)
		cutOf := func(sel Selection) int64 {
			at, err := h.reader(sel, Start{}).CutBefore(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return at
		}
		if at := cutOf(Selection{}); at != 0 {
			t.Errorf("%s: a new stream is cut at %d", limit, at)
		}
		second := began + 40*time.Minute.Milliseconds()
		for _, at := range []int64{began, second, second + 1} {
			h.publish("a", "", at)
		}
		h.kill()
		h.Stopped()
		h.makeParts()
		h.witness.started = h.witness.started.Add(-clockPatience)
		h.reload("[stream.s]\nfilters = ['#']\n" + limit)
		if err := h.parts.Start(); err != nil {
			t.Fatal(err)
		}
		testenv.Until(t, "the range is cut", func() bool {
			return cutOf(Selection{From: began}) == second
		})
		if at := cutOf(Selection{From: second}); at != 0 {
			t.Errorf("%s: a complete range is cut at %d", limit, at)
		}
	}
}

func TestTheTopicThatTakesTheRoomLosesFirst(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, "[stream.s]\nfilters = ['#']\nkeep = 100\nmax_bytes = '1M'")
	for n := range 200 {
		h.publish(fmt.Sprint("sensor/", n%20), "21.5", 0)
	}
	for range 50 {
		h.publish("camera", strings.Repeat("x", 100_000), 0)
	}
	testenv.Until(t, "the history is within its size", func() bool {
		status := h.Status(h.Find("", "s"))
		return len(status.Partitions) > 0 && status.Partitions[0].Bytes <= 1_050_000 &&
			status.CutBySize.N >= 40
	})
	readings, _ := h.rest(h.reader(Selection{Filter: "sensor/+"}, Start{}), 100)
	pictures, _ := h.rest(h.reader(Selection{Filter: "camera"}, Start{}), 100)
	if len(readings) != 200 || len(pictures) < 9 {
		t.Errorf("%d readings and %d pictures are left", len(readings), len(pictures))
	}
}

func TestTooManyTopicsAreCounted(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, "[stream.s]\nfilters = ['#']\nkeep = 1\nmax_topics = 2")
	for _, name := range []string{"a", "b", "c"} {
		h.publish(name, "", 0)
	}
	testenv.Until(t, "the loss is counted", func() bool {
		return h.Status(h.Find("", "s")).CutByTopics.N == 1
	})
}

// smallDisk is a store on a volume whose free space a test sets.
type smallDisk struct {
	*memory.Store
	free atomic.Uint64
}

const reserve = 64_000_000

func (d *smallDisk) Space() (_, _ uint64, _ bool) { return d.free.Load(), reserve, true }

func TestAStreamWithDropGivesWayBeforeTheDiskIsFull(t *testing.T) {
	t.Parallel()
	disk := &smallDisk{Store: memory.New()}
	disk.free.Store(100 * reserve)
	h := newSite(t, disk, "[stream.s]\nfilters = ['#']\nstore_full = 'drop'")
	for range 100 {
		h.publish("a", strings.Repeat("x", 100_000), 0)
	}
	disk.free.Store(reserve * 14 / 10)
	testenv.Until(t, "the stream trims itself", func() bool {
		h.publish("a", "", 0)
		return h.Status(h.Find("", "s")).CutByDisk.N > 0
	})
	disk.free.Store(reserve * 11 / 10)
	testenv.Until(t, "the stream takes no more", func() bool {
		h.publish("a", "", 0)
		return h.b.Stats().Dropped[broker.DropStoreFull] > 0
	})
}
