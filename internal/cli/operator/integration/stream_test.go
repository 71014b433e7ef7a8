//go:build e2e

package integration_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestStreamsQueuesAndDelayedMessages(t *testing.T) {
	t.Parallel()
	dir := testenv.ShortDir(t)
	flows := testenv.WriteFile(t, filepath.Join(dir, "flows.toml"),
		"[stream.plant]\nfilters = ['plant/#']\nkeep = 5\n[queue.work]\nfilter = 'jobs/#'\n")
	s := start(t, "persistence true", "persistence_location "+dir, "flow_file "+flows,
		"delayed_messages true")
	for _, m := range [][2]string{
		{"plant/a", "1"},
		{"plant/a", "2"},
		{"plant/b", "3"},
		{"jobs/a", "4"},
		{"$delayed/900/c", "5"},
	} {
		s.run("pub", "-q", "1", "-i", "pump"+m[1], "-t", m[0], "-m", m[1])
	}
	shows(t, s.ask("stream", "list"), `^plant +plant/# +5 +3 `)
	shows(t, s.ask("queue", "list"), `^work +jobs/# +1 +0 `)
	for flags, want := range map[string]int{
		"": 3, "--filter plant/a": 2, "--client pump3": 1, "--last 1": 1, "--per-topic 1": 2,
		"--from -1h": 3, "--to -1h": 0, "--csv": 4,
		"--from 2020-10-14": 3, "--to 2020-10-14T08:30": 0,
	} {
		out := s.ask(strings.Fields("stream read plant " + flags)...)
		if strings.Count(out, "\n") != want {
			t.Errorf("%q: want %d lines, got\n%s", flags, want, out)
		}
	}
	shows(t, s.ask("stream", "read", "plant", "--sql", "SELECT clientid FROM 'plant/b'"),
		`"result":\{"clientid":"pump3"\}`)
	shows(t, s.fail(exit.OK, "stream", "read", "plant", "-c", s.conf, "--sql",
		"SELECT count(*) FROM '#' GROUP BY time_bucket('1d', clientid)"),
		`^Warning: .* 3 messages .* expected a time since 1970`)
	shows(t, s.fail(exit.Failure, "stream", "read", "other", "-c", s.conf), `no stream`)

	shows(t, s.fail(exit.OK, "stream", "replay", "plant", "--prefix", "test", "-c", s.conf),
		`^Published 3 messages\.$`)
	slow := s.ask("stream", "replay", "plant", "--prefix", "test", "--speed", "1e-6", "--detach")
	s.ask("stream", "cancel", strings.Fields(slow)[2])
	shows(t, s.ask("stream", "replays"), ` test/ +cancelled `, ` test/ +finished +\S+ +3 `)
	s.fail(exit.Invalid, "stream", "replay", "plant", "-c", s.conf)

	list := s.ask("delayed", "list")
	shows(t, list, `^\S+ +1[45]m\d\ds +c +- +pump5 +1 B$`)
	id := strings.Fields(strings.Split(list, "\n")[1])[0]
	shows(t, s.ask("delayed", "cancel", id), `cancelled`)
	s.fail(exit.Failure, "delayed", "cancel", id, "-c", s.conf)
	shows(t, s.ask("delayed", "list"), `^None\.$`)
}

func TestADeletedRetainedMessageIsErasedFromAHistory(t *testing.T) {
	t.Parallel()
	flows := testenv.WriteFile(t, filepath.Join(testenv.ShortDir(t), "flows.toml"),
		"[stream.history]\nfilters = ['#']\nkeep = 5\n")
	s := startWithStore(t, "flow_file "+flows)
	s.run("pub", "-q", "1", "-r", "-t", "door/code", "-m", "4711")
	s.run("pub", "-q", "1", "-t", "hall", "-m", "21")
	shows(t, s.fail(exit.OK, "stream", "erase", "door/#", "--dry-run", "-c", s.conf),
		`^stream history: 1 message$`, `^  door/code$`, `unio retained 'door/#' --delete`)
	shows(t, s.fail(exit.OK, "retained", "door/#", "--delete", "--yes", "-c", s.conf),
		`^The stream history still has .*: unio stream erase 'door/#'$`)
	shows(t, s.typed(exit.Failure, "y", "stream", "erase", "door/#"), `^  door/code$`, `--yes`)
	shows(t, s.ask("stream", "erase", "door/#", "--yes"),
		`^stream history: 1 message$`, `^undo of the deletion \w+: 1 message$`, `^Erased 2 `)
	shows(t, s.ask("stream", "erase", "door/#"), `^None\.$`)
	if out := s.ask("retained", "door/#", "--delete", "--yes"); out != "None.\n" {
		t.Errorf("a deletion says %q", out)
	}
	shows(t, s.ask("stream", "list"), `^history +# +5 +1 `)
}
