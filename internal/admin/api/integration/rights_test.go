package integration_test

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// What the broker of startMarked has in all payloads, and in all secrets.
const markedPayload, markedSecret = "PAYLOADMARK1", "SECRETMARK"

// payloadMark matches markedPayload, also in Base64.
var payloadMark = regexp.MustCompile(markedPayload + "|" +
	base64.StdEncoding.EncodeToString([]byte(markedPayload)))

const markedConfig = `persistence true
persistence_location DIR
log_dest file DIR/log
flow_file DIR/flows
auth_sql_query x
auth_sql_url postgres://ann@TARGET/db?sslmode=disable&password=SECRET
auth_http_url http://TARGET/refuse?SECRET
allow_anonymous true
auth_chain password_file
password_file DIR/passwd
connection b
address TARGET
topic bridged
remote_username ann
remote_password SECRET
bridge_protocol websockets
bridge_websockets_path /mqtt?token=SECRET
`

const markedFlows = `
[connector.refuse]
type = "http"
url = "http://TARGET/refuse?key=SECRET"
[connector.busy]
type = "http"
url = "http://TARGET/busy?key=SECRET"
[flow.1]
sql = 'SELECT payload FROM "1"'
action = [{connector = "refuse"}, {connector = "busy"}]
[validation.v]
sql = 'SELECT * FROM "invalid" WHERE int(payload) > 1'
`

// startMarked starts a broker that has a payload and a secret wherever it can keep one. Its client,
// topic, flow and trace are all named 1. The targets of the flow quote what they get. moreConfig
// and moreFlows are added to its files.
func startMarked(t *testing.T, moreConfig, moreFlows string) *desk {
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if r.URL.Path == "/busy" {
			http.Error(w, string(body), http.StatusServiceUnavailable)
		} else {
			http.Error(w, "bad: "+string(body[:min(len(body), 40)]), http.StatusBadRequest)
		}
	}))
	t.Cleanup(target.Close)
	dir := t.TempDir()
	fill := strings.NewReplacer("DIR", dir, "SECRET", markedSecret,
		"TARGET", target.Listener.Addr().String()).Replace
	servertest.Write(t, filepath.Join(dir, "flows"), fill(markedFlows+moreFlows))
	servertest.Write(t, filepath.Join(dir, "passwd"), "ann:"+servertest.SecretHash+"\n")
	cfg := servertest.Configure(t, fill(markedConfig+moreConfig))
	log, err := unio.OpenLog(cfg.Log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Close() })
	d := startWith(t, cfg, log.Logger, nil)
	d.do("POST", "/traces", map[string]any{"client": "1", "payload": 100}, nil)
	d.do("GET", "/topics", nil, nil) // the tree begins to keep the last values
	c := d.connect("1")
	c.Subscribe("1", 1)
	_ = d.connect("pub").PublishPacket(mqtt.Publish{
		Topic: []byte("1"), Payload: []byte(markedPayload), QoS: 1, Retain: true,
	})
	c.Message()
	c.Publish("invalid", markedPayload, 1)
	d.shows("/flows", `"last_failure":"`)
	d.shows("/flows", `"cause":"`)
	d.shows("/logs", markedPayload)
	return d
}

// keyWithout makes a key with all scopes but one, and returns its id and its secret.
func (d *desk) keyWithout(scope accounts.Scope) (id, secret string) {
	d.t.Helper()
	scopes := slices.DeleteFunc(accounts.Admin.Scopes(),
		func(s accounts.Scope) bool { return s == scope || s == accounts.ManageAccounts })
	var k struct{ ID, Secret string }
	d.do("POST", "/keys", map[string]any{"name": "but " + scope, "scopes": scopes}, &k)
	return k.ID, k.Secret
}

// begin sends the head of a request with a key, and returns what comes back.
func (d *desk) begin(key, method, path string, headers ...string) (net.Conn, *bufio.Reader) {
	d.t.Helper()
	c, err := net.Dial("unix", d.socket)
	if err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(func() { _ = c.Close() })
	fmt.Fprintf(c, "%s %s HTTP/1.1\r\nHost: unio\r\nAuthorization: Bearer %s\r\n%s\r\n",
		strings.ToUpper(method), path, key, strings.Join(append(headers, ""), "\r\n"))
	return c, bufio.NewReader(c)
}

