package integration_test

import (
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/pki"
)

func far(address string, options ...string) bridge.Definition {
	d := bridge.Definition{
		Options: map[string]string{"address": address, "restart_timeout": "1"},
		Topics:  []string{"up/# out 1"},
	}
	for pair := range slices.Chunk(options, 2) {
		d.Options[pair[0]] = pair[1]
	}
	return d
}

// rejects checks that a PUT fails with a text.
func (d *desk) rejects(path string, body any, want string) {
	d.t.Helper()
	err := d.operator.Do(d.t.Context(), "PUT", path, nil, body, nil)
	if err == nil || !strings.Contains(err.Error(), want) {
		d.t.Errorf("%s: got %v, want %q", path, err, want)
	}
}

func allowLoopback(cfg *config.Config) { cfg.FlowAllowHosts = []string{"127.0.0.1"} }

func TestABridgeOfTheAPIIsConfined(t *testing.T) {
	t.Parallel()
	d := start(t, allowLoopback)
	for want, option := range map[string][]string{
		"flow_allow_hosts 127.0.0.2":         {"address", "127.0.0.1:1 127.0.0.2:1"},
		"bridge_cafile: expected no file":    {"bridge_cafile", "ca.crt"},
		"bridge_capath: expected no file":    {"bridge_capath", "certs"},
		"expected an option of a bridge":     {"include_dir", "conf.d"},
		"remote_username: expected one line": {"remote_username", "a\ninclude_dir conf.d"},
		"expected the name remote_password":  {"password", "in plain text"},
		"local_clientid: only":               {"local_clientid", "sensor"},
		"bridge_alpn: has no effect":         {"bridge_alpn", "mqtt"},
		"ca_pem: ":                           {"ca_pem", "nonsense"},
		"the private key belongs in key_pem": {"ca_pem", "-----BEGIN PRIVATE KEY-----"},
	} {
		d.rejects("/bridges/b", far("127.0.0.1:1", option...), want)
	}
	b := far("127.0.0.1:1")
	for _, line := range []string{"a up", "a\nlistener 1", "# in 1 $CONTROL/ x/"} {
		b.Topics = []string{line}
		d.rejects("/bridges/b", b, "topic: ")
	}
	d.refused(d.key("config:write"), "DELETE", "/bridges/b", "not_allowed")

	b = far("127.0.0.1:1", "remote_username", "ann", "remote_password", "t0ps3cr3t")
	d.do("PUT", "/bridges/b", b, nil)
	var all map[string]bridge.Definition
	d.do("GET", "/bridge-definitions", nil, &all)
	if text := fmt.Sprint(all, d.export()); strings.Contains(text, "t0ps3cr3t") {
		t.Errorf("the secret is shown: %s", text)
	}
	b = all["b"]
	b.Topics = []string{"other out"}
	d.do("PUT", "/bridges/b", b, nil)
	b.Options["address"] = "127.0.0.1:2"
	d.rejects("/bridges/b", b, "remote_password: enter it again")

	if err := d.Reload(servertest.OnSockets(t, "mqtt")); err != nil {
		t.Fatal(err)
	}
	d.awaitProblem("bridge", "error", "unless flow_allow_hosts has it")
}

