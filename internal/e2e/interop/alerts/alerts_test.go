//go:build e2e && unix

package alerts

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestMain(m *testing.M) { os.Exit(clitest.Main(m)) }

// webhook is a server in Node.js, and a flow_file that sends it all problems.
type webhook struct {
	t        *testing.T
	process  *testenv.Process
	address  string
	flowFile string // the line of a configuration
}

func startWebhook(t *testing.T) *webhook {
	t.Helper()
	skipInGate(t)
	node := testenv.Program(t, "node", "nodejs")
	p := testenv.Start(t, exec.Command(node, "testdata/webhook.mjs"))
	address := "http://127.0.0.1:" + strings.TrimPrefix(p.Await("^port "), "port ")
	file := filepath.Join(filepath.Dir(clitest.File(t)), "flows.toml")
	servertest.Write(t, file, `
[connector.hook]
type = "http"
url = "`+address+`"

[flow.notify]
sql = "SELECT * FROM '$events/problem/+'"
[[flow.notify.action]]
connector = "hook"
`)
	return &webhook{t, p, address, "flow_file " + file}
}

// crashEvent is that of a broker which a test has killed. It is resolved only after an hour.
const crashEvent = "problem.raised broker -"

// events returns what the webhook has got, such as "problem.raised bridge cloud".
func (w *webhook) events() (all []string) {
	for _, line := range w.process.Since(0) {
		if event, ok := strings.CutPrefix(line, "got "); ok {
			all = append(all, event)
		}
	}
	return all
}

func (w *webhook) withoutCrashes() []string {
	return slices.DeleteFunc(w.events(), func(event string) bool { return event == crashEvent })
}

// await waits until the webhook has got an event that begins with a text, and returns it.
func (w *webhook) await(prefix string) (event string) {
	w.t.Helper()
	err := testenv.Poll(4*time.Minute, func() error {
		all := w.events()
		i := slices.IndexFunc(all, func(e string) bool { return strings.HasPrefix(e, prefix) })
		if i < 0 {
			return fmt.Errorf("the webhook has got %q, and no %q", all, prefix)
		}
		event = all[i]
		return nil
	})
	if err != nil {
		w.t.Fatal(err)
	}
	return event
}

// expectOnly checks that the webhook gets one raised and one resolved for each of some problems,
// and nothing else.
func (w *webhook) expectOnly(problems ...string) {
	w.t.Helper()
	var want []string
	for _, problem := range problems {
		w.await("problem.resolved " + problem)
		want = append(want, "problem.raised "+problem, "problem.resolved "+problem)
	}
	slices.Sort(want)
	if got := w.withoutCrashes(); !slices.Equal(slices.Sorted(slices.Values(got)), want) {
		w.t.Errorf("the webhook has got %q, want %q", got, want)
	}
}

func startPersistent(t *testing.T, lines ...string) *clitest.Node {
	t.Helper()
	c := nodetest.OnPort(t, lines...)
	c.DataDir = c.Dir
	n := clitest.NewNode(t, c)
	n.Start()
	return n
}

func TestAStoppedBridgeIsAnnouncedOnceAcrossRestarts(t *testing.T) {
	t.Parallel()
	hook, remote := startWebhook(t), clitest.StartNode(t, "allow_anonymous true")
	bridge := func(name string) []string {
		return []string{
			"connection " + name, "address " + remote.Address(), "topic # out 1",
			"restart_timeout 1",
		}
	}
	n := startPersistent(t, append(bridge("cloud"), hook.flowFile)...)
	remote.Terminate()
	hook.await("problem.raised bridge cloud")
	n.Terminate()
	n.Lines = slices.Concat(n.Lines, bridge("second"))
	n.Start()
	// The second problem shows that the new process has had the time to repeat the first one.
	hook.await("problem.raised bridge second")
	testenv.Until(t, "the save of what was announced", func() bool {
		pattern := filepath.Join(n.DataDir, "*", "alerts.json")
		saved, _ := filepath.Glob(pattern) // It is valid.
		return slices.ContainsFunc(saved, func(name string) bool {
			text, err := os.ReadFile(name)
			return err == nil && strings.Contains(string(text), "second")
		})
	})
	n.Kill()
	remote.Start()
	n.Start()
	hook.await(crashEvent)
	hook.expectOnly("bridge cloud", "bridge second")
}

