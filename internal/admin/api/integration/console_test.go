package integration_test

import (
	"errors"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/explain"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func (d *desk) export() map[string]string {
	d.t.Helper()
	var list struct{ Items []api.ExportedFile }
	d.do("GET", "/config/export", nil, &list)
	all := make(map[string]string)
	for _, f := range list.Items {
		all[f.Name] = f.Text
	}
	return all
}

func consoleUser(name string) map[string]string {
	return map[string]string{"file": access.ConsoleFile, "name": name, "password": "sesame"}
}

func (d *desk) lets(name, password string, want mqtt.ReasonCode) {
	d.t.Helper()
	if _, code := servertest.Login(d.t, d, name, password); code != want {
		d.t.Errorf("%s with %s: got %v, want %v", name, password, code, want)
	}
}

func TestWhatTheConsoleHasMadeSurvivesAndIsExported(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	stored := func(cfg *config.Config) { cfg.Persistence, cfg.PersistenceLocation = true, dir }
	holds := func(d *desk) {
		d.lets("eve", "sesame", mqtt.Success)
		d.lets("eve", "wrong", mqtt.NotAuthorized)
		conn := d.connect("c")
		conn.Subscribe("out", 0)
		pub := d.connect("pub")
		got := []mqtt.ReasonCode{pub.Publish("secret", "", 1), pub.Publish("in", "{}", 1)}
		if !slices.Equal(got, []mqtt.ReasonCode{mqtt.NotAuthorized, mqtt.PayloadFormatInvalid}) {
			d.t.Errorf("got %v", got)
		}
		pub.Publish("in", `{"t":7}`, 1)
		d.gets(conn, `out {"v":{"t":7}}`)
	}
	t.Run("made", func(t *testing.T) {
		d := start(t, stored)
		d.do("PUT", "/users", consoleUser("eve"), nil)
		rules := api.ConsoleRules{Text: "deny write topic=secret\ndefault allow"}
		d.do("PUT", "/rules/console", rules, nil)
		d.do("PUT", "/schemas/s", flow.SchemaDefinition{Type: "json", Text: "{}"}, nil)
		d.do("PUT", "/validations/v",
			flow.ValidationDefinition{SQL: `SELECT * FROM "in"`, Schema: "s"}, nil)
		d.setFlow("f", `SELECT schema_decode('s', payload) AS v FROM "in"`,
			flow.Keys{"topic": "out", "qos": 1})
		d.do("PUT", "/schemas/s",
			flow.SchemaDefinition{Type: "json", Text: `{"required":["t"]}`}, nil)
		d.refused(d.operator, "DELETE", "/schemas/s", "invalid")
		holds(d)
	})
	d := start(t, stored)
	holds(d)
	for name, text := range d.export() {
		testenv.WriteFile(t, filepath.Join(dir, name), text)
	}
	holds(start(t, func(cfg *config.Config) {
		l := &cfg.Listeners[0]
		l.PasswordFile, l.RulesFile, cfg.FlowFile = dir+"/passwd", dir+"/rules", dir+"/flows.toml"
	}))
}

func TestConsoleUsersAreBesideThoseOfTheFile(t *testing.T) {
	t.Parallel()
	d, path := withUsers(t)
	d.do("PUT", "/users", consoleUser("eve"), nil)
	d.rejects("/users", consoleUser("ann"), "has this user")
	d.do("DELETE", "/users", nil, nil, "file", path, "name", "bob")
	d.lets("ann", "secret", mqtt.Success)
	d.lets("bob", "secret", mqtt.NotAuthorized)
	eve, _ := servertest.Login(t, d, "eve", "sesame")
	d.do("DELETE", "/users", nil, nil, "file", access.ConsoleFile, "name", "eve")
	servertest.Expect[*mqtt.Disconnect](eve)
	d.lets("nobody", "secret", mqtt.NotAuthorized)

	d = startWith(t, servertest.OnSockets(t, "a", "b"), nil, func(cfg *config.Config) {
		servertest.Write(t, path+"2", "")
		cfg.Listeners[0].PasswordFile, cfg.Listeners[1].PasswordFile = path, path+"2"
	})
	d.rejects("/users", consoleUser("eve"), "several password files")
}

