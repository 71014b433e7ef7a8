// Package generated compares the output of a test with a committed file. With the flag -update
// it writes the file.
package generated

import (
	"flag"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

var update = flag.Bool("update", false, "write the golden files and the tables of the manual")

// File fails unless a file has exactly this text.
func File(t testing.TB, path, text string) {
	t.Helper()
	if *update {
		testenv.WriteFile(t, path, text)
	}
	if string(testenv.ReadFile(t, path)) != text {
		t.Errorf("%s differs: run the test with -update, and review the diff. Got:\n%.4000s",
			path, text)
	}
}

// Part is File for what a page has between <!-- name --> and <!-- end -->.
func Part(t testing.TB, path, name, text string) {
	t.Helper()
	begin, end := "<!-- "+name+" -->\n", "<!-- end -->"
	before, rest, _ := strings.Cut(string(testenv.ReadFile(t, path)), begin)
	_, after, found := strings.Cut(rest, end)
	if !found {
		t.Fatalf("%s has no part %q", path, name)
	}
	File(t, path, before+begin+text+end+after)
}
