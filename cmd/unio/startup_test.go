package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// Each command pays for the initialization of all packages, and scripts call "unio pub" in loops
// (ADR 136). Allocated bytes stand for the time, because they do not depend on the machine's load.
func TestInitializationAllocatesLittle(t *testing.T) {
	t.Parallel()
	const (
		maxTotal = 4_600_000
		maxOwn   = 100_000 // for each package of this module
	)
	cmd := clitest.Command(t, "", "version")
	cmd.Env = append(cmd.Environ(), "GODEBUG=inittrace=1,gctrace=1", "GOGC=")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	total := 0
	for line := range strings.Lines(string(out)) {
		var name, began, took string
		var bytes int
		_, err := fmt.Sscanf(line, "init %s %s ms, %s ms clock, %d", &name, &began, &took, &bytes)
		if err != nil || strings.Contains(name, "/testkit/") {
			continue
		}
		total += bytes
		if strings.HasPrefix(name, "github.com/uniomq/") && bytes > maxOwn {
			t.Errorf("%s allocates %d bytes; use lazyregexp or sync.OnceValue", name, bytes)
		}
	}
	// The race detector makes the same code allocate more, and users do not get such a binary.
	if strings.Contains(string(out), "gc 1 @") && !testenv.Race {
		t.Error("the command has collected garbage")
	}
	if total == 0 || total > maxTotal && !testenv.Race {
		t.Errorf("all packages allocate %d bytes, want at most %d\n%s", total, maxTotal, out)
	}
}