func (d *desk) response(r *bufio.Reader) *http.Response {
	d.t.Helper()
	a, err := http.ReadResponse(r, nil)
	if err != nil {
		d.t.Fatal(err)
	}
	return a
}

// read returns the answer to a request without a body.
func (d *desk) read(key, method, path string) (status int, body string) {
	d.t.Helper()
	c, r := d.begin(key, method, path)
	defer c.Close()
	a := d.response(r)
	defer a.Body.Close()
	text, err := io.ReadAll(a.Body)
	if err != nil {
		d.t.Fatal(err)
	}
	return a.StatusCode, string(text)
}

// url returns the path of an operation, with 1 for all that it needs.
func (o *operation) url() string {
	path := strings.NewReplacer("{id}", "1", "{kind}", "clients").Replace(o.path) + "?"
	for _, p := range o.Parameters {
		if p.In == "query" && p.Required {
			path += p.Name + "=1&"
		}
	}
	return strings.TrimRight(path, "?&")
}

// TestEachOperationKeepsToItsRights goes through the description of the API, and the routes that
// are no operations.
func TestEachOperationKeepsToItsRights(t *testing.T) {
	t.Parallel()
	d := startMarked(t, "otlp_endpoint http://ann:SECRET@TARGET/refuse?key=SECRET\n", "")
	all, _ := d.describe()
	all = slices.DeleteFunc(all, func(o operation) bool {
		return o.Scope == "" || o.Scope == string(accounts.ManageAccounts) // no key may
	})
	d.showsNoMarks(all)
	d.endsWithTheKey(all)
	d.recordsEverything(all)
}

// showsNoMarks expects that no answer has a secret, and none has a payload without payloads:read.
func (d *desk) showsNoMarks(all []operation) {
	paths := []string{
		"/metrics", "/metrics/clients?client=1", "/api/v1/traces/1/records?format=json",
		"/api/v1/traces/1/records", "/api/v1/traces/1/records?format=pcapng", "/api/v1/backup",
	}
	for _, o := range all {
		if o.method == "get" && o.ID != "trace-flow" { // it needs payloads:read, and waits
			paths = append(paths, o.url())
		}
	}
	_, whole := d.keyWithout("")
	_, blind := d.keyWithout(accounts.ReadPayloads)
	shown := 0
	for _, path := range paths {
		_, body := d.read(whole, "GET", path)
		if i := strings.Index(body, markedSecret); i >= 0 {
			d.t.Errorf("%s shows a secret: %s", path, body[max(i-200, 0):i])
		}
		if payloadMark.MatchString(body) {
			shown++
		}
		if _, body := d.read(blind, "GET", path); payloadMark.MatchString(body) {
			d.t.Errorf("%s shows a payload: %.1000q", path, body)
		}
	}
	if shown < 8 {
		d.t.Errorf("only %d answers have a payload for those who may read it", shown)
	}
}

