package integration_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// withFlows starts a broker with a flow_file. Clients may do everything but use secret topics.
func withFlows(t *testing.T, file string) *desk {
	dir := t.TempDir()
	servertest.Write(t, filepath.Join(dir, "flows"), file)
	servertest.Write(t, filepath.Join(dir, "acl"), "pattern #\npattern $events/#\npattern $invalid/#\n"+
		"pattern $sparkplug/certificates/+/open/#\npattern deny +/secret\n")
	return start(t, func(c *config.Config) {
		c.FlowFile, c.Listeners[0].ACLFile = filepath.Join(dir, "flows"), filepath.Join(dir, "acl")
		c.FlowAllowHosts, c.SparkplugAware = []string{"localhost"}, true
	})
}

// shows asks until the answer has a text, and returns the answer.
func (d *desk) shows(path, want string) string {
	d.t.Helper()
	var got json.RawMessage
	testenv.Eventually(d.t, func() error {
		d.do("GET", path, nil, &got)
		if !strings.Contains(string(got), want) {
			return fmt.Errorf("%s has no %s: %s", path, want, got)
		}
		return nil
	})
	return string(got)
}

// gets expects messages as "TOPIC PAYLOAD", acknowledges them, and returns the last one.
func (d *desk) gets(conn *servertest.Client, all ...string) (p *mqtt.Publish) {
	d.t.Helper()
	for _, want := range all {
		p = conn.Receive().(*mqtt.Publish)
		if got := string(p.Topic) + " " + string(p.Payload); got != want {
			d.t.Fatalf("got %s, want %s", got, want)
		}
		conn.Acknowledge(p)
	}
	return p
}

func (d *desk) setFlow(name, sql string, action flow.Keys) {
	d.t.Helper()
	d.do("PUT", "/flows/"+name, flow.Definition{SQL: sql, Actions: []flow.Keys{action}}, nil)
}

func TestAFlowOfAnOperatorHasTheRightsOfItsUser(t *testing.T) {
	t.Parallel()
	d := withFlows(t, "")
	d.setFlow("f", `SELECT payload FROM "in/#"`, flow.Keys{"topic": "out/${payload}"})
	sub, pub := d.connect("sub"), d.connect("pub")
	sub.Subscribe("out/#", 1)
	if err := d.Broker().Publish(&store.Message{Topic: "in/secret", QoS: 1}); err != nil {
		t.Fatal(err)
	}
	pub.Publish("in", "secret", 1)
	pub.Publish("in", "x", 1)
	d.gets(sub, `out/x {"payload":"x"}`)
	d.shows("/flows", `"dead_letters":1`)
	d.shows("/flows", `"dropped":{"not_authorized":1}`)
	d.shows("/flows/f/dead-letters", "may not publish to out/secret")
	d.shows("/stats", "unio_flow_failed_total")
	d.shows("/stats", "unio_flow_problem")
	d.do("DELETE", "/flows/f/dead-letters", nil, nil)
	d.shows("/flows", `"dead_letters":0`)
	d.do("DELETE", "/flows/f", nil, nil)
	d.refused(d.operator, "GET", "/flows/f", "unknown_name")
}

func TestWhatOperatorsCannotMake(t *testing.T) {
	t.Parallel()
	d := withFlows(t, "[flow.fixed]\nsql = 'SELECT * FROM \"a\"'")
	d.do("PUT", "/connectors/w", flow.Keys{"type": "http", "url": "http://h"}, nil)
	const all, c = `{"sql":"SELECT * FROM 'a'","actions":`, "/connectors/c"
	for _, e := range [][3]string{
		{"/flows/fixed", all + `[{"topic":"b"}]}`, "change it there"},
		{"/flows/f", all + `[{"topic":"a/secret"}]}`, "may not publish"},
		{"/flows/f", all + `[{"topic":"b","workerz":1}]}`, "workerz: this is not known"},
		{"/flows/f", `{"sql":"SELECT *\nFROM","actions":[{"topic":"b"}]}`, "line 2, column 5"},
		{"/flows/f", all + `[{"connector":"w"},{"connector":"w.url"}]}`, `no connector "w.url"`},
		{c, `{"type":"file","path":"/etc/cron.d/x"}`, "only a connector in flow_file"},
		{c, `{"type":"sql","url":"sqlite:/etc/x"}`, "only a connector in flow_file"},
		{c, `{"type":"sql","url":"postgres://h/d?passfile=/x"}`, "no parameter"},
		{c, `{"type":"http","url":"https://h","key_file":"/x"}`, "only a connector in flow_file"},
		{c, `{"type":"http","url":"https://h","token_file":"/x"}`, "token_file: this is not known"},
		{c, `{"type":"http","url":"https://h","token_env":"HOME"}`, "token_env: this is not known"},
	} {
		err := d.operator.Do(t.Context(), "PUT", e[0], nil, json.RawMessage(e[1]), nil)
		if err == nil || !strings.Contains(err.Error(), e[2]) {
			t.Errorf("%s: %v", e[1], err)
		}
	}
}

