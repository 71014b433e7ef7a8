package stream

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/stream/bucket"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// cutBefore returns Reader.CutBefore for the stream s.
func (h *site) cutBefore(sel Selection) int64 {
	h.t.Helper()
	at, err := h.reader(sel, Start{}).CutBefore(h.t.Context())
	if err != nil {
		h.t.Fatal(err)
	}
	return at
}

func (h *site) mustRestart(file string) {
	h.t.Helper()
	if err := h.restart(file); err != nil {
		h.t.Fatal(err)
	}
}

func TestAnAddedFilterDoesNotHideThePast(t *testing.T) {
	t.Parallel()
	const history = "[stream.all]\nfilters = ['#']\nkeep = 1000\n"
	h := newSite(t, nil, history+"[stream.s]\nfilters = ['a']")
	past := clock.Now().UnixMilli() - 60_000
	h.publish("a", "1", past)
	h.publish("b", "2", past+1)
	const wider = history + "[stream.s]\nfilters = ['a', 'b']"
	h.reload(wider)
	h.publish("b", "3", 0)
	h.mustRestart(wider)
	for filter, want := range map[string]string{"a": "s", "b": "all"} {
		sel := Selection{Filter: filter, Snapshot: true}
		if got := h.ReachingFurthest(t.Context(), "", sel, filter).Name; got != want {
			t.Errorf("%+v is read from %s, want %s", sel, got, want)
		}
		p := h.PrologueOf(t.Context(), h.Find("", "s"), sel, filter)
		if hasOne := p != nil; hasOne != (want == "all") {
			t.Errorf("a subscription to %s has the prologue %+v", filter, p)
		}
		if cut := h.cutBefore(Selection{Filter: filter}); cut > 0 != (filter == "b") {
			t.Errorf("%s is complete from %d on", filter, cut)
		}
	}
}

func TestARangeHasTheMessagesOfAllRunsWithItsDates(t *testing.T) {
	t.Parallel()
	const file, perRun = "[stream.s]\nfilters = ['#']", 3 * disorderChunk
	h := newSite(t, nil, file)
	// The next run begins with a clock that is behind these dates.
	began := clock.Now().UnixMilli() + 3_600_000
	for run := range 3 {
		h.partition() // Until it is open, it would take dates in the future for the last run's.
		for n := range int64(perRun) {
			h.publish("a", fmt.Sprint(run, ":", n), began+n)
		}
		h.mustRestart(file)
	}
	for _, n := range []int64{0, perRun / 2, perRun - 1} {
		sel := Selection{From: began + n, To: began + n, Snapshot: true}
		if got := h.all(sel); got != fmt.Sprintf("[0:%d 1:%[1]d 2:%[1]d]", n) {
			t.Errorf("the range of message %d has %s", n, got)
		}
		sel.Reverse = true
		if got := h.all(sel); got != fmt.Sprintf("[2:%d 1:%[1]d 0:%[1]d]", n) {
			t.Errorf("backwards, the range of message %d has %s", n, got)
		}
	}
}

func TestAStreamIsIncompleteUpToTheLatestDateThatWasRemoved(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const file = "[stream.s]\nfilters = ['#']\nkeep = 1"
		h := newSite(t, nil, file)
		// The next run begins with a clock that is behind the first message.
		behind := clock.Now().UnixMilli()
		removed := behind + time.Minute.Milliseconds()
		h.publish("a", "1", removed)
		h.mustRestart(file)
		synctest.Wait()
		h.publish("a", "2", behind)
		if cut := h.cutBefore(Selection{Filter: "a"}); cut != behind {
			t.Errorf("while that date is ahead, it is complete from %d on, want %d", cut, behind)
		}
		<-time.After(2 * time.Minute)
		h.mustRestart(file)
		if cut := h.cutBefore(Selection{Filter: "a"}); cut != removed+1 {
			t.Errorf("it is complete from %d on, want %d", cut, removed+1)
		}
	})
}

func TestAFilterThatWasMistypedForAMomentKeepsItsPast(t *testing.T) {
	t.Parallel()
	const history = "[stream.all]\nfilters = ['#']\nkeep = 1\n"
	h := newSite(t, nil, history+"[stream.s]\nfilters = ['a']")
	past := clock.Now().UnixMilli() - 60_000
	h.publish("a", "1", past)
	h.publish("a", "2", past+1)
	h.reload(history + "[stream.s]\nfilters = ['aa']")
	h.reload(history + "[stream.s]\nfilters = ['a']")
	sel := Selection{Filter: "a", Snapshot: true}
	if got := h.ReachingFurthest(t.Context(), "", sel, "a").Name; got != "s" {
		t.Errorf("the past is read from %s", got)
	}
}

