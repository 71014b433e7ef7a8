package stream

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/topic"
)

type published struct {
	topic, payload string
	at             int64
}

// selected returns the payloads that a selection has of some messages.
func selected(all []published, sel Selection) (payloads []string) {
	counts := make(map[string]int)
	for _, m := range slices.Backward(all) {
		if sel.To != 0 && m.at > sel.To {
			continue
		}
		counts[m.topic]++
		if (sel.Filter == "" || topic.Match(sel.Filter, m.topic)) && m.at >= sel.From &&
			(sel.PerTopic == 0 || counts[m.topic] <= sel.PerTopic) {
			payloads = append(payloads, m.payload)
		}
	}
	if !sel.Reverse {
		slices.Reverse(payloads)
	}
	return payloads
}

func randomSelection(random *rand.Rand, all []published) Selection {
	sel := Selection{Filter: []string{"", "#", "0/#", "+/3", "1/2", "none"}[random.IntN(6)]}
	if random.IntN(2) == 0 {
		sel.From = all[random.IntN(len(all))].at
	}
	if random.IntN(2) == 0 {
		sel.To = all[random.IntN(len(all))].at
	}
	switch random.IntN(3) {
	case 0:
		sel.Reverse = true
	case 1:
		sel.PerTopic = 1 + random.IntN(60)
	}
	return sel
}

// Each reader is replaced by another one at its cursor after each page, as after a failover.
func TestAReaderGetsItsSelectionInOrder(t *testing.T) {
	t.Parallel()
	for _, partitions := range []int{1, 3} {
		h := newSite(t, nil,
			fmt.Sprint("[stream.s]\nfilters = ['#']\nkeep = 10000\npartitions = ", partitions))
		random, at := testenv.Random(t), time.Now().Add(-time.Hour).UnixMilli()
		var all []published
		for i := range 3000 {
			at += 1 + random.Int64N(20)
			m := published{fmt.Sprint(random.IntN(3), "/", random.IntN(9)), strconv.Itoa(i), at}
			h.publish(m.topic, m.payload, m.at)
			all = append(all, m)
		}
		for range 100 {
			sel, limit := randomSelection(random, all), 10<<random.IntN(8)
			var got []string
			r := h.reader(sel, Start{})
			for end := false; !end; {
				page, err := r.Next(t.Context(), limit, false)
				if err != nil || page.Missed != 0 {
					t.Fatalf("%+v: %d missed, %v", sel, page.Missed, err)
				}
				for _, e := range page.Entries {
					got = append(got, string(e.Message.Payload))
				}
				end, r = page.End, h.resumed(sel, r.Cursor())
			}
			if want := selected(all, sel); !slices.Equal(got, want) {
				t.Fatalf("%d partitions, %+v, limit %d:\n got %v\nwant %v",
					partitions, sel, limit, got, want)
			}
		}
	}
}

// resumed returns a reader at a cursor that has been stored as JSON.
func (h *site) resumed(sel Selection, c Cursor) *Reader {
	h.t.Helper()
	var stored Cursor
	text, err := json.Marshal(c)
	if err := errors.Join(err, json.Unmarshal(text, &stored)); err != nil {
		h.t.Fatal(err)
	}
	r, err := h.Resume(h.Find("", "s"), sel, stored)
	if err != nil {
		h.t.Fatal(err)
	}
	return r
}

func TestAReaderGoesFromThePastIntoLiveMessages(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, "[stream.s]\nfilters = ['#']\npartitions = 4")
	const old, total = 500, 3000
	publish := func(from, to int) {
		for i := from; i < to; i++ {
			h.publish(strconv.Itoa(i%10), strconv.Itoa(i), 0)
		}
	}
	publish(0, old)
	r := h.reader(Selection{}, Start{})
	go publish(old, total)
	next := []int{0, 1, 2, 3, 4, 5, 6, 7, 8, 9}
	for n := 0; n < total; {
		if n > old && n%7 == 0 { // A change of the definition opens the logs again.
			h.reload(fmt.Sprintf("[stream.s]\nfilters = ['#']\npartitions = 4\nmax_age = '%dd'", n))
		}
		page, err := r.Next(t.Context(), 100, true)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range page.Entries {
			i, _ := strconv.Atoi(string(e.Message.Payload))
			if i != next[i%10] {
				t.Fatalf("got %d, want %d", i, next[i%10])
			}
			next[i%10] += 10
			n++
		}
	}
}

