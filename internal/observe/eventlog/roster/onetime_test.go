package roster

import (
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/observe/reason"
)

func monitorID(n int) string { return fmt.Sprintf("uptime-kuma_%08x", n) }

func TestASeriesOfGoodbyesIsOneTimeAndHidesNoLostDevice(t *testing.T) {
	t.Parallel()
	r := start(t, newConfig(t))
	r.Connected(client("lamp"))
	r.visit(client(monitorID(0)), nil)
	r.visit(client(monitorID(1)), nil)
	r.expect("lamp ", monitorID(0)+" disconnect", monitorID(1)+" disconnect")
	for n := 2; n < 20; n++ {
		r.visit(client(monitorID(n)), nil)
	}
	r.visit(client("freezer"), io.EOF)
	r.visit(client("stored"), nil)
	r.Disconnected(client("lamp"), nil)
	other := client("door")
	other.Username = "door"
	r.visit(other, nil)
	r.expect("door disconnect", "freezer closed", "lamp disconnect", "stored disconnect")
}

func TestClientsThatWereConnectedTogetherAreNoSeries(t *testing.T) {
	t.Parallel()
	r := start(t, newConfig(t))
	for _, id := range []string{"a", "b", "c", "d"} {
		r.Connected(client(id))
	}
	for _, id := range []string{"a", "b", "c", "d"} {
		r.Disconnected(client(id), nil)
	}
	r.expect("a disconnect", "b disconnect", "c disconnect", "d disconnect")
}

func TestAClientThatReturnsEndsItsSeries(t *testing.T) {
	t.Parallel()
	r := start(t, newConfig(t))
	for _, id := range []string{"a", "b", "c", "a", "d"} {
		r.visit(client(id), nil)
	}
	r.expect("a disconnect", "d disconnect")
}

func TestACrashHidesNobodyAndASeriesOutlastsIt(t *testing.T) {
	t.Parallel()
	cfg := newConfig(t)
	r := start(t, cfg)
	r.Restore(nil, 0)
	for n := range 3 {
		r.visit(client(monitorID(n)), nil)
	}
	r.Connected(client(monitorID(3)))
	r.Connected(client("freezer"))
	seq, next := r.Update(), start(t, cfg)
	err := r.Save(func(entries []Entry) error {
		next.Restore(entries, 0)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for range seq { // The new timeline goes on after the numbers of the old one.
		next.Dropped("other", broker.DropQueueFull, "a")
	}
	next.Resume(seq, &reason.Crash, time.Now())
	next.visit(client(monitorID(4)), nil)
	next.expect("freezer crash", monitorID(3)+" crash")
	if !next.IsSucceeded(Key{ID: monitorID(3)}) {
		t.Error("the report of the crash misses the monitor")
	}
	if next.IsOneTime(Key{ID: "freezer"}) || !next.IsOneTime(Key{ID: "mqttjs_3fa8b2c1"}) {
		t.Error("IsOneTime differs from the list")
	}
}
