package stream

import (
	"fmt"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/stream/bucket"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

const (
	plainFile   = "[stream.s]\nfilters = ['#']\n"
	historyFile = plainFile + "keep = 10\n"
)

// erase does an erasure in all logs, in steps of one batch, and returns how many messages it has.
func (h *site) erase(e Erasure) (messages int64) {
	h.t.Helper()
	ids, err := h.LogsHere()
	if err != nil {
		h.t.Fatal(err)
	}
	for _, id := range ids {
		var step Erased
		for isFirst := true; isFirst || !step.Progress.IsDone(); isFirst = false {
			step, err = h.Erase(h.t.Context(), id, e, step.Progress, 0)
			if err != nil {
				h.t.Fatal(err)
			}
			messages += step.Messages
		}
	}
	return messages
}

// publishEach publishes the numbers from 1 to some topics, a second apart. It returns the time of
// the first one.
func (h *site) publishEach(topics ...string) (first int64) {
	h.t.Helper()
	first = time.Now().Add(-time.Minute).UnixMilli()
	for i, name := range topics {
		m := &store.Message{
			Topic: name, Payload: fmt.Append(nil, i+1), QoS: 1, Accepted: first + int64(i)*1000,
		}
		if err := h.b.PublishAndWait(h.t.Context(), m); err != nil {
			h.t.Fatal(err)
		}
	}
	return first
}

func TestAnErasureLeavesOtherMessagesAndReadersAsTheyAre(t *testing.T) {
	t.Parallel()
	for _, file := range []string{plainFile, historyFile} {
		st, err := disk.Open(t.TempDir(), disk.Options{})
		if err != nil {
			t.Fatal(err)
		}
		h := newSite(t, st, file)
		others := Selection{Filter: "a"}
		early := h.reader(others, Start{}).Cursor()
		first := h.publishEach("secret", "a", "secret", "a", "secret")
		atErased := h.reader(Selection{}, Start{})
		if _, err := atErased.Next(t.Context(), 3, false); err != nil {
			t.Fatal(err)
		}
		cutOfOthers := h.cutBefore(others)
		if n := h.erase(Erasure{Filter: "secret", IsPreview: true}); n != 3 {
			t.Errorf("the preview has %d messages", n)
		}
		if n := h.erase(Erasure{Filter: "secret"}); n != 3 {
			t.Errorf("%d messages are erased", n)
		}
		resume := func(sel Selection, c Cursor) string {
			r, err := h.Resume(h.Find("", "s"), sel, c)
			if err != nil {
				t.Fatal(err)
			}
			return fmt.Sprint(h.rest(r, 100))
		}
		for range 2 {
			got := fmt.Sprintln(h.all(Selection{}), h.all(Selection{Reverse: true}),
				resume(others, early), resume(Selection{}, atErased.Cursor()),
				h.partition().status().Messages, h.cutBefore(others)-cutOfOthers,
				h.cutBefore(Selection{Filter: "#"})-first,
				h.cutBefore(Selection{From: first + 5000}))
			if want := "[2 4] [4 2] [2 4] 0 [4] 0 2 0 4001 0\n"; got != want {
				t.Errorf("%s: got %s, want %s", file, got, want)
			}
			h.mustRestart(file)
		}
		h.publishEach("secret")
		page, err := h.reader(Selection{Filter: "secret"}, Start{}).Next(t.Context(), 9, false)
		if err != nil || len(page.Entries) != 1 || page.Entries[0].Offset.Ordinal != 6 {
			t.Errorf("%s: a later message is %+v, %v", file, page, err)
		}
	}
}

func TestAHistoryErasesAlsoWhatKeepHasEvicted(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, plainFile+"keep = 1\n")
	h.publishEach("secret", "secret", "a", "secret")
	last := Selection{Filter: "#", PerTopic: 1}
	if got := h.all(last); got != "[3 4]" {
		t.Fatalf("the history has %s", got)
	}
	h.erase(Erasure{Filter: "secret"})
	got := fmt.Sprintln(h.all(last), h.all(Selection{}), h.partition().status().Topics)
	if got != "[3] [3] 1\n" {
		t.Errorf("got %s", got)
	}
}

func TestBucketsForgetErasedMessages(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, plainFile)
	from := h.publishEach("a", "secret", "a") / 1000 * 1000
	grid := bucket.Grid{From: from, To: from + 10_000, Step: 1000}
	for _, series := range []int{2, 1} {
		got, err := h.buckets("#", grid)
		if err != nil || len(got.Series) != series ||
			!reflect.DeepEqual(got.Series, h.naiveBuckets("#", grid)) {
			t.Errorf("got %+v, %v", got, err)
		}
		h.erase(Erasure{Filter: "secret"})
	}
}

func TestARetiredStreamComesBackWithoutErasedMessages(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, plainFile)
	h.publishEach("a", "secret", "a")
	h.reload("")
	if n := h.erase(Erasure{Filter: "secret"}); n != 1 {
		t.Errorf("%d messages are erased", n)
	}
	kept, err := h.Catalog.Retired.List()
	if err != nil || len(kept) != 1 || kept[0].Messages != 2 {
		t.Errorf("%+v are retired, %v", kept, err)
	}
	h.reload(plainFile)
	if got := h.all(Selection{}); got != "[1 3]" {
		t.Errorf("the stream has %s", got)
	}
}

func TestErasingBesideTrimmingKeepsTheSizeRight(t *testing.T) {
	t.Parallel()
	h := newSite(t, nil, plainFile+"max_bytes = '1M'\n")
	p, payload := h.partition(), make([]byte, 100)
	var publishing sync.WaitGroup
	const all = 60_000
	publishing.Go(func() {
		for n := range all {
			m := &store.Message{Topic: fmt.Sprint("t/", n%2), Payload: payload}
			if err := h.b.Publish(m); err != nil {
				t.Error(err)
			}
		}
	})
	testenv.Until(t, "all messages have arrived", func() bool {
		isLast := p.log.Size().Newest == all
		h.erase(Erasure{Filter: "t/0"})
		return isLast
	})
	publishing.Wait()
	testenv.Until(t, "the size is that of the other messages", func() bool {
		others, _ := h.rest(h.reader(Selection{Filter: "t/1"}, Start{}), maxPage)
		return len(others) > 0 && p.log.Size().Messages == int64(len(others))
	})
}
