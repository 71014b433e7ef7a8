//go:build linux

package main

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestAFigureFailsOnlyBeyondItsNoise(t *testing.T) {
	known := ledger{entryOf("connect", allocations, []float64{41, 40, 90, 39, 40})}
	for measured, fails := range map[float64]bool{10: false, 44: false, 44.1: true} {
		if got := known.complaint("connect", allocations, measured); (got != "") != fails {
			t.Errorf("%v: got %q", measured, got)
		}
	}
	if known.complaint("connect", instructions, 1) == "" {
		t.Error("a figure passes that the ledger lacks")
	}
}

func TestAnUpdateKeepsTheOtherEntries(t *testing.T) {
	known := ledger{{"connect", allocations, 40, 1}, {"start", heldBytes, 5000, 100}}
	known = known.with(entry{"connect", allocations, 30.25, 0.5})
	path := testenv.WriteFile(t, filepath.Join(t.TempDir(), "ledger.txt"), known.text())
	got, err := readLedger(path)
	want := ledger{{"connect", allocations, 30.25, 0.5}, {"start", heldBytes, 5000, 100}}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}

func TestAMistakeInTheFileHasItsLine(t *testing.T) {
	const text = "# a\nstart held-bytes x 1"
	path := testenv.WriteFile(t, filepath.Join(t.TempDir(), "ledger.txt"), text)
	if _, err := readLedger(path); err == nil || !strings.Contains(err.Error(), "ledger.txt:2") {
		t.Errorf("got %v", err)
	}
}
