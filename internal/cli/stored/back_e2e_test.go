//go:build e2e && unix

package stored_test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// A home has Mosquitto's files, and runs either broker on them.
type home struct {
	t    *testing.T
	unio *clitest.Node
	dir  string
}

// newHome returns a home with some lines, in which "DIR/" is its folder.
func newHome(t *testing.T, lines ...string) *home {
	t.Helper()
	testenv.File(t, clitest.Mosquitto, "mosquitto")
	c := nodetest.OnPort(t, lines...)
	c.DataDir = c.Dir
	return &home{t, clitest.NewNode(t, c), c.Dir}
}

func (h *home) startMosquitto() *testenv.Process {
	lines := append([]string{
		fmt.Sprint("listener ", h.unio.Port, " 127.0.0.1"), "persistence true",
		"persistence_location DIR/",
	}, h.unio.Lines...)
	return testenv.Mosquitto(h.t, clitest.Mosquitto,
		strings.ReplaceAll(strings.Join(lines, "\n"), "DIR/", h.dir+"/"))
}

func (h *home) run(program string, args ...string) {
	h.t.Helper()
	out, err := exec.Command(testenv.Program(h.t, program, "mosquitto"), args...).CombinedOutput()
	if err != nil {
		h.t.Fatalf("%s: %v\n%s", program, err, out)
	}
}

func (h *home) login(user string, will *mqtt.Will) (*servertest.Client, mqtt.ReasonCode) {
	c, ack := servertest.Connect(h.t, servertest.Addr(h.unio.Address()), mqtt.Connect{
		Version: mqtt.V5, CleanStart: true, ClientID: user, Will: will,
		HasUsername: true, Username: user, HasPassword: true, Password: []byte(user + "'s secret"),
	})
	return c, ack.Reason
}

// expectRights checks who logs in with a will that no rule grants, and who may publish on "door".
func (h *home) expectRights(want string, users ...string) {
	h.t.Helper()
	var got []string
	for _, user := range users {
		switch c, code := h.login(user, &mqtt.Will{Topic: "elsewhere"}); {
		case code.Failed():
			got = append(got, "refused")
		case c.Publish("door", "open", 1).Failed():
			got = append(got, "denied")
		default:
			got = append(got, "allowed")
		}
	}
	if strings.Join(got, " ") != want {
		h.t.Errorf("%v: got %v, want %s", users, got, want)
	}
}

func (h *home) ask(admin *client.Client, method, path string, body, answer any) {
	h.t.Helper()
	if err := admin.Do(h.t.Context(), method, path, nil, body, answer); err != nil {
		h.t.Fatal(err)
	}
}

func TestMosquittoTakesItsPasswordsBackAfterACrash(t *testing.T) {
	t.Parallel()
	h := newHome(t, "password_file DIR/passwd", "acl_file DIR/acl")
	passwords := filepath.Join(h.dir, "passwd")
	// Release 0.5.0 appended the changes of a file of this size.
	testenv.WriteFile(t, passwords, strings.Repeat("#"+strings.Repeat("-", 98)+"\n", 50_000))
	const acl = "user ann\ntopic door\nuser eve\ntopic door\n"
	testenv.WriteFile(t, filepath.Join(h.dir, "acl"), acl)
	h.run("mosquitto_passwd", "-b", passwords, "ann", "ann's secret")
	h.run("mosquitto_passwd", "-b", passwords, "old", "old's secret")

	h.unio.Start()
	h.ask(h.unio.Admin(), http.MethodPut, "/users",
		map[string]any{"file": passwords, "name": "eve", "password": "eve's secret"}, nil)
	told(t, 0, "passwd", "-b", passwords, "joe", "joe's secret")
	h.ask(h.unio.Admin(), http.MethodDelete, "/users?name=old&file="+passwords, nil, nil)
	const want = "allowed allowed denied refused"
	h.expectRights(want, "ann", "eve", "joe", "old")
	h.unio.Kill()

	h.startMosquitto()
	h.expectRights(want, "ann", "eve", "joe", "old")
}

func TestMosquittoTakesItsDynamicSecurityBackAfterACrash(t *testing.T) {
	t.Parallel()
	testenv.File(t, clitest.Mosquitto, "mosquitto")
	plugins, _ := filepath.Glob("/usr/lib/*/mosquitto_dynamic_security.so")
	if len(plugins) == 0 {
		t.Fatal("Debian's mosquitto has no plugin for dynamic security")
	}
	h := newHome(t, "plugin "+plugins[0], "plugin_opt_config_file DIR/dynsec.json")
	h.run("mosquitto_ctrl", "dynsec", "init", filepath.Join(h.dir, "dynsec.json"), "admin", "x")

	h.unio.Start()
	for _, command := range []map[string]any{
		{"command": "createRole", "rolename": "large", "textname": strings.Repeat("x", 60_000)},
		{"command": "createRole", "rolename": "door", "acls": []any{
			map[string]any{"acltype": "publishClientSend", "topic": "door", "allow": true},
		}},
		{"command": "createClient", "username": "old", "password": "old's secret"},
		{"command": "createClient", "username": "joe", "password": "joe's secret"},
		{"command": "createClient", "username": "eve", "password": "eve's secret"},
		{"command": "addClientRole", "username": "eve", "rolename": "door"},
		{"command": "deleteClient", "username": "old"},
	} {
		h.ask(h.unio.Admin(), http.MethodPost, "/dynamic-security",
			map[string]any{"commands": []any{command}}, nil)
	}
	h.expectRights("allowed denied refused", "eve", "joe", "old")
	h.unio.Kill()

	h.startMosquitto()
	h.expectRights("allowed denied refused", "eve", "joe", "old")
}

