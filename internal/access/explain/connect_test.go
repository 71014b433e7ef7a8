package explain

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

// TestExplainKnowsWhatRefusesAClientBeforeTheRules has configurations that let nobody else in.
func TestExplainKnowsWhatRefusesAClientBeforeTheRules(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	servertest.Write(t, filepath.Join(dir, "users"), "ann:"+servertest.SecretHash+"\n")
	servertest.Write(t, filepath.Join(dir, "rules"), "default allow\n")
	servertest.Write(t, filepath.Join(dir, "token"), "secret")
	users := "password_file " + dir + "/users\n"
	for _, c := range []struct {
		conf   string
		change func(*Question)
		want   string // the reason, option and limit; or that of an allowed client
	}{
		{
			"", func(q *Question) { q.Anonymous, q.Username = true, "" },
			"chain: anonymous clients are refused (allow_anonymous false)|allow_anonymous|false",
		},
		{"", nil, "chain: anonymous clients are refused (allow_anonymous false)|allow_anonymous|false"},
		{"allow_anonymous true\n", func(q *Question) { q.Anonymous, q.Username = true, "" }, "allowed"},
		{
			users, func(q *Question) { q.Anonymous, q.Username = true, "" },
			"password_file: no user name; chain: anonymous clients are refused " +
				"(allow_anonymous false)|allow_anonymous|false",
		},
		{users, nil, "allowed: password_file decides whether it can connect"},
		{
			users, func(q *Question) { q.Username = "bob" },
			"password_file: unknown user; chain: nobody knows the user||",
		},
		{
			users + "auth_jwt_secret_file " + dir + "/token\n",
			func(q *Question) { q.Username = "bob" },
			"allowed: jwt decides whether it can connect",
		},
		{
			users + "clientid_prefixes dev-\n", nil,
			"its client id begins otherwise (clientid_prefixes dev-)|clientid_prefixes|dev-",
		},
		{
			users + "accept_protocol_versions 3, 4\n", nil,
			"the listener refuses its version (accept_protocol_versions 3, 4)|" +
				"accept_protocol_versions|3, 4",
		},
		{
			users + "allow_zero_length_clientid false\n", func(q *Question) { q.ClientID = "" },
			"it has no client id (allow_zero_length_clientid false)|allow_zero_length_clientid|false",
		},
		{
			"allow_anonymous true\nuse_username_as_clientid true\n",
			func(q *Question) { q.Anonymous, q.Username = true, "" },
			"it has no user name (use_username_as_clientid true)|use_username_as_clientid|true",
		},
		{
			users + "max_qos 1\n", func(q *Question) { q.Action, q.Topic, q.QoS = "publish", "a", 2 },
			"a message at QoS 2 (max_qos 1)|max_qos|1",
		},
		{
			users + "message_size_limit 9\n",
			func(q *Question) { q.Action, q.Topic, q.Size = "publish", "a", 10 },
			"a payload of 10 bytes (message_size_limit 9)|message_size_limit|9",
		},
		{
			users + "retain_available false\n",
			func(q *Question) { q.Action, q.Topic, q.Retain = "will", "a", true },
			"a message with the retain flag (retain_available false)|retain_available|false",
		},
		{
			"", func(q *Question) { q.Action, q.Topic = "publish", "a" },
			"allowed: it cannot connect: chain: anonymous clients are refused (allow_anonymous false)",
		},
	} {
		cfg, err := config.Parse("unio.conf", strings.NewReader("listener 1883\nrules_file "+dir+
			"/rules\n"+c.conf))
		if err != nil {
			t.Fatal(err)
		}
		q := Question{Action: "connect", ClientID: "c", Username: "ann", Version: mqtt.V5}
		if c.change != nil {
			c.change(&q)
		}
		a, err := Explain(cfg, q)
		if err != nil {
			t.Errorf("%s: %v", c.conf, err)
			continue
		}
		got := strings.Join([]string{a.Reason, a.Option, a.Limit}, "|")
		if a.Allow {
			got = strings.TrimSuffix("allowed: "+a.Login, ": ")
		}
		if got != c.want {
			t.Errorf("%sgot  %s\nwant %s", c.conf, got, c.want)
		}
	}
}

func TestExplainKnowsTheNamesOfACertificate(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	servertest.Write(t, filepath.Join(dir, "rules"), "allow publish topic=%u/%c\n")
	cfg, err := config.Parse("unio.conf", strings.NewReader("listener 1883\nrules_file "+dir+
		"/rules\n"))
	if err != nil {
		t.Fatal(err)
	}
	l := &cfg.Listeners[0]
	l.TLS.RequireCertificate, l.IdentityAsUsername, l.UsernameAsClientID = true, true, true
	q := Question{
		Action: "publish", Topic: "ann/ann", ClientID: "c", Anonymous: true, Version: mqtt.V5,
		CommonName: "ann",
	}
	a, err := Explain(cfg, q)
	if err != nil || !a.Allow || a.Username != "ann" || a.Client != "ann" || a.Login != "" {
		t.Errorf("%+v, %v", a, err)
	}
	q.CommonName = ""
	if a, err = Explain(cfg, q); err != nil || a.Allow ||
		!strings.Contains(a.Login, "it shows no certificate (require_certificate true)") {
		t.Errorf("%+v, %v", a, err)
	}
}
