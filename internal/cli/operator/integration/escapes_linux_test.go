//go:build e2e

package integration_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestAPayloadCannotControlATerminal(t *testing.T) {
	t.Parallel()
	dir := testenv.ShortDir(t)
	flows := testenv.WriteFile(t, filepath.Join(dir, "flows.toml"),
		"[stream.plant]\nfilters = ['plant/#']\n[queue.work]\nfilter = 'plant/#'\n")
	s := start(t, "persistence true", "persistence_location "+dir, "flow_file "+flows)
	const controls = "\x1b\a\u009b\u202e"
	const payload = "a" + controls + "end"
	s.run("pub", "-q", "1", "-r", "-t", "plant/\u202eend", "-m", payload)
	for _, command := range []string{
		"stream read plant --csv", "stream read plant", "stream read plant --json-array",
		"retained", "retained --json", "queue peek work", "queue peek work --jsonl",
	} {
		c := clitest.OnTerminal(t, append(strings.Fields(command), "-c", s.conf)...)
		c.Await("end")
		c.Await("\n")
		shown := strings.ReplaceAll(string(c.Shown), "\x1b[", "") // Tables have colours.
		if strings.ContainsAny(shown, controls) {
			t.Errorf("%s shows %q", command, c.Shown)
		}
	}
	if piped := s.ask("stream", "read", "plant", "--csv"); !strings.Contains(piped, payload) {
		t.Errorf("a pipe gets %q", piped)
	}
}