func TestADeniedWillIsPublishedOnlyIfItIsGrantedMeanwhile(t *testing.T) {
	t.Parallel()
	h := newHome(t, "acl_file DIR/acl", "allow_anonymous true")
	acl := filepath.Join(h.dir, "acl")
	testenv.WriteFile(t, acl, "pattern read #\n")
	h.unio.Start()
	watcher, _ := h.login("watcher", nil)
	watcher.Subscribe("gone/#", 0)
	ann, _ := h.login("ann", &mqtt.Will{Topic: "gone/ann"})
	bob, _ := h.login("bob", &mqtt.Will{Topic: "gone/bob"})
	testenv.WriteFile(t, acl, "pattern read #\nuser bob\ntopic gone/bob\n")
	h.ask(h.unio.Admin(), http.MethodPost, "/config/reload", nil, nil)
	for _, c := range []*servertest.Client{ann, bob} {
		c.Send(&mqtt.Disconnect{Reason: mqtt.DisconnectWithWill})
	}
	got := append([]*mqtt.Publish{watcher.Message()}, watcher.Ping()...)
	if len(got) != 1 || string(got[0].Topic) != "gone/bob" {
		t.Errorf("the watcher gets %v", got)
	}
}

func TestADeniedWillRefusesOnRequestAndUnderARulesFile(t *testing.T) {
	t.Parallel()
	for _, lines := range [][]string{
		{"acl_file DIR/rules", "refuse_denied_will true"}, {"rules_file DIR/rules"},
	} {
		h := newHome(t, append(lines, "allow_anonymous true")...)
		testenv.WriteFile(t, filepath.Join(h.dir, "rules"), "")
		h.unio.Start()
		h.expectRights("refused", "ann")
	}
}

// importProblem returns what Problems says about Mosquitto's data.
func (h *home) importProblem() string {
	var problems struct{ Items []api.Finding }
	h.ask(h.unio.Admin(), http.MethodGet, "/problems", nil, &problems)
	for _, f := range problems.Items {
		if f.Kind == "store" {
			return f.Text
		}
	}
	return ""
}

func TestANewStoreBeginsWithMosquittosData(t *testing.T) {
	t.Parallel()
	h := newHome(t, "allow_anonymous true")
	retainInMosquitto := func(payload string) {
		mosquitto := h.startMosquitto()
		c, _ := h.login("ann", nil)
		p := mqtt.Publish{Topic: []byte("t"), Payload: []byte(payload), QoS: 1, Retain: true}
		if code := c.PublishPacket(p); code.Failed() {
			t.Fatal(code)
		}
		if err := mosquitto.Stop(); err != nil {
			t.Fatal(err)
		}
	}
	expectInUnio := func(payload, problem string) {
		t.Helper()
		h.unio.Start()
		defer h.unio.Terminate()
		c, _ := h.login("ann", nil)
		c.Subscribe("t", 0)
		got := ""
		for _, p := range c.Ping() {
			got += string(p.Payload)
		}
		text := h.importProblem()
		if got != payload || !strings.Contains(text, problem) || (text == "") != (problem == "") {
			t.Errorf("got %q and %q, want %q and %q", got, text, payload, problem)
		}
	}
	source := filepath.Join(h.dir, "mosquitto.db")
	retainInMosquitto("first")
	before := sum(t, source)
	expectInUnio("first", "")
	if sum(t, source) != before {
		t.Error("mosquitto.db was changed")
	}
	if err := os.Chtimes(source, time.Now(), time.Now()); err != nil {
		t.Fatal(err)
	}
	expectInUnio("first", "")

	retainInMosquitto("second")
	expectInUnio("first", "has changed since it was imported")
	if err := os.Remove(source + ".unio/mosquitto-import.json"); err != nil {
		t.Fatal(err)
	}
	expectInUnio("first", "is newer than the store")
	whole := testenv.ReadFile(t, source)
	if err := os.Remove(source); err != nil {
		t.Fatal(err)
	}
	expectInUnio("first", "")

	testenv.WriteFile(t, source, whole[:len(whole)-3])
	if err := os.RemoveAll(source + ".unio"); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		expectInUnio("", "were not imported")
	}
}
