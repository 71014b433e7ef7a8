package integration_test

import (
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/flow"
)

func TestDryRunsAndNewFlowsUseTheCertificatesOfSparkplug(t *testing.T) {
	t.Parallel()
	const (
		birth = "\x12\x07\x0a\x01t\x10\x01\x20\x03"        // the Int32 t has the alias 1
		data  = "\x12\x08\x10\x01\x50\xfb\xff\xff\xff\x0f" // the alias 1 is -5
		name  = "spBv1.0/open/NDATA/n"
		sql   = "FOREACH spb_decode(payload).metrics AS m DO m.name AS n, m.int_value AS v FROM '" +
			name + "'"
	)
	d := withFlows(t, "")
	sub, edge := d.connect("sub"), d.connect("edge")
	sub.Subscribe("out", 1)
	edge.Publish("spBv1.0/open/NBIRTH/n", birth, 1)
	var tried struct{ Items []flow.Step }
	d.do("POST", "/flow-sql/try",
		map[string]any{"sql": sql, "topic": name, "payload_base64": []byte(data)}, &tried)
	if got := strings.Join(tried.Items[0].Results, ""); got != `{"n":"t","v":-5}` {
		t.Errorf("%+v", tried)
	}
	d.setFlow("f", sql, flow.Keys{"topic": "out"})
	edge.Publish(name, data, 1)
	d.gets(sub, `out {"n":"t","v":-5}`)
}

func TestAConnectorCreatesATableAndRunsNothingElse(t *testing.T) {
	t.Parallel()
	database := filepath.Join(t.TempDir(), "db")
	d := withFlows(t, "connector.db = {type = 'sql', url = 'sqlite:"+database+"'}")
	d.do("PUT", "/connectors/web", flow.Keys{"type": "http", "url": "http://localhost"}, nil)
	const path, create = "/connectors/db/tables", `{"statement":"CREATE TABLE readings (id text)"}`
	d.do("POST", path, json.RawMessage(create), nil)
	d.fails("POST", path, `{"statement":"DROP TABLE readings"}`, "begins with CREATE TABLE")
	d.fails("POST", path, `{"statement":"CREATE TABLE b (c); DROP TABLE readings"}`, "multiple")
	d.fails("POST", path, create, "already exists")
	d.fails("POST", "/connectors/web/tables", create, "of the type sql")
	d.shows("/audit", "CREATE TABLE readings")
}

func TestATenantCreatesTablesOnlyThroughItsConnectorsAndAtItsHosts(t *testing.T) {
	t.Parallel()
	database := filepath.Join(t.TempDir(), "db")
	d := flowTenants(t, "connector.file = {type = 'sql', url = 'sqlite:"+database+"'}")
	keys := flow.Keys{"type": "sql", "url": "postgres://ann@127.0.0.2:1/db"}
	d.do("PUT", "/connectors/broker", keys, nil)
	for _, tenant := range []string{"acme", "zebra"} {
		d.do("PUT", "/connectors/"+tenant, keys, nil, "tenant", tenant)
	}
	const create = `{"statement":"CREATE TABLE t (id text)"}`
	for _, name := range []string{"file", "broker", "zebra", "zebra+zebra"} {
		d.asks("POST", "/connectors/"+name+"/tables", create, http.StatusNotFound)
	}
	d.asks("POST", "/connectors/acme/tables", create, http.StatusUnprocessableEntity,
		"unless tenant_allow_hosts has it")
}

func TestAConnectorTrustsTheCAThatItWasGiven(t *testing.T) {
	t.Parallel()
	web := httptest.NewTLSServer(nil)
	defer web.Close()
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw}))
	d := flowTenants(t, "")
	for text, want := range map[string]string{
		ca: "logged_in",
		"\ufeff" + strings.ReplaceAll(ca, "\n", " \r\n"): "logged_in",
		"":            "unknown authority",
		"/etc/ca.crt": "ca: expected a certificate",
	} {
		keys, _ := json.Marshal(flow.Keys{"type": "http", "url": web.URL, "ca": text})
		if _, got := d.send("POST", "/connector-test", string(keys)); !strings.Contains(got, want) {
			t.Errorf("%q: %s", text, got)
		}
	}
}
