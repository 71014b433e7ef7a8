package stream

import (
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/internal/stream/logspec"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

// awaitMessages waits until the log of the stream s has a number of messages.
func (h *site) awaitMessages(n int64) {
	h.t.Helper()
	testenv.Eventually(h.t, func() error {
		if got := h.partition().log.Size().Messages; got != n {
			return fmt.Errorf("the log has %d messages, want %d", got, n)
		}
		return nil
	})
}

func TestAStreamStaysWithinMaxBytesAndCountsWhatAReaderMisses(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, "[stream.s]\nfilters = ['#']\nmax_bytes = '1M'")
	slow := h.reader(Selection{}, Start{})
	defer slow.Show("slow")()
	const total = 3000
	for i := range total {
		h.publish("t", fmt.Sprintf("%1000d", i), 0)
	}
	p := h.partition()
	testenv.Until(t, "the stream is trimmed", func() bool {
		return p.storedBytes(p.log.Size()) <= 1_050_000
	})
	got, missed := h.rest(slow, 100)
	if len(got) < 960 || int64(len(got))+missed != total ||
		strings.TrimSpace(got[0]) != strconv.Itoa(int(missed)) {
		t.Errorf("got %d messages from %s on, and missed %d", len(got), got[0][990:], missed)
	}
	status := h.Status(h.Find("", "s"))
	if status.Missed.N != missed || status.Readers[0].Missed != missed {
		t.Errorf("%d were missed, but the status is %+v", missed, status)
	}
}

func TestOldMessagesAreTrimmedFromTheTenthMinuteOfARunOn(t *testing.T) {
	t.Parallel()
	for _, keep := range []string{"", "keep = 5"} {
		synctest.Test(t, func(t *testing.T) {
			h := newSite(t, nil, "[stream.s]\nfilters = ['#']\nmax_age = '1d'\n"+keep)
			for _, hours := range []int{30, 25, 23, 1} {
				at := time.Now().Add(-time.Duration(hours) * time.Hour).UnixMilli()
				h.publish(strconv.Itoa(hours), strconv.Itoa(hours), at)
			}
			<-time.After(10*time.Minute - time.Second)
			if got := h.all(Selection{}); got != "[30 25 23 1]" {
				t.Errorf("%q: in the first ten minutes, got %s", keep, got)
			}
			<-time.After(2 * trimPeriod)
			h.awaitMessages(2)
			if got := h.all(Selection{}); got != "[23 1]" {
				t.Errorf("%q: got %s", keep, got)
			}
			if got := h.partition().status().Topics; keep != "" && got != 2 {
				t.Errorf("the history has %d topics", got)
			}
		})
	}
}

// trimmerOf returns a trimmer of the stream s that only the test calls.
func trimmerOf(h *site) *trimmer {
	h.t.Helper()
	open := h.partition()
	p, err := openPartition(h.Find("", "s"), 0, open.log, open.limits, 0, open.record)
	if err != nil {
		h.t.Fatal(err)
	}
	return &trimmer{p: p}
}

// period indexes the log, and trims it as at the end of a period.
func (t *trimmer) period(tb testing.TB) {
	tb.Helper()
	_, err := t.p.index(t.p.log.Size().Newest)
	t.due = time.Time{}
	if err := errors.Join(err, t.trim(tb.Context())); err != nil {
		tb.Fatal(err)
	}
}

func TestAHistoryKeepsTheLastMessagesOfTheLastTopics(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, "[stream.s]\nfilters = ['#']\nkeep = 2\nmax_topics = 3")
	trimmer := trimmerOf(h)
	live := h.reader(Selection{PerTopic: 2}, Start{})
	const all = "a1 b1 c1 a2 a3 c2 d1 a4"
	for payload := range strings.FieldsSeq(all) {
		h.publish(payload[:1], payload, 0)
	}
	if got := h.all(Selection{PerTopic: 100}); got != "[c1 a3 c2 d1 a4]" {
		t.Errorf("the index has %s", got)
	}
	trimmer.period(t)
	if got, missed := h.rest(live, 100); strings.Join(got, " ") != all || missed != 0 {
		t.Errorf("a live reader got %s, and missed %d", got, missed)
	}
	trimmer.period(t)
	if got := h.all(Selection{}); got != "[c1 a3 c2 d1 a4]" {
		t.Errorf("the log has %s", got)
	}
	if err := h.restart("[stream.s]\nfilters = ['#']\nkeep = 1"); err != nil {
		t.Fatal(err)
	}
	if got := h.all(Selection{PerTopic: 100}); got != "[c2 d1 a4]" {
		t.Errorf("after a restart with a lower keep: %s", got)
	}
}

func TestLongClientIDsCountForMaxBytes(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, "[stream.s]\nfilters = ['#']\nmax_bytes = '1M'")
	trimmer := trimmerOf(h)
	for range 1000 {
		m := store.Message{Topic: "t", ClientID: strings.Repeat("i", 5000)}
		if err := h.b.Publish(&m); err != nil {
			t.Fatal(err)
		}
	}
	trimmer.period(t)
	if n := trimmer.p.log.Size().Messages; n < 195 || n > 200 {
		t.Errorf("the stream has %d messages of 5000 bytes", n)
	}
}