func TestRulesAreSimulatedBeforeTheyAreSaved(t *testing.T) {
	t.Parallel()
	d := start(t, func(cfg *config.Config) {
		cfg.Listeners[0].ACLFile = filepath.Join(t.TempDir(), "acl")
		servertest.Write(t, cfg.Listeners[0].ACLFile, "topic a/#\n")
	})
	rules := api.ConsoleRules{Text: "deny write topic=a/1\ndeny connect client=c\ndefault allow"}
	for name, want := range map[string]bool{"a/1": false, "a/2": true, "b": false} {
		var a explain.Answer
		d.do("POST", "/rules/console/explain", rules, &a, "action", "publish", "topic", name)
		if a.Allow != want {
			t.Errorf("%s: %+v", name, a)
		}
	}
	conn := d.connect("c")
	if code := conn.Publish("a/1", "", 1); code.Failed() {
		t.Errorf("the draft is in force: %v", code)
	}
	d.rejects("/rules/console", api.ConsoleRules{Text: "\nallow fly"}, "line 2")
	d.do("PUT", "/rules/console", rules, nil)
	servertest.Expect[*mqtt.Disconnect](conn)
	d.rejects("/rules/console", api.ConsoleRules{Previous: new("")}, "somebody else")
	d.shows("/problems", "has created is lost at the next restart")
	d.do("PUT", "/rules/console", api.ConsoleRules{}, nil)
	if code := d.connect("c").Publish("a/1", "", 1); code.Failed() {
		t.Errorf("without the rules: %v", code)
	}
}

func TestARestartStaysPendingOverReloads(t *testing.T) {
	t.Parallel()
	var cfg config.Config
	d := start(t, func(c *config.Config) { cfg = *c })
	cfg.PIDFile = "other"
	if err := errors.Join(d.Reload(&cfg), d.Reload(&cfg)); err != nil {
		t.Fatal(err)
	}
	d.shows("/problems", "pid_file has changed")
	d.ReloadRefused()
	d.shows("/problems", "the last reload was refused")
}

func TestAFileTakesAValidationOverAtAReload(t *testing.T) {
	t.Parallel()
	var cfg config.Config
	d := start(t, func(c *config.Config) { cfg = *c })
	d.do("PUT", "/schemas/s", flow.SchemaDefinition{Type: "json", Text: "false"}, nil)
	d.do("PUT", "/validations/v",
		flow.ValidationDefinition{SQL: `SELECT * FROM "in"`, Schema: "s"}, nil)
	cfg.FlowFile = filepath.Join(t.TempDir(), "flows.toml")
	testenv.WriteFile(t, cfg.FlowFile, d.export()["flows.toml"])
	if err := d.Reload(&cfg); err != nil {
		t.Fatal(err)
	}
	d.do("DELETE", "/schemas/s", nil, nil)
	d.do("DELETE", "/validations/v", nil, nil)
	if code := d.connect("c").Publish("in", "1", 1); code != mqtt.PayloadFormatInvalid {
		t.Errorf("got %v", code)
	}
	d.awaitProblem("flow", api.SeverityWarning, "fail the validation v")
}

