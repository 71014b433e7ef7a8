//go:build e2e

package interop

import (
	"crypto/rand"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// runID is part of all names, so that two runs of the tests can use the same broker.
var (
	runID  = strings.ToLower(rand.Text()[:6])
	serial atomic.Uint32
)

// unique returns a name for a topic or a client id that no other test uses.
func unique(kind string) string {
	return fmt.Sprintf("%s-%s-%d", kind, runID, serial.Add(1))
}

// process is the process of a client.
type process struct {
	*testenv.Process
	t *testing.T
}

// start starts a program. Tests read its standard output and standard error together. If it still
// runs at the end of the test, it is killed.
func start(t *testing.T, name string, args ...string) *process {
	t.Helper()
	return &process{testenv.Talk(t, exec.Command(name, args...)), t}
}

// await returns the next line that begins with prefix, without the prefix. It skips other lines.
func (p *process) await(prefix string) string {
	p.t.Helper()
	return strings.TrimPrefix(p.Next("^"+regexp.QuoteMeta(prefix)), prefix)
}

// wait checks that the program ends with status 0.
func (p *process) wait() {
	p.t.Helper()
	if err := p.Wait(); err != nil {
		p.t.Fatal(err)
	}
}

// run runs a program with the given input, and waits until it has ended.
func run(t *testing.T, input, name string, args ...string) {
	t.Helper()
	p := start(t, name, args...)
	if input == "" { // The program need not wait for it, and its end closes the pipe.
		_ = p.Input.Close()
		p.wait()
		return
	}
	if _, err := io.WriteString(p.Input, input); err != nil {
		t.Fatalf("write to %s: %v", name, err)
	}
	if err := p.Input.Close(); err != nil {
		t.Fatal(err)
	}
	p.wait()
}
