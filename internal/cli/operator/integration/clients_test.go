//go:build e2e

package integration_test

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
)

// shows fails the test unless a text has a match for each pattern, in this order.
func shows(t *testing.T, text string, patterns ...string) {
	t.Helper()
	rest := text
	for _, p := range patterns {
		at := regexp.MustCompile("(?m)" + p).FindStringIndex(rest)
		if at == nil {
			t.Fatalf("no %s, or not in this order, in:\n%s", p, text)
		}
		rest = rest[at[1]:]
	}
}

func TestClientsSaysWhoIsThereAndWhyOthersHaveLeft(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.connect("here/1")
	s.leave("away")
	s.run("sub", "-i", "turned\u202e", "-c", "-q", "1", "-t", "x", "-E")
	s.awaitEnd("turned")
	shows(t, s.ask("clients"),
		`^CLIENT +STATE +FOR +USER +ADDRESS +IN/S +OUT/S +QUEUED +DROPPED +WHY IT LEFT$`,
		`^away +offline +\d+s +- +127\.0\.0\.1:\d+ .* the client sent DISCONNECT$`,
		`^here/1 +connected +\d+s +- +127.0.0.1:\d+ .* 0$`,
		`^"turned\\u202e" +offline`)
	out := s.ask("clients", "--state", "connected", "--sort", "-subscriptions")
	shows(t, out, `DROPPED +SUBSCRIPTIONS$`, `^here/1 .* 0 +1$`)
	if strings.Contains(out, "away") {
		t.Errorf("a filter has no effect:\n%s", out)
	}
	shows(t, s.ask("clients", "--limit", "1"), `^away`, `^1 of 3\.`)
	if out := s.ask("clients", "-q", "nobody"); out != "None.\n" {
		t.Errorf("without clients it prints %q", out)
	}
	for line := range strings.Lines(s.ask("clients", "--json")) {
		var c struct{ ID, State string }
		if err := json.Unmarshal([]byte(line), &c); err != nil || c.ID == "" || c.State == "" {
			t.Errorf("%s: %v", line, err)
		}
	}
}

func TestAClientIsShownWithTheFiltersThatHaveNeverMatched(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.run("sub", "-i", "app", "-c", "-t", "house/temp", "-t", "house/tmp", "-E")
	s.run("pub", "-q", "1", "-t", "house/temp", "-m", "21")
	const want = "\nNEVER MATCHED SINCE THE BROKER STARTED\nhouse/tmp\n\n"
	if out := s.ask("clients", "app"); !strings.Contains(out, want) {
		t.Errorf("got\n%s", out)
	}
}

func TestAClientIsShownWithAllThatIsKnownAboutIt(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.leave("away", "one", "two!")
	shows(t, s.ask("clients", "away"), `^away$`, `^  state +offline for \d+s, since 2`,
		`^  why it left +the client sent DISCONNECT \(disconnect, by the client\)$`,
		`^  session +stored, expires in (59m|1h)`, `^  queue +2 messages, \d+ B$`,
		`^SUBSCRIPTION +QOS$`, `^to/away +1$`,
		`^LATELY +EVENT +DETAILS$`, `disconnected +the client sent DISCONNECT$`,
		`connected +from 127.0.0.1:\d+$`,
		`^FIRST IN THE QUEUE +QOS +SIZE +STATE$`, `^to/away +1 +3 B +queued$`, `^to/away +1 +4 B`)
	var d struct {
		Client struct{ ID string }
		Queue  []struct{ Payload []byte }
	}
	if err := json.Unmarshal([]byte(s.ask("clients", "away", "--json")), &d); err != nil ||
		d.Client.ID != "away" || len(d.Queue) != 2 || string(d.Queue[1].Payload) != "two!" {
		t.Errorf("%+v, %v", d, err)
	}
	s.run("pub", "-i", "once", "-t", "x", "-m", "x")
	s.awaitEnd("once")
	shows(t, s.ask("clients", "once"), `no session$`, `disconnected`)
	shows(t, s.ask("sessions"), `^CLIENT +AWAY +ENDS IN +SUBSCRIPTIONS +QUEUED +SIZE`,
		`^away +\d+s +(59m\d\ds|1h00m) +1 +2 +`, `^DROPPED counts since the broker started`)
	shows(t, s.fail(exit.Failure, "clients", "nobody", "-c", s.conf),
		`no client with the id "nobody"`)
}

