//go:build e2e

package integration_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestABannedClientSeesWhyInItsEvents(t *testing.T) {
	t.Parallel()
	s := startWithStore(t)
	s.connect("bad")
	shows(t, s.ask("ban", "bad", "--for", "2d", "--why", "too loud"),
		`^Banned client bad, and disconnected 1\. 'unio ban --lift \w+' lifts the ban\.$`)
	s.ask("ban", "--user", "eve", "--address", "10.1.0.0/16")
	shows(t, s.ask("ban"), `^ID +BANNED +ENDS IN +BY +WHY$`, `^\w+ +client bad +1d23h +\w+ +too loud$`,
		`^\w+ +user eve, address 10.1.0.0/16 +never `)
	shows(t, s.fail(5, "pub", "-p", s.port, "-i", "bad", "-t", "x", "-m", "x"), `refused|authori`)
	var events string // the client hears of the refusal a little earlier than the timeline
	testenv.Until(t, "the refusal is an event", func() bool {
		events = s.ask("clients", "bad")
		return strings.Contains(events, "refused")
	})
	shows(t, events, `refused +ban: banned by the operator \w+ until .*too loud`)
	var b struct{ ID string }
	text := s.ask("ban", "bad", "--json") // the same one, now for ever
	if err := json.Unmarshal([]byte(text), &b); err != nil {
		t.Fatal(err)
	}
	shows(t, s.fail(exit.Failure, "ban", "--lift", b.ID, "x", "-c", s.conf), `^`+b.ID+`: lifted$`,
		`^x: there is no such ban`)
	s.run("pub", "-i", "bad", "-t", "x", "-m", "x")
	for _, wrong := range [][]string{{"--lift"}, {"--for", "1h"}, {"a", "--for", "1x"}} {
		s.fail(exit.Invalid, append([]string{"ban", "-c", s.conf}, wrong...)...)
	}
}
