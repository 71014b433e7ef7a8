package integration_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// viewers may ask for these, although they are not GET. They change nothing.
var harmless = map[string]bool{}

// byToken has the operations that need the token of a setup link instead of an account.
var byToken = map[string]bool{"setup": true, "setup-plan": true, "setup-broker": true}

// TestEachOperationNeedsItsScope asks for every operation without an account, as a viewer, and with
// a key that has all scopes but the one that it needs.
func TestEachOperationNeedsItsScope(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	all, _ := d.describe()
	if len(all) < 15 {
		t.Fatalf("only %d operations are described", len(all))
	}
	viewer := d.key("clients:read")
	keys := map[string]string{}
	for _, o := range all {
		if o.Scope == "" {
			if o.method != "get" && !strings.HasPrefix(o.path, "/api/v1/log") && !byToken[o.ID] {
				t.Errorf("everybody may %s", o.ID)
			}
			continue
		}
		path := strings.TrimPrefix(strings.ReplaceAll(o.path, "{id}", "x"), "/api/v1")
		if o.Scope != string(accounts.ReadClients) {
			d.refused(viewer, strings.ToUpper(o.method), path, "not_allowed")
		} else if o.method != "get" && !harmless[o.ID] {
			t.Errorf("a viewer may %s", o.ID)
		}
		if o.Scope == string(accounts.ManageAccounts) {
			continue
		}
		if keys[o.Scope] == "" {
			var others []string
			for _, s := range accounts.Admin.Scopes() {
				if string(s) != o.Scope && s != accounts.ManageAccounts {
					others = append(others, string(s))
				}
			}
			var k struct{ Secret string }
			d.do("POST", "/keys", map[string]any{"name": o.Scope, "scopes": others}, &k)
			keys[o.Scope] = k.Secret
		}
		d.refused(d.client(keys[o.Scope]), strings.ToUpper(o.method), path, "not_allowed")
	}
}

// nasty are values that clients and topics may have, and values that nothing accepts.
var nasty = []string{
	"", "a", "a/b", "%", "%2e", "#", "+", "a/#", "$share/g/a", "a\nb", "\x00", "../..", "ä",
	"\xff", "0", "-1", "1e99", "99999999999999999999", "true", "null", "[]", "2026-01-01T00:00:00Z",
	"10.0.0.0/8", strings.Repeat("x", 65536),
}

// TestNoRequestIsAnErrorOfTheBroker sends each operation requests that fit its description more or
// less. No answer may have a status of 500 or above, and each must be as described.
func TestNoRequestIsAnErrorOfTheBroker(t *testing.T) {
	t.Parallel()
	d := start(t, func(c *config.Config) { c.Things = true })
	conn := d.connect("a")
	conn.Subscribe("a/#", 1)
	all, schemas := d.describe()
	f := &fuzzer{rand.New(rand.NewPCG(1, 0)), schemas}
	client := &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", d.socket)
		},
	}}
	for _, o := range all {
		for range testenv.Size(8, 40) {
			r := f.request(t, &o)
			a, err := client.Do(r)
			if err != nil {
				t.Fatalf("%s %s: %v", r.Method, r.URL, err)
			}
			if a.StatusCode >= 500 {
				t.Errorf("%s %.200s: status %d", r.Method, r.URL, a.StatusCode)
			}
			checkAnswer(t, &o, schemas, a)
			_ = a.Body.Close()
		}
	}
}

type fuzzer struct {
	*rand.Rand
	schemas map[string]schema
}

func (f *fuzzer) request(t *testing.T, o *operation) *http.Request {
	t.Helper()
	path, query := o.path, url.Values{}
	for _, p := range o.Parameters {
		value := fmt.Sprint(f.value(&p.Schema))
		switch {
		case p.In == "path":
			path = strings.ReplaceAll(path, "{"+p.Name+"}", url.PathEscape(value+"x"))
		case p.In == "query" && f.IntN(3) > 0 && len(value) < 9000: // headers have a limit
			query.Set(p.Name, value)
		}
	}
	var body []byte
	if c, ok := o.RequestBody.Content["application/json"]; ok {
		body, _ = json.Marshal(f.value(&c.Schema)) // some values cannot be in JSON
	}
	r, err := http.NewRequestWithContext(t.Context(), strings.ToUpper(o.method),
		"http://unio"+path+"?"+query.Encode(), bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	return r
}

// value returns a value that a schema describes or, now and then, another one.
func (f *fuzzer) value(s *schema) any {
	if s.Ref != "" {
		found := f.schemas[s.Ref[strings.LastIndex(s.Ref, "/")+1:]]
		s = &found
	}
	if f.IntN(20) == 0 {
		return nasty[f.IntN(len(nasty))]
	}
	switch {
	case len(s.Enum) > 0:
		return s.Enum[f.IntN(len(s.Enum))]
	case s.Type == "object" || s.Properties != nil:
		all := map[string]any{}
		for name, p := range s.Properties {
			if f.IntN(10) > 0 {
				all[name] = f.value(&p)
			}
		}
		return all
	case s.Items != nil:
		return []any{f.value(s.Items)}
	case s.Type == "integer" || s.Type == "number":
		return f.IntN(300) - 1
	case s.Type == "boolean":
		return f.IntN(2) == 0
	}
	return nasty[f.IntN(len(nasty))]
}