func TestAHistoryNeedsAtMost16BytesForAMessage(t *testing.T) {
	const topics, keep = 1000, 100
	heap := func() uint64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return stats.HeapAlloc
	}
	before, h := heap(), newHistory(keep, topics)
	for i := range uint64(3 * topics * keep) {
		m := &store.Message{Topic: fmt.Sprint("home/sensor/", i%topics)}
		h.add([]store.Delivery{{Ordinal: i + 1, Message: m}}, i+1)
		h.evicted = nil
	}
	if each := float64(heap()-before) / (topics * keep); each > 16 || h.topicCount() != topics {
		t.Errorf("%.1f bytes for each message of %d topics", each, h.topicCount())
	}
}

func TestARemovedStreamComesBackOnlyWithItsFilters(t *testing.T) {
	t.Parallel()
	const file = "[stream.s]\nfilters = ['#']\npartitions = 2"
	h := newSite(t, nil, file)
	h.publish("a", "1", 0)
	r := h.reader(Selection{}, Start{})
	for _, err := range []error{
		h.tryReload("[stream.s]\nfilters = ['#']"), h.restart("[stream.s]\nfilters = ['#']"),
	} {
		if err == nil || !strings.Contains(err.Error(), "partitions: expected 2") {
			t.Errorf("another number of partitions: %v", err)
		}
	}
	if err := h.restart(file); err != nil || h.all(Selection{}) != "[1]" {
		t.Fatalf("the stream has %s, %v", h.all(Selection{}), err)
	}
	r = h.resumed(Selection{}, r.Cursor())
	h.reload("")
	if _, err := r.Next(t.Context(), 1, true); !errors.Is(err, ErrDeleted) {
		t.Errorf("a reader gets %v", err)
	}
	h.publish("a", "2", 0)
	if err := h.restart(""); err != nil {
		t.Fatal(err)
	}
	h.reload(file)
	if got := h.all(Selection{}); got != "[1]" {
		t.Errorf("the stream has come back with %s", got)
	}
	h.reload("")
	h.reload(strings.ReplaceAll(file, "#", "+"))
	if got := h.all(Selection{}); got != "[1]" || len(h.Catalog.Retired.Losses()) > 0 {
		t.Errorf("with other filters, the stream has come back with %s", got)
	}
}

func TestAStreamOfTheAPIIsNewAfterItsDeletion(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, "")
	create := func() {
		d := logspec.StreamDefinition{Filters: []string{"#"}}
		if err := h.Catalog.SetStream(t.Context(), "", "s", d); err != nil {
			t.Fatal(err)
		}
	}
	create()
	h.publish("a", "1", 0)
	if err := h.restart(""); err != nil || h.all(Selection{}) != "[1]" {
		t.Fatalf("after a restart the stream has %s, %v", h.all(Selection{}), err)
	}
	old := h.reader(Selection{}, Start{}).Cursor()
	if err := h.Catalog.DeleteStream(t.Context(), "", "s"); err != nil {
		t.Fatal(err)
	}
	create()
	if _, err := h.Resume(h.Find("", "s"), Selection{}, old); !errors.Is(err, ErrDeleted) {
		t.Errorf("a cursor of the earlier stream: %v", err)
	}
	if ids, err := h.logs.Stored(); len(ids) != 1 || h.all(Selection{}) != "[]" {
		t.Errorf("the store has %v, %v", ids, err)
	}
}

func TestAMessageBeyondMaxBytesDisplacesNothing(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, "[stream.s]\nfilters = ['#']\nmax_bytes = '1M'")
	var hooks broker.Options
	h.AddHooks(&hooks)
	h.b.Reconfigure(hooks)
	h.publish("t", "small", 0)
	h.publish("t", strings.Repeat("x", 1_500_000), 0)
	trimmerOf(h).period(t)
	if got, dropped := h.all(Selection{}), h.Status(h.Find("", "s")).Dropped.N; got != "[small]" ||
		dropped != 1 {
		t.Errorf("the stream has %.20s, and has dropped %d", got, dropped)
	}
}

func TestAReaderOfAHistoryMissesOnlyItsOwnTopics(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, "[stream.s]\nfilters = ['#']\nkeep = 1")
	trimmer := trimmerOf(h)
	missed := map[string]int64{"quiet/1": 0, "quiet/#": 0, "none": 0, "busy": 9, "+": 9}
	readers := make(map[string]*Reader)
	for filter := range missed {
		readers[filter] = h.reader(Selection{Filter: filter}, Start{Latest: true})
	}
	for range 10 {
		h.publish("busy", "x", 0)
	}
	h.publish("quiet/1", "x", 0)
	trimmer.period(t)
	h.all(Selection{PerTopic: 1}) // This waits for the index of the readers.
	trimmer.period(t)
	for filter, want := range missed {
		if _, got := h.rest(readers[filter], 10); got != want {
			t.Errorf("%s has missed %d, want %d", filter, got, want)
		}
	}
}

func TestTheIndexOfATenantHasAShareOfTheMemory(t *testing.T) {
	t.Parallel()
	st := &catalog.Stream{
		Definition: logspec.StreamDefinition{Keep: 100, MaxTopics: 10_000}, Logs: []string{"a"},
	}
	if l := limitsOf(st, 64e6); l.topics != 10_000 || l.messages != maxHistory {
		t.Errorf("the broker's history: %+v", l)
	}
	st.Tenant = "acme"
	if l := limitsOf(st, 64e6); l.topics != 548 || l.messages != 25_000 {
		t.Errorf("a tenant's history: %+v", l)
	}
}
