//go:build unix

package cli_test

import (
	"encoding/json"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

const sampleFlows = `
[stream.plant]
filters = ['plant/#']

[queue.work]
filter = 'jobs/#'

[flow.hot]
sql = 'SELECT payload.t AS t FROM "plant/#" WHERE t > 30'

[[flow.hot.action]]
topic = "alarms"

[[case]]
topic = "plant/1"
payload = '{"t": 31}'
want = '{"t": 31}'
`

// startSample starts a broker that has a flow, a stream, a queue, a bridge, rules, a tenant, an
// offline client and a retained message.
func startSample(t *testing.T) *clitest.Node {
	t.Helper()
	remote := clitest.StartNode(t, "allow_anonymous true", "admin_listener off")
	c := nodetest.OnPort(t, "allow_anonymous true", "admin_listener off", "things true",
		"delayed_messages true", "flow_file DIR/flows.toml", "acl_file DIR/acl",
		"listener 0 DIR/tenants", "tenant_from user:@",
		"connection cloud", "address "+remote.Address(), "topic up/# out")
	c.DataDir = c.Dir
	testenv.WriteFile(t, filepath.Join(c.Dir, "flows.toml"), sampleFlows)
	testenv.WriteFile(t, filepath.Join(c.Dir, "acl"), "# for all\ntopic readwrite #\n")
	n := clitest.NewNode(t, c)
	n.Start()
	succeed(t, "pub", "-h", "127.0.0.1", "-p", strconv.Itoa(c.Port), "-i", "pump", "-c", "-q", "1",
		"-r", "-t", "plant/1", "-m", `{"t": 31}`)
	succeed(t, "tenant", "add", "acme", "-c", c.File())
	return n
}

// succeed runs a command that must succeed, and returns its standard output.
func succeed(t *testing.T, args ...string) string {
	t.Helper()
	status, out, errs := clitest.Unio(args...)
	if status != exit.OK {
		t.Fatalf("%q: status %d\n%s%s", args, status, out, errs)
	}
	return out
}

// checkShapes runs a command with --jsonl and with --json-array. Both must print objects, and the
// first object must have the key, unless that is empty.
func checkShapes(t *testing.T, key string, args ...string) {
	t.Helper()
	var lines, array []map[string]any
	for line := range strings.Lines(succeed(t, slices.Concat(args, []string{"--jsonl"})...)) {
		var record map[string]any
		if err := json.Unmarshal([]byte(line), &record); err != nil {
			t.Errorf("%q --jsonl: %v in %q", args, err, line)
		}
		lines = append(lines, record)
	}
	out := succeed(t, slices.Concat(args, []string{"--json-array"})...)
	if err := json.Unmarshal([]byte(out), &array); err != nil || array == nil {
		t.Errorf("%q --json-array: %v in %q", args, err, out)
	}
	for _, records := range [][]map[string]any{lines, array} {
		if key != "" && (len(records) == 0 || records[0][key] == nil) {
			t.Errorf("%q: expected records with the key %s, got %v", args, key, records)
		}
	}
}

func TestCommandsPrintLinesAndArrays(t *testing.T) {
	t.Parallel()
	n := startSample(t)
	conf, certs, flows := n.File(), t.TempDir(), filepath.Join(n.Dir, "flows.toml")
	succeed(t, "cert", "server", "broker.lan", "-d", certs)
	// These lists need more than the configuration of a running broker, and are tried below.
	special := []string{"unio cert list", "unio db list", "unio tenant user list"}
	for _, cmd := range allCommands() {
		if cmd.Name() == "list" && !slices.Contains(special, cmd.CommandPath()) {
			words := strings.Fields(cmd.CommandPath())[1:]
			checkShapes(t, "", append(words, "--config", conf)...)
		}
	}
	for command, key := range map[string]string{
		"flow list": "actions", "rules list": "line", "cluster list": "state",
		"bridge list": "name", "bridge test cloud": "steps", "clients": "id", "clients list": "id",
		"clients pump": "client", "retained": "topic", "logs": "level", "top": "broker",
		"stream read plant": "topic",
		"ban --user eve":    "user", "tenant suspend acme": "result", "tenant user list acme": "",
		"status --history": "", "sessions list": "", "trace --list": "",
	} {
		checkShapes(t, key, append(strings.Fields(command), "--config", conf)...)
	}
	checkShapes(t, "allow", "explain", "--socket", n.AdminSocket, "--client", "a", "publish", "b")
	checkShapes(t, "not_after", "cert", "list", "-d", certs)
	checkShapes(t, "version", "version")
	checkShapes(t, "must", "advise", "--list")
	checkShapes(t, "ok", "flow", "test", flows)
	checkShapes(t, "flows", "flow", "check", flows)
	checkShapes(t, "t", "flow", "eval", `SELECT payload.t AS t FROM "a"`, "-m", `{"t": 1}`)
	n.Terminate()
	checkShapes(t, "type", "db", "list", "--config-file", conf)
	checkShapes(t, "type", "db", "dump", "--config-file", conf)
}

func TestJSONKeepsItsOwnShapes(t *testing.T) {
	t.Parallel()
	socket := startSample(t).AdminSocket
	for command, pattern := range map[string]string{
		"bridge list":                  `^\[\{"name":"cloud".*\}\]\n$`,
		"status --history":             `^\{"items":.*\}\n$`,
		"explain --client a publish b": `^\{\n  "`,
		"top":                          `"heap_bytes":\d+\},"clients"`,
	} {
		out := succeed(t, append(strings.Fields(command), "--json", "--socket", socket)...)
		if !regexp.MustCompile(pattern).MatchString(out) {
			t.Errorf("%s --json: expected %s, got\n%s", command, pattern, out)
		}
	}
	out := succeed(t, "top", "--jsonl", "--socket", socket)
	if !strings.Contains(out, `"resident_bytes"`) {
		t.Errorf("top --jsonl lacks the memory:\n%s", out)
	}
}

func TestABrokerWithoutBridgesHasAnEmptyListOfThem(t *testing.T) {
	t.Parallel()
	n := clitest.NewNode(t, nodetest.OnPort(t))
	n.Start()
	if out := succeed(t, "bridge", "list", "--json-array", "--config", n.File()); out != "[]\n" {
		t.Errorf("got %q", out)
	}
}

func TestTheTokenOfAClusterIsARecordOnlyWithTheNewerFlags(t *testing.T) {
	t.Parallel()
	conf := clitest.File(t, "user root", "persistence true", "persistence_location "+t.TempDir())
	token := strings.TrimSpace(succeed(t, "cluster", "init", "-c", conf, "--json"))
	clitest.ExpectRun(t, exit.OK, `{"token":"`+token+`"}`+"\n", "",
		"cluster", "token", "-c", conf, "--jsonl")
}

func TestATraceWritesItsArrayToTheFile(t *testing.T) {
	t.Parallel()
	n := clitest.StartNode(t, "allow_anonymous true", "admin_listener off")
	file := filepath.Join(n.Dir, "trace.json")
	trace := clitest.InBackground(t, "trace", "-c", n.File(), "-n", "2", "-o", file, "--json-array")
	testenv.Until(t, "the trace has begun", func() bool {
		return succeed(t, "trace", "--list", "--jsonl", "-c", n.File()) != ""
	})
	succeed(t, "pub", "-h", "127.0.0.1", "-p", strconv.Itoa(n.Port), "-t", "a", "-n")
	if status, out, errs := trace.Result(); status != exit.OK || out != "" {
		t.Errorf("status %d\n%s%s", status, out, errs)
	}
	var records []map[string]any
	if err := json.Unmarshal(testenv.ReadFile(t, file), &records); err != nil || len(records) < 2 {
		t.Errorf("%v: %v", records, err)
	}
}