// endsWithTheKey deletes the key of streams, and of each request that waits for its body.
func (d *desk) endsWithTheKey(all []operation) {
	id, key := d.keyWithout("")
	var streams []io.ReadCloser
	for _, path := range []string{
		"/events?topics=stats,tap:%23,trace:1", "/traces/1/records?follow=true",
	} {
		_, r := d.begin(key, "GET", "/api/v1"+path)
		answer := d.response(r)
		defer answer.Body.Close()
		streams = append(streams, answer.Body)
	}
	visitor, _ := d.visit("", "", "Authorization", "Bearer "+key)
	visitor.Connect(mqtt.Connect{CleanStart: true, ClientID: "visitor"})
	const body = `{"topic":"late"}`
	wait := func(method, path string) (net.Conn, *bufio.Reader) {
		c, r := d.begin(key, method, path, "Content-Type: application/json",
			fmt.Sprint("Content-Length: ", len(body)), "Expect: 100-continue")
		if a := d.response(r); a.Body.Close() != nil || a.StatusCode != http.StatusContinue {
			d.t.Fatalf("%s: %s", path, a.Status)
		}
		return c, r
	}
	waiting := map[string]*bufio.Reader{}
	for _, o := range all {
		if len(o.RequestBody.Content) > 0 {
			_, waiting[o.ID] = wait(o.method, o.url())
		}
	}
	late, answer := wait("POST", "/api/v1/publish")
	d.do("DELETE", "/keys/"+id, nil, nil)
	_, _ = io.WriteString(late, body) // it may be closed already
	if line, _ := answer.ReadString('\n'); line != "" && !strings.Contains(line, " 401 ") {
		d.t.Errorf("a body that comes after the end of the key: %s", line)
	}
	for name, r := range waiting {
		if line, _ := r.ReadString('\n'); line != "" {
			d.t.Errorf("%s has gone on until %s", name, line)
		}
	}
	for i, s := range streams {
		if _, err := io.Copy(io.Discard, s); err == nil {
			d.t.Errorf("stream %d has ended as if it were complete", i)
		}
		_ = s.Close()
	}
	if p, err := visitor.TryReceive(); err == nil && p.(*mqtt.Disconnect).Reason == mqtt.Success {
		d.t.Errorf("the visitor got %v", p)
	}
}

// recordsEverything expects a record of each request that is no mere question, and of each backup.
func (d *desk) recordsEverything(all []operation) {
	want := map[string]int{}
	for _, o := range all {
		if o.method != "get" {
			_, key := d.keyWithout(accounts.Scope(o.Scope))
			d.read(key, o.method, o.url())
			want[o.ID+" but "+o.Scope] = http.StatusForbidden
		}
	}
	for scope, status := range map[accounts.Scope]int{
		accounts.WriteConfig: 403, accounts.ReadPayloads: 403, accounts.WriteFlows: 403,
		accounts.Trace: 200,
	} {
		_, key := d.keyWithout(scope)
		d.read(key, "GET", "/api/v1/backup")
		want["backup but "+string(scope)] = status
	}
	var audit struct {
		Items []struct {
			Operator, Operation string
			Status              int
		}
	}
	d.do("GET", "/audit", nil, &audit, "limit", "1000")
	for _, r := range audit.Items {
		_, key, _ := strings.Cut(r.Operator, "/")
		if name := r.Operation + " " + key; want[name] == r.Status {
			delete(want, name)
		}
	}
	if len(want) > 0 {
		d.t.Errorf("there is no record of %v", want)
	}
}

// validate returns the answer about a configuration.
func (d *desk) validate(text string) string {
	d.t.Helper()
	var answer json.RawMessage
	d.do("POST", "/config/validate", map[string]string{"text": text}, &answer)
	return string(answer)
}

