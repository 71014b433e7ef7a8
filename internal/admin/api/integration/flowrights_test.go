package integration_test

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	adminclient "github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/store"
)

// fails expects that the broker refuses a request with a text.
func (d *desk) fails(method, path, body, want string) {
	d.t.Helper()
	err := d.operator.Do(d.t.Context(), method, path, nil, json.RawMessage(body), nil)
	if err == nil || !strings.Contains(err.Error(), want) {
		d.t.Errorf("%s: %v, want %s", body, err, want)
	}
}

func TestAFlowStaysBelowTheMountPointOfItsUser(t *testing.T) {
	t.Parallel()
	d := start(t, func(c *config.Config) {
		tenant := c.Listeners[0]
		tenant.Path, tenant.MountPoint = tenant.Path+"2", "acme/"
		for user, l := range map[string]*config.Listener{"joe": &c.Listeners[0], "ann": &tenant} {
			l.PasswordFile = filepath.Join(t.TempDir(), "passwd")
			servertest.Write(t, l.PasswordFile, user+":"+servertest.SecretHash+"\n")
		}
		c.Listeners = append(c.Listeners, tenant)
	})
	for from, to := range map[string]string{
		"other/#": "acme/out", "$events/client/connected": "acme/out", "acme/in": "out",
	} {
		d.fails("PUT", "/flows/f",
			`{"user":"ann","sql":"SELECT * FROM '`+from+`'","actions":[{"topic":"`+to+`"}]}`,
			"begins with its mount_point, acme/")
	}
	d.fails("PUT", "/flows/f",
		`{"user":"ann","sql":"SELECT * FROM 'acme/in'","actions":[{"topic":"acme/$SYS/x"}]}`,
		"may not publish")
	d.do("PUT", "/flows/f", flow.Definition{
		User: "ann", SQL: `SELECT topic FROM "+/in"`, Actions: []flow.Keys{{"topic": "acme/out"}},
	}, nil)
	sub, pub := d.connect("sub"), d.connect("pub")
	sub.Subscribe("acme/out", 1)
	pub.Publish("other/in", "x", 1)
	pub.Publish("acme/in", "x", 1)
	d.gets(sub, `acme/out {"topic":"acme/in"}`)
}

func TestNobodyForgesEventsOrLetters(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	d.setFlow("f", `SELECT topic FROM "$aws/events/thing/#"`, flow.Keys{"topic": "out"})
	for _, name := range []string{
		"$flow/retry/f/1", "$events/client/connected", "$aws/events/x", "$SYS/broker/version",
	} {
		d.fails("POST", "/publish", `{"topic":"`+name+`"}`, "only the broker")
	}
	d.fails("PUT", "/flows/g", `{"sql":"SELECT * FROM 'a'","actions":[{"topic":"$aws/events/x"}]}`,
		"may not publish")
	sub := d.connect("sub")
	sub.Subscribe("out", 1)
	d.connect("pub").Publish("$aws/events/thing/forged", "{}", 1)
	if err := d.Broker().Publish(&store.Message{
		Topic: "$aws/events/thing/bridged", QoS: 1, ClientID: "pub", Listener: broker.LinkListener,
	}); err != nil {
		t.Fatal(err)
	}
	d.gets(sub, `out {"topic":"$aws/events/thing/bridged"}`)
}

func TestAFlowWithoutAConfinedUserNeedsTheRightToReadPayloads(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	const rules = "allow read user=ann topic=in/#\ndeny read user=ann priority=-1\ndefault pass\n"
	d.do("PUT", "/rules/console", map[string]string{"text": rules}, nil)
	writer, reader := d.key("flows:write"), d.key("flows:write", "payloads:read")
	hook := flow.Keys{"type": "http", "url": "https://hooks.invalid/"}
	all := flow.Definition{SQL: `SELECT * FROM "in/#"`, Actions: []flow.Keys{{"connector": "hook"}}}
	ofAnn, ofNobody := all, all
	ofAnn.User, ofNobody.User = "ann", "made up"
	put := func(key *adminclient.Client, path string, body any, isAllowed bool) {
		t.Helper()
		err := key.Do(t.Context(), "PUT", path, nil, body, nil)
		isOtherError := err != nil && !strings.Contains(err.Error(), "payloads:read")
		if isAllowed != (err == nil) || isOtherError {
			t.Errorf("%s %+v: %v", path, body, err)
		}
	}
	put(writer, "/connectors/hook", hook, true)
	put(writer, "/flows/all", all, false)
	put(writer, "/flows/all", ofNobody, false)
	put(writer, "/flows/all", ofAnn, true)
	put(writer, "/connectors/hook", hook, true)
	put(reader, "/flows/all", all, true)
	put(writer, "/connectors/hook", hook, false)
	put(reader, "/connectors/hook", hook, true)
	redirect := flow.Keys{
		"sql": `SELECT * FROM "#" WHERE 1 = 2`, "on_failure": "redirect", "redirect_prefix": "in/",
	}
	put(writer, "/validations/v", redirect, false)
	put(reader, "/validations/v", redirect, true)
}