// withClientCertificates starts a broker that wants one, and returns a bridge to it.
func withClientCertificates(t *testing.T) (*desk, bridge.Definition) {
	t.Helper()
	pair, err := pki.Issue(&x509.Certificate{
		IsCA: true, BasicConstraintsValid: true, IPAddresses: []net.IP{{127, 0, 0, 1}},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	key, err := pair.KeyPEM()
	if err != nil {
		t.Fatal(err)
	}
	cert, dir, port := string(pair.CertPEM()), t.TempDir(), testenv.FreePort(t)
	testenv.WriteFile(t, dir+"/crt", cert)
	testenv.WriteFile(t, dir+"/key", key)
	return start(t, func(cfg *config.Config) {
			l := cfg.Listeners[0]
			l.Path, l.Address, l.Port = "", "127.0.0.1", uint16(port)
			l.TLS.RequireCertificate = true
			l.TLS.CAFile, l.TLS.CertFile, l.TLS.KeyFile = dir+"/crt", dir+"/crt", dir+"/key"
			cfg.Listeners = append(cfg.Listeners, l)
		}), far(fmt.Sprint("127.0.0.1:", port),
			"ca_pem", cert, "cert_pem", cert, "key_pem", string(key))
}

func TestABridgeQueuesWhileItsKeyIsLost(t *testing.T) {
	t.Parallel()
	remote, b := withClientCertificates(t)
	sub, dir := remote.connect("sub"), t.TempDir()
	sub.Subscribe("up/#", 0)
	stored := func(cfg *config.Config) {
		allowLoopback(cfg)
		cfg.Persistence, cfg.PersistenceLocation = true, dir
	}
	t.Run("made", func(t *testing.T) {
		d := start(t, stored)
		var r bridge.Report
		d.do("POST", "/bridges/b/test-draft", b, &r)
		if !r.OK {
			t.Errorf("the test says\n%s", r.Steps)
		}
		d.do("PUT", "/bridges/b", b, nil)
	})
	key := testenv.ReadFile(t, dir+"/flow.key")
	testenv.WriteFile(t, dir+"/flow.key", "")
	d := start(t, stored)
	d.connect("pub").Publish("up/1", "waited", 1)
	d.awaitProblem("bridge", "error", "needs its secrets again")
	testenv.WriteFile(t, dir+"/flow.key", key)
	remote.gets(sub, "up/1 waited")
}

func TestABridgeKeepsItsQueueThroughChangesAndExport(t *testing.T) {
	t.Parallel()
	var cfg config.Config
	d := start(t, func(c *config.Config) {
		allowLoopback(c)
		cfg = *c
	})
	d.do("PUT", "/bridges/b", far("127.0.0.1:1"), nil)
	d.connect("pub").Publish("up/1", "x", 1)
	d.do("PUT", "/bridges/b",
		far("127.0.0.1:2", "remote_clientid", "other", "cleansession", "true"), nil)
	cfg.Bridges = servertest.Configure(t, d.export()["bridges.conf"]).Bridges
	if err := d.Reload(&cfg); err != nil {
		t.Fatal(err)
	}
	d.shows("/problems", "from the console is not active")
	d.do("DELETE", "/bridges/b", nil, nil)
	d.refused(d.operator, "DELETE", "/bridges/b", "in_file")
	d.shows("/bridges", `"queue":1,`)
}

func TestWhatABridgeDropsIsAProblemOfTheBridge(t *testing.T) {
	t.Parallel()
	_, b := withClientCertificates(t)
	d := start(t, allowLoopback)
	d.do("PUT", "/rules/console", api.ConsoleRules{Text: "allow write topic=#"}, nil)
	b.Options["local_username"] = "ann"
	d.do("PUT", "/bridges/denied", b, nil)
	d.do("PUT", "/bridges/full", far("127.0.0.1:1", "bridge_max_queued_messages", "1"), nil)
	if n := d.Broker().Stats().Mailboxes; n != 2 {
		t.Errorf("%d mailboxes", n)
	}
	for range 2 {
		d.connect("pub").Publish("up/1", "", 1)
	}
	d.shows("/problems", "see local_username")
	b.Options["keepalive_interval"] = "30"
	d.do("PUT", "/bridges/denied", b, nil)
	d.shows("/problems", "see local_username")
	d.shows("/problems", "the queue of the bridge or flow is full")
}

func TestAQueuedMessageKeepsThePrefixOfARemovedLine(t *testing.T) {
	t.Parallel()
	remote, b := withClientCertificates(t)
	sub, d, down := remote.connect("sub"), start(t, allowLoopback), far("127.0.0.1:1")
	sub.Subscribe("#", 0)
	down.Topics = []string{`old/# out 1 "" site/`}
	d.do("PUT", "/bridges/b", down, nil)
	d.connect("pub").Publish("old/1", "x", 1)
	d.do("PUT", "/bridges/b", b, nil)
	remote.gets(sub, "site/old/1 x")
	d.do("DELETE", "/bridges/b", nil, nil)
	for m := range d.Broker().Retained().Match("$SYS/broker/connection/#", "") {
		t.Errorf("%s is left", m.Topic)
	}
}

func TestBrokenCertificateFilesAreAProblemUntilTheyAreMended(t *testing.T) {
	t.Parallel()
	_, b := withClientCertificates(t)
	pem := b.Options["cert_pem"] + b.Options["key_pem"]
	path := testenv.WriteFile(t, t.TempDir()+"/pem", pem)
	d := start(t, func(cfg *config.Config) {
		l := cfg.Listeners[0]
		l.Path, l.Address, l.Port = "", "127.0.0.1", uint16(testenv.FreePort(t))
		l.TLS.CertFile, l.TLS.KeyFile = path, path
		cfg.Listeners = append(cfg.Listeners, l)
	})
	testenv.WriteFile(t, path, "junk")
	d.awaitProblem("settings", api.SeverityWarning, "TLS files were not loaded")
	testenv.WriteFile(t, path, pem)
	testenv.Until(t, "it is gone", func() bool { return len(d.problems("settings")) == 0 })
}