func TestOfTwoStreamsWithGapsTheOneThatHasMissedLessAnswers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		streams := func(first, second string) string {
			return fmt.Sprintf("[stream.s]\nfilters = ['%s']\n[stream.t]\nfilters = ['%s']", first, second)
		}
		h := newSite(t, nil, streams("a", "a"))
		h.publish("a", "1", 0)
		for _, file := range []string{streams("b", "a"), streams("b", "b"), streams("a", "a")} {
			time.Sleep(time.Minute)
			h.reload(file)
		}
		sel := Selection{Filter: "a"}
		if got := h.ReachingFurthest(t.Context(), "", sel, "a").Name; got != "t" {
			t.Errorf("the past is read from %s", got)
		}
	})
}

func TestOnlyAStartReplacesARetiredStreamByOneWithOtherPartitions(t *testing.T) {
	t.Parallel()
	const file = "[stream.s]\nfilters = ['#']\n"
	h := newSite(t, nil, file)
	h.publish("a", "1", 0)
	h.reload("")
	if err := h.tryReload(file + "partitions = 2"); !strings.Contains(fmt.Sprint(err), "retired") {
		t.Errorf("the reload gives %v", err)
	}
	h.reload(file)
	if got := h.all(Selection{}); got != "[1]" {
		t.Errorf("the stream has %s", got)
	}
	h.reload("")
	h.mustRestart(file + "partitions = 2")
	if !strings.Contains(h.log.String(), "stay retired") {
		t.Errorf("the start has logged %q", h.log.String())
	}
}

func TestAGapThatTheStoreNeverGotIsFoundAtTheNextStart(t *testing.T) {
	t.Parallel()
	const file = "[stream.s]\nfilters = ['#']"
	h := newSite(t, nil, file)
	id := h.Find("", "s").Logs[0]
	h.partition().watch.misses.marker.set(1000)
	testenv.Until(t, "the gap is marked", func() bool { return len(findMarkers(h.folder)) == 1 })
	h.mustRestart(file)
	testenv.Until(t, "the store has the gap instead", func() bool {
		stored, err := h.logs.Coverage(id)
		return err == nil && len(stored.Gaps) == 1 && stored.Gaps[0].From == 1000 &&
			len(findMarkers(h.folder)) == 0
	})
}

func TestACutStaysKnownAfterARestartAndAHigherKeep(t *testing.T) {
	t.Parallel()
	const filters = "[stream.s]\nfilters = ['#']\n"
	for name, later := range map[string]string{"raised": "keep = 100", "removed": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newSite(t, nil, filters+"keep = 2")
			began := clock.Now().UnixMilli() - 60_000
			h.publish("quiet", "1", began)
			for n := range int64(5) {
				h.publish("busy", fmt.Sprint(n), began+n)
			}
			trimmer := trimmerOf(h)
			trimmer.period(t)
			trimmer.period(t)
			h.mustRestart(filters + later)
			if got := h.all(Selection{Filter: "busy"}); got != "[3 4]" {
				t.Fatalf("the stream has %s", got)
			}
			if cut := h.cutBefore(Selection{Filter: "busy"}); cut != began+3 {
				t.Errorf("it is complete from %d on, want %d", cut, began+3)
			}
			if later != "" && h.cutBefore(Selection{Filter: "quiet"}) != 0 {
				t.Error("a topic that has lost nothing is called incomplete")
			}
		})
	}
}

func TestAMissedMessageLeavesAGapThatOutlivesARestart(t *testing.T) {
	t.Parallel()
	const file = "[stream.s]\nfilters = ['#']\nmax_bytes = '1MB'"
	h := newSite(t, nil, file)
	var hooks broker.Options
	h.AddHooks(&hooks)
	h.b.Reconfigure(hooks)
	before := clock.Now().UnixMilli() - 1
	h.publish("a", "1", before)
	h.publish("a", strings.Repeat("9", 900_000), 0) // It is too large.
	testenv.Until(t, "the gap is stored", func() bool {
		stored, err := h.logs.Coverage(h.Find("", "s").Logs[0])
		return err == nil && len(stored.Gaps) == 1
	})
	h.mustRestart(file)
	if h.cutBefore(Selection{}) <= before || h.cutBefore(Selection{To: before}) != 0 {
		t.Error("expected a warning exactly for the ranges that have the gap")
	}
	got, err := h.buckets("a", bucket.NewGrid(before, before+60_000, 10))
	if err != nil || len(got.Gaps) != 1 || got.Gaps[0].From <= before {
		t.Errorf("the buckets are %+v: %v", got, err)
	}
}
