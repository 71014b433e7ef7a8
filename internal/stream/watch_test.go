package stream

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/stream/coverage"
	"github.com/uniomq/unio/internal/stream/logset"
)

const plainStream = "[stream.s]\nfilters = ['#']"

// afterPause ends a run in some way an hour after its only message, and starts the next one. It
// returns the date of that message.
func (h *site) afterPause(end func()) (published int64) {
	h.t.Helper()
	<-time.After(time.Hour + time.Second)
	published = clock.Now().UnixMilli()
	h.publish("a", "1", 0)
	<-time.After(time.Hour)
	end()
	if err := h.start(plainStream); err != nil {
		h.t.Fatal(err)
	}
	return published
}

func (h *site) cut(sel Selection) Cut {
	h.t.Helper()
	cut, err := h.reader(sel, Start{}).Cut(h.t.Context())
	if err != nil {
		h.t.Fatal(err)
	}
	return cut
}

func TestTheTimeBetweenTwoRunsIsAGapUnlessTheSameStoreWasClosedInOrder(t *testing.T) {
	t.Parallel()
	stop := func(h *site) {
		h.kill()
		h.Stopped()
	}
	restore := func(h *site) {
		stop(h)
		if err := os.Remove(h.witness.path + stoppedSuffix); err != nil {
			h.t.Fatal(err)
		}
	}
	for name, c := range map[string]struct {
		end func(*site)
		qos string
	}{"stop": {stop, ""}, "crash": {(*site).kill, "0"}, "restore": {restore, "any"}} {
		synctest.Test(t, func(t *testing.T) {
			h := newSite(t, nil, plainStream)
			published := h.afterPause(func() { c.end(h) })
			started := clock.Now().UnixMilli()
			<-time.After(time.Minute)
			h.mustRestart(plainStream)
			cut := h.cut(Selection{})
			if cut.QoS() != c.qos || c.qos != "" && cut.Before != started+1 {
				t.Errorf("%s: got %+v after a start at %d, want QoS %q", name, cut, started, c.qos)
			}
			for _, covered := range []Selection{{To: published}, {From: started + 1}} {
				if cut := h.cut(covered); cut.Before != 0 {
					t.Errorf("%s: one run has covered %+v, but got %+v", name, covered, cut)
				}
			}
		})
	}
}

func TestACopyOfTheFolderIsNotTheSameStore(t *testing.T) {
	t.Parallel()
	original, copied := t.TempDir(), filepath.Join(t.TempDir(), "copy")
	first := newWitness()
	first.begin(original)
	first.stop()
	if err := os.CopyFS(copied, os.DirFS(original)); err != nil {
		t.Fatal(err)
	}
	wanted := map[string]string{original: first.run, copied: ""}
	if inodeOf(original) == inodeOf(copied) { // This system has no inodes.
		wanted[copied] = first.run
	}
	for folder, want := range wanted {
		next := newWitness()
		next.begin(folder)
		if entries, _ := os.ReadDir(folder); next.previous != want || len(entries) != 1 {
			t.Errorf("%s: follows %q, want %q, and has %v", folder, next.previous, want, entries)
		}
	}
}

func TestAnIdleStreamStoresNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := newSite(t, nil, plainStream)
		record := h.partition().record
		h.publish("a", "1", 0)
		<-time.After(2 * vouchPeriod)
		before := record.current.Load()
		<-time.After(time.Hour)
		if after := record.current.Load(); after != before {
			t.Errorf("the record has changed from %+v to %+v", before, after)
		}
	})
}

// links is a cluster that has last lacked a link at some time.
type links struct {
	logset.Cluster
	lastLacked time.Time
}

func (l *links) LastOutOfReach() time.Time { return l.lastLacked }
func (*links) Grace() time.Duration        { return time.Second }

func TestALinkThatWasLostBetweenTwoLooksIsAGapAtQoS0(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cluster := new(links)
		w := &watch{witness: newWitness(), cluster: cluster, misses: newMisses("", "", 0)}
		w.continues(w.witness.run, logVersion{limits: limits{bytes: 1}})
		lookFor := func(seconds int) {
			for range seconds {
				<-time.After(time.Second)
				w.look()
			}
		}
		lookFor(60)
		if gap := w.misses.read(); gap != (coverage.Gap{}) {
			t.Fatalf("with all nodes in reach, got %+v", gap)
		}
		lost := clock.Now().UnixMilli()
		cluster.lastLacked = time.Now()
		lookFor(60)
		want := coverage.Gap{From: lost - transitTime, To: lost + 2001, Open: true, OnlyQoS0: true}
		if gap := w.misses.read(); gap != want {
			t.Errorf("got %+v, want %+v", gap, want)
		}
		w.misses.add()
		joined := coverage.Join([]coverage.Gap{want, w.misses.read()})
		if slices.ContainsFunc(joined, func(g coverage.Gap) bool { return g.OnlyQoS0 }) {
			t.Errorf("after a drop at any QoS, got %+v", joined)
		}
	})
}