func TestManyTopicsAreScannedInsteadOfLookedUp(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, "[stream.s]\nfilters = ['#']\nkeep = 5\nmax_topics = 20000")
	for _, payload := range []string{"old", "new"} {
		for i := range lookupTopics + 1 {
			h.publish(strconv.Itoa(i), payload, 0)
		}
	}
	got, _ := h.rest(h.reader(Selection{Filter: "+", PerTopic: 1}, Start{}), 1000)
	if len(got) != lookupTopics+1 || slices.Contains(got, "old") {
		t.Errorf("got %d messages, from %q on", len(got), got[0])
	}
}

func TestAnOffsetFromBeforeARestoreSkipsNothing(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, "[stream.s]\nfilters = ['#']")
	at := time.Now().Add(-time.Hour).UnixMilli()
	// The backup had a and b. The reader got two more, which the restore has lost.
	for i, payload := range strings.Fields("a b") {
		h.publish("t", payload, at+int64(i))
	}
	lost := Offset{Ordinal: 4, Accepted: at + 1000}
	after := func(o Offset) string {
		payloads, _ := h.rest(h.reader(Selection{}, Start{After: []Offset{o}}), 10)
		return strings.Join(payloads, " ")
	}
	early := h.reader(Selection{}, Start{After: []Offset{lost}})
	for i, payload := range strings.Fields("x y z") {
		h.publish("t", payload, at+60_000+int64(i))
	}
	if got, _ := h.rest(early, 10); strings.Join(got, " ") != "x y z" {
		t.Errorf("beyond the end of the log: %q", got)
	}
	if got := after(lost); got != "x y z" {
		t.Errorf("at the ordinal of another message: %q", got)
	}
	if got := after(Offset{Ordinal: 4, Accepted: at + 60_001}); got != "z" {
		t.Errorf("after an offset that fits: %q", got)
	}
	if got := after(Offset{Ordinal: 3, Accepted: at + 1}); got != "x y z" {
		t.Errorf("after a lost message of the same millisecond as b: %q", got)
	}
}

func TestSeekingFindsAMessageBeforeOthersThatWaited(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, "[stream.s]\nfilters = ['#']")
	at := time.Now().Add(-time.Hour).UnixMilli()
	h.publish("t", "first", at)
	for range 200 {
		h.publish("t", "waited", at-5000)
	}
	h.publish("t", "second", at+1)
	if got := h.all(Selection{From: at}); got != "[first second]" {
		t.Errorf("got %s", got)
	}
}

func TestParseStart(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"earliest":             "{false 0 []}",
		"latest":               "{true 0 []}",
		"1700000000000001":     "{false 1700000000001 []}",
		"2023-11-14T22:13:20Z": "{false 1700000000000 []}",
		"0:5:17, 3:9:18":       "{false 0 [0:5:17 3:9:18]}",
		"":                     "", "soon": "", "-15": "", "--1h": "", "0:1": "", "16:1:1": "",
		"0:1:1,0:2:2": "", "0:-1:1": "", "99999999999999999999": "",
	} {
		start, err := ParseStart(text)
		if got := fmt.Sprint(start); (err != nil) != (want == "") || err == nil && got != want {
			t.Errorf("%q: %s, %v; want %q", text, got, err, want)
		}
	}
	start, err := ParseStart("-7d")
	ago := time.Since(time.UnixMilli(start.Time))
	if err != nil || ago.Round(time.Hour) != 168*time.Hour {
		t.Errorf("-7d was %v ago, %v", ago, err)
	}
}

func TestEntriesSurviveTheWayToAnotherNode(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, "[stream.s]\nfilters = ['#']")
	h.publish("a", "1", 0)
	h.publish("b", "", 0)
	here, err := h.partition().answer(t.Context(), &request{Limit: 5, Bytes: 100})
	if err != nil {
		t.Fatal(err)
	}
	sent, there := here, answer{}
	sent.encode()
	text, err := json.Marshal(sent)
	if err := errors.Join(err, json.Unmarshal(text, &there), there.decode()); err != nil {
		t.Fatal(err)
	}
	same := func(a, b Entry) bool {
		return a.Offset == b.Offset && a.Time == b.Time && a.Message.Topic == b.Message.Topic
	}
	if len(here.entries) != 2 || !slices.EqualFunc(here.entries, there.entries, same) {
		t.Errorf("got %v, want %v", there.entries, here.entries)
	}
}