func TestKickDisconnectsAndRemoves(t *testing.T) {
	t.Parallel()
	s := start(t)
	here := s.connect("here")
	s.leave("away")
	shows(t, s.fail(exit.Failure, "kick", "nobody", "here", "-c", s.conf), `^here: disconnected$`,
		`^nobody: no client`)
	here.Await(`Mid: 2`) // it has connected again
	shows(t, s.ask("kick", "--remove", "away", "--json"), `^{"id":"away","result":"removed"}$`)
	if out := s.ask("sessions"); out != "None.\n" {
		t.Errorf("after that there are sessions:\n%s", out)
	}
	shows(t, s.fail(exit.Invalid, "kick"), `expected either the ID`)
}

func TestAskPrintsTheResultAndFailsWithoutOne(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.connect("here")
	s.leave("away")
	shows(t, s.ask("ask", "here", "lamp/set", "on"), `^acknowledged$`)
	fail := func(status int, args ...string) string {
		return s.fail(status, append([]string{"ask", "-c", s.conf}, args...)...)
	}
	shows(t, fail(exit.Failure, "away", "lamp/set"), `not connected`)
	shows(t, fail(exit.Failure, "here@acme", "lamp/set"), `--mount-point '.tenant/acme/'`)
	shows(t, fail(exit.Failure, "here", "lamp/get", "--answer", "lamp", "--timeout", "50ms"),
		`unknown`)
	shows(t, fail(exit.Invalid, "here", "lamp/get", "--answer", ""), `--answer: expected a topic`)
}

func TestErrorsSayWhatToDo(t *testing.T) {
	t.Parallel()
	s := start(t)
	url := "http://127.0.0.1:" + s.admin
	for _, c := range []struct {
		status int
		args   []string
		text   string
	}{
		{
			exit.Failure,
			[]string{"--socket", s.socket + "x"},
			`no broker is responding at ` + regexp.QuoteMeta(s.socket) + `x$`,
		},
		{exit.Failure, []string{"--url", url}, `requires an API key: set UNIO_KEY`},
		{exit.Failure, []string{"--url", url, "--key", "x"}, `rejected the API key`},
		{exit.Failure, []string{"--url", "http://127.0.0.1:" + s.port}, `is not responding: EOF`},
		{exit.Failure, []string{"--url", "127.0.0.1:1"}, `expected a URL such as`},
		{exit.Invalid, []string{"--url", url, "--socket", "x"}, `only one of --url`},
		{exit.Invalid, []string{"-c", s.conf, "--limit", "0"}, `--limit`},
		{exit.Failure, []string{"-c", s.conf, "--sort", "colour"}, `cannot sort by "colour"`},
		{exit.Invalid, []string{"-c", s.conf + "x"}, `unio.confx`},
	} {
		shows(t, s.fail(c.status, append([]string{"clients"}, c.args...)...), c.text)
	}
}

func TestTheShellCompletesClientsAndValues(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.leave("away/1")
	for _, c := range []struct{ want, line string }{
		{"away/1", "clients -c " + s.conf + " aw"},
		{"away/1", "kick x -c " + s.conf + " aw"},
		{"-rate_in", "clients --sort=-r"},
		{"offline", "clients --state "},
		{"5.0", "kick --mqtt-version "},
		{"pcapng", "trace --format "},
		{"operator", "admin user add x --role "},
	} {
		args := append([]string{"__complete"}, strings.Split(c.line, " ")...)
		if _, out, _ := clitest.Unio(args...); !strings.Contains("\n"+out, "\n"+c.want+"\n") {
			t.Errorf("%s: no %s in:\n%s", c.line, c.want, out)
		}
	}
}
