package history

import (
	"bytes"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

var firstStart = time.Unix(1767323040, 0).UTC()

// restart opens the history in a file, adds a start, and saves it twice.
func restart(t *testing.T, path string, at time.Time) *History {
	t.Helper()
	h := New([]string{"a", "b"}, []Level{{Step: time.Minute, Rows: 4, Stored: true}})
	if err := h.Open(path, at); err != nil {
		t.Fatal(err)
	}
	h.AddStart(at)
	for range 2 {
		if err := h.Save(); err != nil {
			t.Fatal(err)
		}
	}
	return h
}

func TestStartsKeepTheirFormat(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "history")
	restart(t, path, firstStart)
	now := testenv.ReadFile(t, path)
	if was := golden.Read(t, "starts-1.bin", now); !bytes.Equal(now, was) {
		t.Errorf("it is written as %q, want %q", now, was)
	}
}

func TestEachStartIsKeptOnce(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "history")
	var want []time.Time
	for i := range 12 { // The file is written anew after eight rows.
		at := firstStart.Add(time.Duration(i) * time.Hour)
		want = append(want, at)
		h := restart(t, path, at)
		if got := h.Range(nil, firstStart, at, 1).Starts; !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
		if got := h.Range(nil, at.Add(-time.Minute), at, 1).Starts; len(got) != 1 {
			t.Fatalf("the last minute has %v", got)
		}
	}
}

func TestOnlyTheLastStartsAreKept(t *testing.T) {
	t.Parallel()
	h := New([]string{"a"}, []Level{{Step: time.Minute, Rows: 4}})
	for i := range maxStarts + 1 {
		h.AddStart(firstStart.Add(time.Duration(i) * time.Second))
	}
	h.AddStart(time.Unix(5, 0)) // This clock is not set yet.
	got := h.Range(nil, time.Unix(0, 0), firstStart.Add(time.Hour), 1).Starts
	if len(got) != maxStarts || !got[0].Equal(firstStart.Add(time.Second)) {
		t.Errorf("got %v", got)
	}
}
