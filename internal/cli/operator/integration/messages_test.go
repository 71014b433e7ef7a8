//go:build e2e

package integration_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestRetainedMessagesAreShownDeletedAndRestored(t *testing.T) {
	t.Parallel()
	s := start(t)
	for _, topic := range []string{"home/1", "home/2", "other"} {
		s.run("pub", "-i", "source", "-r", "-q", "1", "-t", topic, "-m", "on\x07")
		s.awaitEnd("source")
	}
	shows(t, s.ask("retained"), `^TOPIC +SIZE +FOR +CLIENT +MESSAGE$`,
		`^home/1 +3 B +\d+s +source \(gone\) +"on\\a"$`, `^home/2`, `^other`)
	shows(t, s.ask("retained", "--limit", "2"), `^home/2`, `--limit N`)
	shows(t, s.typed(exit.Failure, "y", "retained", "home/#", "--delete"), `^  home/1$`, `--yes`)
	shows(t, s.ask("retained", "home/#", "--delete", "--yes"), `^2 deleted\.$`, `--undo \w+$`)
	if out := s.ask("retained", "home/#"); out != "None.\n" {
		t.Errorf("after that there is:\n%s", out)
	}
	shows(t, s.ask("retained", "--deletions"), `^\w+ +home/# +2 +`)
	var d struct{ ID string }
	if err := json.Unmarshal([]byte(s.ask("retained", "--deletions", "--json")), &d); err != nil {
		t.Fatal(err)
	}
	shows(t, s.ask("retained", "--undo", d.ID), `^2 restored\.$`)
	shows(t, s.ask("retained", "home/+"), `^home/1`, `^home/2`)
	shows(t, s.fail(exit.Invalid, "retained", "--delete", "-c", s.conf), `expected a FILTER`)
	shows(t, s.fail(exit.Failure, "retained", "a#", "-c", s.conf), `wildcard`)
}

func TestManyClientsAreDisconnectedAtOnce(t *testing.T) {
	t.Parallel()
	s := start(t)
	for _, id := range []string{"a1", "a2", "b"} {
		s.leave(id)
	}
	shows(t, s.ask("kick", "-q", "a", "--remove", "--yes"), `^2 removed\.$`)
	shows(t, s.ask("kick", "-q", "b", "--yes"), `^None\.$`) // it is not connected
	if out := s.ask("sessions"); strings.Contains(out, "a1") || !strings.Contains(out, "b") {
		t.Errorf("after that there is:\n%s", out)
	}
}

// awaitTrace waits until a trace has begun.
func (s *site) awaitTrace() {
	s.t.Helper()
	testenv.Until(s.t, "a trace has begun", func() bool {
		return s.ask("trace", "--list") != "None.\n"
	})
}

func TestTraceShowsPacketsUntilItIsInterrupted(t *testing.T) {
	t.Parallel()
	s := start(t)
	p := testenv.Talk(t, exec.Command(clitest.Binary, "trace", "-c", s.conf, "--payload", "2"))
	s.awaitTrace()
	shows(t, s.ask("trace", "--list"), `^TRACE +BEGAN +STATE`, `^ +1 +2.* goes on .* all clients$`)
	s.run("pub", "-i", "sensor", "-q", "1", "-t", "a", "-m", "hello")
	p.Await(`Received PUBLISH from sensor .*: he\.\.\.`)
	p.Signal(os.Interrupt)
	if status := p.Status(); status != exit.OK {
		t.Errorf("status %d\n%s", status, p.Text())
	}
	if out := s.ask("trace", "--list"); out != "None.\n" {
		t.Errorf("after that there is:\n%s", out)
	}
}

func TestATraceIsAFileForWireshark(t *testing.T) {
	t.Parallel()
	s := start(t)
	file := filepath.Join(t.TempDir(), "trace")
	s.connect("here")
	p := clitest.Run(t, "trace", "here", "-c", s.conf, "--format", "pcapng", "-o", file, "-n", "1")
	s.awaitTrace()
	s.run("pub", "-q", "1", "-t", "a", "-m", "hello")
	if status := p.Status(); status != exit.OK {
		t.Errorf("status %d\n%s", status, p.Text())
	}
	const magic = "\x0a\x0d\x0d\x0a"
	if text, err := os.ReadFile(file); err != nil || !strings.HasPrefix(string(text), magic) {
		t.Errorf("the file begins with %.20q: %v", text, err)
	}
}
