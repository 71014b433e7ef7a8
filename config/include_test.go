package config

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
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

// People copy a whole mosquitto.conf into conf.d, with the line that names this folder.
func TestIncludeDirInAnIncludedFileIsSkippedWithAWarning(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	copied := filepath.Join(dir, "copy.conf")
	text := "include_dir " + dir + "\ninclude_dir /nowhere\nlistener 1884\n"
	testenv.WriteFile(t, copied, text)
	cfg, err := Parse("main.conf", strings.NewReader("include_dir "+dir))
	if err != nil {
		t.Fatal(err)
	}
	if len(cfg.Listeners) != 1 || cfg.Listeners[0].Port != 1884 {
		t.Errorf("listeners: %v", cfg.Listeners)
	}
	for _, line := range []int{1, 2} {
		if !slices.ContainsFunc(cfg.Warnings, func(w Warning) bool {
			return w.File == copied && w.Line == line && w.Option == "include_dir"
		}) {
			t.Errorf("no warning about line %d: %v", line, cfg.Warnings)
		}
	}
}