func TestAFullDiskIsAnnouncedFromMemory(t *testing.T) {
	t.Parallel()
	hook := startWebhook(t)
	n := startPersistent(t, hook.flowFile)
	restartWith := func(lines ...string) {
		n.Terminate()
		n.Lines = lines
		n.Start()
	}
	restartWith(hook.flowFile, "persistence_reserve 1000000000000000") // No volume has that much.
	hook.await("problem.raised store -")
	restartWith(hook.flowFile)
	hook.expectOnly("store -")
}

// The lost node is the first by name, so one node raises the problem and another resolves it.
func TestALostNodeIsAnnouncedOnce(t *testing.T) {
	t.Parallel()
	hook := startWebhook(t)
	nodes := clitest.StartCluster(t, 3, hook.flowFile)
	first := slices.MinFunc(nodes, func(a, b *clitest.Node) int {
		return strings.Compare(a.Member.Address(), b.Member.Address())
	})
	first.Kill()
	raised := hook.await("problem.raised machine ")
	first.Start()
	hook.expectOnly(strings.TrimPrefix(raised, "problem.raised "))
}

func TestALostQuorumIsAnnouncedFromMemory(t *testing.T) {
	t.Parallel()
	hook := startWebhook(t)
	nodes := clitest.StartCluster(t, 3, hook.flowFile)
	nodes[0].Kill()
	nodes[1].Kill()
	hook.await("problem.raised machine -")
	testenv.Until(t, "the two nodes", func() bool { return len(hook.events()) >= 3 })
	nodes[0].Start()
	nodes[1].Start()
	var problems []string
	for _, event := range hook.withoutCrashes() {
		problems = append(problems, strings.TrimPrefix(event, "problem.raised "))
	}
	if len(problems) != 3 {
		t.Fatalf("the problems are %q, want the quorum and two nodes", problems)
	}
	hook.expectOnly(problems...)
}

func TestATenantGetsOnlyItsOwnProblems(t *testing.T) {
	t.Parallel()
	ofBroker, ofTenant := startWebhook(t), startWebhook(t)
	n := startPersistent(t, "tenant_from user:@", "tenant_allow_hosts 127.0.0.1", ofBroker.flowFile,
		"connection cloud", fmt.Sprint("address 127.0.0.1:", testenv.FreePort(t)), "topic a out 1")
	type object = map[string]any
	send := func(method, path string, query url.Values, body any) {
		t.Helper()
		if err := n.Admin().Do(t.Context(), method, path, query, body, nil); err != nil {
			t.Fatal(path, ": ", err)
		}
	}
	for _, tenant := range []string{"acme", "other"} {
		own := url.Values{"tenant": {tenant}}
		send(http.MethodPost, "/tenants", nil, object{"name": tenant})
		send(http.MethodPut, "/connectors/hook", own,
			object{"type": "http", "url": ofTenant.address})
		send(http.MethodPut, "/flows/of-"+tenant, own,
			object{"sql": "SELECT * FROM 't'", "actions": []object{{"connector": "hook"}}})
		send(http.MethodPost, "/flows/of-"+tenant+"/pause", own, nil) // That is a warning.
	}
	send(http.MethodPut, "/flows/notify", url.Values{"tenant": {"acme"}}, object{
		"sql": "SELECT * FROM '$events/problem/+'", "actions": []object{{"connector": "hook"}},
	})
	for _, problem := range []string{"bridge cloud", "flow acme+of-acme", "flow other+of-other"} {
		ofBroker.await("problem.raised " + problem)
	}
	send(http.MethodPost, "/flows/of-acme/resume", url.Values{"tenant": {"acme"}}, nil)
	ofTenant.expectOnly("flow of-acme")
}

func skipInGate(t *testing.T) {
	t.Helper()
	if os.Getenv(testenv.PackagesVariable) != "" { // Only the gate sets it.
		t.Skip("it takes minutes, so it runs in the slice interop of the long tier")
	}
}
