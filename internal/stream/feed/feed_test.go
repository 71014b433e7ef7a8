package feed

import (
	"slices"
	"testing"

	"github.com/uniomq/unio/internal/stream"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/store"
)

func TestACursorKeepsItsFormat(t *testing.T) {
	t.Parallel()
	golden.Document(t, "cursor", cursorVersion, func(text []byte) ([]byte, error) {
		var c stream.Cursor
		if err := cursorVersion.Unmarshal(text, &c); err != nil {
			return nil, err
		}
		return cursorVersion.Marshal(c)
	})
}

func TestAMountPointNarrowsTheFiltersOfAStream(t *testing.T) {
	t.Parallel()
	all := []string{"#", "a/#", "a/b/c", "+/+/d", "+/x/#", "a/b", "$tenant/t/e"}
	for mount, want := range map[string][]string{
		"":           all,
		"a/b/":       {"a/b/#", "a/b/c", "a/b/d"},
		"$tenant/t/": {"$tenant/t/e"},
		"a":          {"a/#", "a/b/c", "a/b"},
	} {
		if got := filtersBelow(mount, all); !slices.Equal(got, want) {
			t.Errorf("below %q: got %q, want %q", mount, got, want)
		}
	}
}

func TestPropertiesNeedNoAllocationForEachMessage(t *testing.T) {
	entries := make([]stream.Entry, 256)
	for i := range entries {
		entries[i] = stream.Entry{
			Offset: stream.Offset{Partition: 15, Ordinal: 1e8, Accepted: 1767225600123},
			Time:   1767225600123, Message: &store.Message{Topic: "plant/line/1"},
		}
	}
	if n := testing.AllocsPerRun(10, func() { withProperties(entries, "") }); n > 4 {
		t.Errorf("%v allocations for a page", n)
	}
}

func TestAPrologueWhoseHistoryIsGoneCountsWhatItHasNotRead(t *testing.T) {
	t.Parallel()
	r := &reader{prologue: &prologue{left: 7}}
	page, err := r.nextPage(t.Context(), 10)
	if err != nil || page.Missed != 7 || r.prologue != nil {
		t.Errorf("got %+v and %v", page, err)
	}
}
