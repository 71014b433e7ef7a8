package awsiot

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func mustOpen(t *testing.T, path, run string) *journal {
	t.Helper()
	j, err := openJournal(path, run)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = j.close(false) })
	return j
}

func TestAJournalResumesOnlyItsOwnRun(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "progress")
	lamp, pump := digestOf(kindThings, "lamp"), digestOf(kindThings, "pump")
	if err := mustOpen(t, path, "run").add(lamp); err != nil {
		t.Fatal(err)
	}
	stored := string(golden.Read(t, "progress-1.txt", testenv.ReadFile(t, path)))
	const tornLine = "0a1"
	testenv.WriteFile(t, path, stored+tornLine)
	if err := mustOpen(t, path, "run").add(pump); err != nil {
		t.Fatal(err)
	}
	if j := mustOpen(t, path, "run"); !j.has(lamp) || !j.has(pump) || len(j.earlier) != 2 {
		t.Errorf("the journal has %v", j.earlier)
	}
	if mustOpen(t, path, "another run").has(lamp) {
		t.Error("another run resumes")
	}
	testenv.WriteFile(t, path, strings.Replace(stored, `"version":1`, `"version":2`, 1))
	if _, err := openJournal(path, "run"); err == nil || !strings.Contains(err.Error(), "newer") {
		t.Errorf("a newer journal: %v", err)
	}
}