func TestValidationQuotesNoFileOfTheHost(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file, own := filepath.Join(dir, "secret.conf"), filepath.Join(dir, "acl")
	servertest.Write(t, own, "topic #\n")
	d := startWith(t, servertest.Configure(t, "acl_file "+own, "pid_file "+file), nil, nil)
	texts := []string{
		"include_dir DIR", "persistence true\npersistence_location DIR",
		"\ufeff \tacl_file\t FILE\r", "listener 1\npsk_hint x\npsk_file FILE",
		"plugin mosquitto_acl_file.so\nauth_opt_acl_file FILE",
		"plugin mosquitto_dynamic_security.so\nplugin_opt_config_file FILE",
		"auth_sql_query x\nauth_sql_url postgres://localhost/#?service=x&servicefile=FILE",
	}
	chosen := len(texts)
	for _, o := range config.Options() {
		if o.Kind == config.Text && o.Scope != config.PerBridge {
			texts = append(texts, o.Name+" FILE")
		}
	}
	paths := strings.NewReplacer("FILE", file, "DIR", dir)
	for _, content := range []string{
		"MARK\nMARK:1\nMARK:1\n", "acl_file /MARK\nmax_qos 1 MARK\n", "[x]\nport=MARK\n[MARK]\n",
		`{"users":[{"name":"MARK"}],"clients":[{"username":"MARK","roles":[{"rolename":"MARK"}]}]}`,
	} {
		content = strings.ReplaceAll(content, "MARK", markedSecret)
		servertest.Write(t, file, content)
		servertest.Write(t, filepath.Join(dir, "admin.json"), content)
		for _, text := range texts {
			if answer := d.validate(paths.Replace(text)); strings.Contains(answer, markedSecret) {
				t.Errorf("%q: %s", text, answer)
			}
		}
		texts = texts[:testenv.Size(chosen, len(texts))] // quick: all options only once
	}
	servertest.Write(t, own, "tpoic #\n")
	large := filepath.Join(dir, "large")
	servertest.Write(t, large, "")
	if os.Truncate(large, 17<<20) != nil {
		t.Fatal("no large file")
	}
	for _, e := range [][2]string{
		{"acl_file " + own + "\nrules_file FILE", "tpoic"},
		{"rules_file FILE", `"ok":false`},
		{"rules_file FILE", `secret.conf","line":1`},
		{"rules_file FILE\nmax_qos three", "three"},
		{"rules_file FILE\nauth_redis_url nonsense", "redis://"},
		{"rules_file FILE.none", "no such file"},
		{"rules_file " + large, "larger than 16777216"},
		{"flow_file " + large, "larger than 1048576"},
	} {
		if answer := d.validate(paths.Replace(e[0])); !strings.Contains(answer, e[1]) {
			t.Errorf("%q: %s, want %s", e[0], answer, e[1])
		}
	}
	d.shows("/audit", `"files":"`+large)
}

func TestClientsAndOperatorsAreBannedApart(t *testing.T) {
	t.Parallel()
	users := filepath.Join(t.TempDir(), "passwd")
	servertest.Write(t, users, "ann:"+servertest.SecretHash+"\n")
	cfg := servertest.Configure(t, "password_file "+users, "auth_ban_attempts 2")
	d := startWith(t, cfg, nil, nil)
	d.do("POST", "/accounts",
		map[string]string{"name": "ann", "password": "annannann", "role": "admin"}, nil)
	logIn := func(password string) error {
		return d.operator.Do(t.Context(), "POST", "/login", nil,
			map[string]string{"name": "ann", "password": password}, nil)
	}
	lift := func(admin bool) {
		t.Helper()
		var bans struct {
			Items []struct {
				ID    string
				Admin bool
			}
		}
		d.do("GET", "/bans", nil, &bans)
		if len(bans.Items) != 1 || bans.Items[0].Admin != admin {
			t.Fatalf("the bans are %+v", bans)
		}
		d.do("DELETE", "/bans/"+bans.Items[0].ID, nil, nil)
	}
	for _, guess := range []string{"one", "two"} {
		if _, code := servertest.Login(t, d, "ann", guess); code == mqtt.Success {
			t.Fatal("a guess is right")
		}
	}
	if err := logIn("annannann"); err != nil {
		t.Errorf("guesses of a client lock the operator out: %v", err)
	}
	lift(false)
	for _, guess := range []string{"one", "two"} {
		_ = logIn(guess)
		if _, code := servertest.Login(t, d, "ann", "secret"); code != mqtt.Success {
			t.Errorf("guesses at the console lock the client out: %v", code)
		}
	}
	if logIn("annannann") == nil {
		t.Error("the login of a client has reset the count of the operator")
	}
	lift(true)
}

func TestOneViewerLeavesStreamsToOthers(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	_, key := d.keyWithout("")
	for i := range 65 {
		_, r := d.begin(key, "GET", "/api/v1/events?topics=timeline")
		if line, _ := r.ReadString('\n'); strings.Contains(line, " 200 ") != (i < 64) {
			t.Fatalf("stream %d: %s", i, line)
		}
	}
	d.watch("topics", "timeline")
}
