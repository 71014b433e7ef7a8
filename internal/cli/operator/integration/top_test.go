//go:build e2e

package integration_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestTopPrintsOneViewWithoutATerminal(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.connect("here")
	s.leave("away", "one")
	var view string
	testenv.Until(t, "the broker has added up its queues", func() bool {
		view = s.ask("top")
		return !strings.Contains(view, " 0 messages")
	})
	shows(t, view, `^unio 1.2.3-test, up \d+s`, `^clients +1 connected, 1 offline, 0/s refused$`,
		`^in +0/s, `, `^waiting +1 message, `, `^dropped +0/s, 0 since startup$`,
		`^CPU +\d+ %, memory [\d.]+ MB, [\d.]+ MB of it heap$`,
		`^ +IN/S +OUT/S +QUEUED .* CLIENT`, `^ .* \d+s  here +- +127`)
	var v struct {
		Broker  struct{ Connected, Queued float64 }
		Clients []struct{ ID string }
	}
	if err := json.Unmarshal([]byte(s.ask("top", "--json")), &v); err != nil ||
		v.Broker.Connected != 1 || v.Broker.Queued != 1 || len(v.Clients) != 1 ||
		v.Clients[0].ID != "here" {
		t.Errorf("%+v, %v", v, err)
	}
	shows(t, s.fail(exit.Invalid, "top", "-c", s.conf, "--sort", "colour"), `sort by "colour"`)
	shows(t, s.fail(exit.Invalid, "top", "-c", s.conf, "-d", "0"), `--delay`)
}