func TestAConnectorOfAnOperatorIsConfinedAndKeepsItsSecret(t *testing.T) {
	t.Parallel()
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, r.Header.Get("Authorization"), http.StatusBadRequest)
	}))
	defer web.Close()
	d := withFlows(t, "")
	keys := flow.Keys{"type": "http", "url": web.URL + "/hush", "token": "hush"}
	d.do("PUT", "/connectors/web", keys, nil)
	d.setFlow("f", `SELECT * FROM "a"`, flow.Keys{"connector": "web"})
	d.connect("pub").Publish("a", "x", 1)
	d.shows("/flows/f/trace", "unless flow_allow_hosts has it")
	keys["url"] = strings.Replace(web.URL, "127.0.0.1", "localhost", 1) + "/hush"
	d.do("PUT", "/connectors/web", keys, nil)
	all := d.shows("/flows", "Bearer ***") + d.shows("/flows/f/dead-letters", "Bearer ***") +
		d.shows("/connectors", "localhost")
	if strings.Contains(all, "hush") {
		t.Error(all)
	}
}

func TestEventsAreASourceOfFlows(t *testing.T) {
	t.Parallel()
	d := withFlows(t, "")
	sub := d.connect("sub")
	sub.Subscribe("out", 1)
	d.setFlow("f", `SELECT * FROM "$events/#", "$events/client_connected"`,
		flow.Keys{"topic": "out", "qos": 1, "payload": "${event} ${clientid} ${topic}"})
	c := d.connect("c")
	d.gets(sub, "out client.connack c undefined", "out client.connected c undefined")
	c.Publish("$events/client/connected", `{"event":"made up"}`, 1)
	c.Publish("a/secret", "", 1)
	d.gets(sub, "out client.check_authz_complete c a/secret", "out message.dropped c a/secret")
	c.Subscribe("t", 1)
	d.gets(sub, "out session.subscribed c t")
	sub.Publish("nobody", "", 1)
	if early := sub.Ping(); len(early) > 0 {
		t.Errorf("an event is about the results: %+v", early[0])
	}
	if err := d.Broker().Publish(&store.Message{Topic: "t", QoS: 1}); err != nil {
		t.Fatal(err)
	}
	d.gets(c, "t ")
	d.gets(sub, "out message.delivered c t", "out message.acked c t")
	_ = c.Close()
	d.gets(sub, "out client.disconnected c undefined")
}

func TestOnlyAFlowInTheProfileOfEMQXHasItsReasons(t *testing.T) {
	t.Parallel()
	const text = `[flow.%[1]s]
profile = %[2]q
sql = 'SELECT reason FROM "$events/client/disconnected", "$events/message/dropped"'
action = [{topic = %[1]q, payload = "${reason}"}]
`
	d := withFlows(t, fmt.Sprintf(text, "own", "")+fmt.Sprintf(text, "emqx", "emqx"))
	own, emqx, c := d.connect("own"), d.connect("emqx"), d.connect("c")
	own.Subscribe("own", 1)
	emqx.Subscribe("emqx", 1)
	c.Subscribe("heard", 0)
	own.Publish("heard", "", 1)
	own.Publish("unheard", "", 1)
	d.gets(emqx, "emqx no_subscribers")
	c.Send(&mqtt.Disconnect{})
	d.gets(emqx, "emqx normal")
	d.gets(own, "own disconnect")
}

