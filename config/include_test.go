package config

import (
	"slices"
	"testing"
)

// The names are not files in testdata: a module cannot have two that differ only in case.
func TestIncludedFilesAreOrderedAsInMosquitto(t *testing.T) {
	t.Parallel()
	want := []string{"00.conf", "01.conf", "A.conf", "a.conf", "B.conf", "b.conf"}
	got := slices.Clone(want)
	slices.Reverse(got)
	if slices.SortFunc(got, compareNames); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
