package integration_test

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/observe/trace"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// The clients of two tenants have the same id on one node, and the operator asks another.
func TestTheOperatorOfATenantKeepsToItOnAllMachines(t *testing.T) {
	t.Parallel()
	a, b, c := three(t, "tenant_from user:@")
	for _, name := range []string{"acme", "zebra"} {
		a.do("POST", "/tenants", map[string]any{"name": name}, nil)
		a.do("PUT", "/tenants/"+name+"/users/ann", map[string]any{"password": "secret"}, nil)
	}
	var key struct{ Secret string }
	a.do("POST", "/keys", map[string]any{
		"name": "k", "tenant": "acme", "scopes": []string{"trace", "clients:read"},
	}, &key)
	own, err := client.New(client.Options{Socket: filepath.Join(b.dir, "admin"), Key: key.Secret})
	if err != nil {
		t.Fatal(err)
	}
	var info trace.Info
	testenv.Eventually(t, func() error {
		return own.Do(t.Context(), "POST", "/traces", nil, map[string]any{"client": "x"}, &info)
	})
	conns := map[string]*servertest.Client{}
	for _, name := range []string{"acme", "zebra"} {
		conn, _ := servertest.Connect(t, c.Addrs()[0], mqtt.Connect{
			Version: mqtt.V5, ClientID: "x", CleanStart: true, Username: "ann@" + name,
			HasUsername: true, Password: []byte("secret"), HasPassword: true,
		})
		conn.Subscribe(name+"-filter", 0)
		conns[name] = conn
	}
	foreign := regexp.MustCompile(`zebra|\$tenant|"(node|listener|mount_point)"`)
	for address, want := range map[string]string{
		"/clients": `"total":1,`, "/client?id=x": "acme-filter", "/top": `"id":"x"`,
		"/subscriptions": "acme-filter",
		"/subscriptions/clients?filter=acme-filter": `"client":"x"`,
		"/topics": "acme-topic", "/topics/find?text=topic": "acme-topic", "/retained": "acme-topic",
		"/traces": `"client":"x"`, fmt.Sprintf("/traces/%d/records?format=json", info.ID): "acme-topic",
	} {
		u, _ := url.Parse(address)
		testenv.Eventually(t, func() error {
			for name, conn := range conns {
				_ = conn.PublishPacket(mqtt.Publish{
					Topic: []byte(name + "-topic"), Payload: []byte("1"), QoS: 1, Retain: true,
				})
			}
			answer, err := own.Open(t.Context(), "GET", u.Path, u.Query(), nil)
			if err != nil {
				return err
			}
			defer answer.Close()
			text, err := io.ReadAll(answer)
			if foreign.Match(text) {
				t.Fatalf("%s shows %s", address, text)
			}
			if !strings.Contains(string(text), want) {
				return fmt.Errorf("%s lacks %s: %s", address, want, text)
			}
			return err
		})
	}
	records, err := own.Open(t.Context(), "GET", fmt.Sprintf("/traces/%d/records", info.ID),
		url.Values{"follow": {"true"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = records.Close() }()
	a.do("PATCH", "/tenants/acme", map[string]any{"state": "suspended"}, nil)
	if _, err := io.Copy(io.Discard, records); err == nil {
		t.Error("the records have ended as if they were complete")
	}
	c.do("DELETE", "/tenants/acme", nil, nil)
	testenv.Until(t, "the key and the trace are deleted", func() bool {
		p, ok := errors.AsType[*client.Problem](own.Do(t.Context(), "GET", "/me", nil, nil, nil))
		return ok && p.Code == "unknown_key" && !strings.Contains(a.text("/traces"), "acme")
	})
}