func TestAMissingFieldInATopicMakesADeadLetter(t *testing.T) {
	t.Parallel()
	d := withFlows(t, "")
	d.setFlow("f", `SELECT payload.room AS room FROM "in"`, flow.Keys{"topic": "rooms/${room}"})
	d.connect("pub").Publish("in", "{}", 1)
	d.shows("/flows/f/dead-letters", "has no value for this message: ${room}")
}

func TestEventsHaveTheFormOfAWS(t *testing.T) {
	t.Parallel()
	d := withFlows(t, `[flow.f]
profile = "aws"
sql = "SELECT clientId, eventType FROM '$aws/events/presence/+/c'"
action = [{topic = "out"}]`)
	sub := d.connect("sub")
	sub.Subscribe("out", 1)
	_ = d.connect("c").Close()
	d.gets(sub, `out {"clientId":"c","eventType":"connected"}`,
		`out {"clientId":"c","eventType":"disconnected"}`)
}

func TestMessagesAreValidatedBeforeTheyAreRouted(t *testing.T) {
	t.Parallel()
	d := withFlows(t, `
schema.json = {type = "json", text = '{"required": ["n"]}'}
schema.avro = {type = "avro", text = '"int"'}
schema.proto = {type = "protobuf", text = 'syntax = "proto3"; message M { int32 n = 1; }'}
[validation]
a = {sql = "SELECT * FROM 'v/reject'", schema = "json"}
b = {sql = "SELECT * FROM 'v/drop'", schema = "avro", on_failure = "drop"}
c = {sql = "SELECT * FROM 'v/redirect'", schema = "proto", on_failure = "redirect"}
d = {sql = "SELECT * FROM 'v/tag' WHERE payload.n > 0", on_failure = "tag"}
e = {sql = "SELECT VALUE schema_decode('proto', payload) FROM 'v/end'", transform = true, on_failure = "disconnect"}
[flow.f]
sql = "SELECT validation, topic, payload FROM '$events/schema_validation_failed'"
action = [{topic = "told"}]`)
	sub, pub, told := d.connect("sub"), d.connect("pub"), d.connect("told")
	sub.Subscribe("v/#", 1)
	sub.Subscribe("$invalid/#", 1)
	told.Subscribe("told", 1)
	pub.Send(&mqtt.Publish{PacketID: 1, QoS: 1, Topic: []byte("v/reject"), Payload: []byte("{}")})
	if a := pub.Receive().(*mqtt.Ack); a.Reason != mqtt.PayloadFormatInvalid {
		t.Errorf("got %v", a.Reason)
	}
	d.gets(told, `told {"validation":"a","topic":"v/reject","payload":"{}"}`)
	d.shows("/validations", "missing property 'n'")
	for _, name := range []string{"v/drop", "v/redirect", "v/tag"} {
		pub.Publish(name, "bad", 1)
	}
	if p := d.gets(sub, "$invalid/v/redirect bad", "v/tag bad"); len(p.Properties.User) != 1 {
		t.Errorf("no tag: %+v", p.Properties)
	}
	pub.Publish("v/reject", `{"n":1}`, 1)
	pub.Publish("v/end", "\x08\x05", 1)
	d.gets(sub, `v/reject {"n":1}`, `v/end {"n":5}`)
	pub.Send(&mqtt.Publish{Topic: []byte("v/end"), Payload: []byte("bad")})
	if p := pub.Receive(); p.(*mqtt.Disconnect).Reason != 0x99 {
		t.Errorf("got %+v", p)
	}
}

func TestBirthsOfSparkplugAreKeptIfTheRulesAllowIt(t *testing.T) {
	t.Parallel()
	d := withFlows(t, "")
	pub := d.connect("pub")
	for name, kept := range map[string]bool{
		"spBv1.0/open/NBIRTH/n": true, "spBv1.0/open/DBIRTH/n/d": true,
		"spBv1.0/open/NDATA/n": false, "spBv1.0/closed/NBIRTH/n": false,
	} {
		pub.Publish(name, "birth", 1)
		if m := d.Broker().Retained().Get("$sparkplug/certificates/" + name); m != nil != kept {
			t.Errorf("%s: %v", name, m)
		}
	}
}