func TestAFileTakesTheQueueOfAFlowOverAtAReload(t *testing.T) {
	t.Parallel()
	var cfg config.Config
	d := start(t, func(c *config.Config) { cfg = *c })
	d.setFlow("f", `SELECT payload FROM "in"`,
		flow.Keys{"name": "first", "topic": "out", "payload": "${payload}"})
	d.do("POST", "/flows/f/pause", nil, nil)
	d.shows("/flows", `"state":"paused"`)
	conn := d.connect("c")
	conn.Subscribe("out", 0)
	conn.Publish("in", "queued", 1)
	cfg.FlowFile = filepath.Join(t.TempDir(), "flows.toml")
	text := d.export()["flows.toml"]
	testenv.WriteFile(t, cfg.FlowFile, strings.ReplaceAll(text, "first", "second"))
	if err := d.Reload(&cfg); err == nil || !strings.Contains(err.Error(), "the action first") {
		t.Fatalf("got %v", err)
	}
	testenv.WriteFile(t, cfg.FlowFile, text)
	if err := d.Reload(&cfg); err != nil {
		t.Fatal(err)
	}
	d.awaitProblem("settings", api.SeverityWarning, "the flow f: flow_file has")
	d.do("DELETE", "/flows/f", nil, nil)
	d.do("POST", "/flows/f/resume", nil, nil)
	d.gets(conn, "out queued")
	testenv.WriteFile(t, cfg.FlowFile, "")
	d.awaitProblem("settings", api.SeverityWarning, "flows.toml is newer")
}

func TestAResumedFlowDoesNotOverrunASubscriber(t *testing.T) {
	t.Parallel()
	const n = 3000
	d := start(t, func(c *config.Config) {
		c.Persistence, c.PersistenceLocation = true, t.TempDir()
	})
	d.setFlow("f", `SELECT payload FROM "in"`, flow.Keys{"topic": "out", "payload": "${payload}"})
	d.do("POST", "/flows/f/pause", nil, nil)
	pub, sub := d.connect("pub"), d.connect("sub")
	sub.Subscribe("out", 1)
	for i := range n {
		pub.Send(&mqtt.Publish{
			Topic: []byte("in"), Payload: []byte(strconv.Itoa(i)), QoS: 1, PacketID: uint16(i + 1),
		})
	}
	for range n {
		servertest.Expect[*mqtt.Ack](pub)
	}
	d.do("POST", "/flows/f/resume", nil, nil)
	for i := range n {
		p := sub.Message()
		sub.Acknowledge(p)
		if string(p.Payload) != strconv.Itoa(i) {
			t.Fatalf("got %s, want %d", p.Payload, i)
		}
	}
}

func TestChangesDoNotHideWhatAFlowHasLost(t *testing.T) {
	t.Parallel()
	d := start(t, func(*config.Config) {})
	d.setFlow("f", `SELECT payload FROM "in"`, flow.Keys{"name": "first", "topic": "out"})
	d.do("POST", "/flows/f/pause", nil, nil)
	d.connect("c").Publish("in", "queued", 1)
	d.do("PUT", "/schemas/in", flow.Keys{"type": "json", "text": "{}"}, nil)
	d.shows("/flows", `"matched":1`)
	d.setFlow("f", `SELECT payload FROM "in"`, flow.Keys{"name": "second", "topic": "out"})
	d.awaitProblem("flow", api.SeverityWarning, "action first was removed")
}

func TestWhatAnEditExcludesFromTheQueueBecomesADeadLetter(t *testing.T) {
	t.Parallel()
	d := start(t, func(*config.Config) {})
	action, c := flow.Keys{"topic": "out", "payload": "${topic}"}, d.connect("c")
	c.Subscribe("out", 0)
	d.setFlow("f", `SELECT topic FROM "a", "b", "c"`, action)
	d.do("POST", "/flows/f/pause", nil, nil)
	for _, name := range []string{"a", "b", "c"} {
		c.Publish(name, "x", 1)
	}
	d.setFlow("f", `SELECT topic FROM "b", "c" WHERE topic = 'c'`, action)
	d.do("POST", "/flows/f/resume", nil, nil)
	d.gets(c, "out c")
	d.shows("/flows", `"dead_letters":2`)
	d.do("POST", "/flows/f/pause", nil, nil)
	c.Publish("c", "{}", 1)
	d.setFlow("f", `FOREACH payload.none FROM "c"`, action)
	d.do("POST", "/flows/f/resume", nil, nil)
	d.shows("/flows", `"dead_letters":3`)
	action["name"] = "other"
	d.setFlow("f", `SELECT topic FROM "a"`, action)
	d.fails("POST", "/flows/f/dead-letters/retry", "{}", "no longer has the action publish")
}
