//go:build e2e && unix

package listeners

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

const domain = "mqtt.example.org"

// authorityTools builds pebble, Let's Encrypt's small authority for tests, and its name server.
var authorityTools = sync.OnceValues(func() (folder string, err error) {
	folder = filepath.Dir(clitest.Binary)
	build := exec.Command("go", "build", "-ldflags", "-s -w", "-o", folder, "tool")
	build.Dir = "authority"
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the authority: %w\n%s", err, out)
	}
	return folder, nil
})

// acme is a running authority. It finds every domain at the same port of this machine.
type acme struct {
	t       *testing.T
	process *process
	env     []string // environment with which unio trusts the authority's web server
	lines   []string // configuration of the listener that gets its certificate from the authority
	port    int      // of that listener
	root    string   // path of the authority's root certificate
	pool    *x509.CertPool
}

// startACME starts an authority. Its certificates are valid for a given time.
func startACME(t *testing.T, lifetime time.Duration) *acme {
	t.Helper()
	testenv.Track(t, "authority")
	folder, err := authorityTools()
	if err != nil {
		t.Fatal(err)
	}
	p, dir := newPKI(t), t.TempDir()
	names, web, management := testenv.FreePort(t), testenv.FreePort(t), testenv.FreePort(t)
	a := &acme{
		t: t, port: testenv.FreePort(t), root: filepath.Join(dir, "root.pem"),
		env: []string{"SSL_CERT_FILE=" + p.ca.file},
	}
	start(t, filepath.Join(folder, "pebble-challtestsrv"), "-dnsserver",
		fmt.Sprintf("127.0.0.1:%d", names), "-defaultIPv4", "127.0.0.1", "-defaultIPv6", "",
		"-http01", "", "-https01", "", "-tlsalpn01", "", "-doh", "",
		"-management",
		fmt.Sprintf("127.0.0.1:%d", testenv.FreePort(t))).await("Starting management server")
	config, err := json.Marshal(map[string]any{"pebble": map[string]any{
		"listenAddress":           fmt.Sprintf("127.0.0.1:%d", web),
		"managementListenAddress": fmt.Sprintf("127.0.0.1:%d", management),
		"certificate":             p.server.file, "privateKey": p.server.pem,
		"httpPort":     testenv.FreePort(t),
		"tlsPort":      a.port,
		"keyAlgorithm": "ecdsa", "retryAfter": map[string]int{"authz": 1, "order": 1}, // seconds
		"profiles": map[string]any{"default": map[string]any{
			"description": "for tests", "validityPeriod": int(lifetime.Seconds()),
		}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	a.process = startWith(t, []string{"PEBBLE_VA_NOSLEEP=1"}, filepath.Join(folder, "pebble"),
		"-config", testenv.WriteFile(t, filepath.Join(dir, "pebble.json"), config), "-dnsserver",
		fmt.Sprintf("127.0.0.1:%d", names))
	a.process.await("ACME directory available")
	a.lines = []string{
		listen(a.port), "allow_anonymous true", "acme_domain " + domain,
		"acme_email ops@example.org",
		"acme_directory " + fmt.Sprintf("https://127.0.0.1:%d/dir", web),
		"acme_cache " + filepath.Join(dir, "cache"),
	}
	a.fetchRoot(p, management)
	return a
}

// fetchRoot fetches the root certificate that clients must trust.
func (a *acme) fetchRoot(p *certificates, management int) {
	a.t.Helper()
	web := &http.Client{
		Timeout: patience, Transport: &http.Transport{TLSClientConfig: p.clientConfig()},
	}
	defer web.CloseIdleConnections()
	var root []byte
	testenv.Eventually(a.t, func() error {
		answer, err := web.Get(fmt.Sprintf("https://localhost:%d/roots/0", management))
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		root, err = io.ReadAll(answer.Body)
		return err
	})
	testenv.WriteFile(a.t, a.root, root)
	a.pool = x509.NewCertPool()
	if !a.pool.AppendCertsFromPEM(root) {
		a.t.Fatalf("no certificate: %s", root)
	}
}

// startBroker starts a broker with the listener that gets its certificate from the authority.
func (a *acme) startBroker() *broker {
	a.t.Helper()
	return startCommand(a.t, func(c *exec.Cmd) { c.Env = append(os.Environ(), a.env...) },
		a.lines...)
}

// certificate returns the certificate that a new client gets, and checks it as a client does.
func (a *acme) certificate() *x509.Certificate {
	a.t.Helper()
	c := tls.Client(dial(a.t, a.port),
		&tls.Config{RootCAs: a.pool, ServerName: domain, NextProtos: []string{"mqtt"}})
	defer c.Close()
	if err := c.Handshake(); err != nil {
		a.t.Fatal(err)
	}
	return c.ConnectionState().PeerCertificates[0]
}

// The handshake of the first client obtains the certificate. Clients that do not name the server
// get it, too. After a restart the broker still has it, even if the authority cannot be reached.
func TestACMEObtainsTheCertificate(t *testing.T) {
	t.Parallel()
	a := startACME(t, 90*24*time.Hour)
	b := a.startBroker()
	first := a.certificate()
	if err := first.VerifyHostname(domain); err != nil {
		t.Error(err)
	}
	// the client connects by address, so it neither sends nor checks the server's name
	mosquitto(t, a.port, "--cafile", a.root, "--insecure").roundTrip()
	b.stop()
	a.process.Kill()
	a.startBroker()
	if got := a.certificate(); !got.Equal(first) {
		t.Errorf("after a restart there is certificate %v; want %v",
			got.SerialNumber, first.SerialNumber)
	}
	mosquitto(t, a.port, "--cafile", a.root, "--insecure").roundTrip()
}

// The broker renews a certificate when two thirds of its time are over. Connected clients stay.
func TestACMERenewsTheCertificate(t *testing.T) {
	t.Parallel()
	a := startACME(t, 30*time.Second) // a third of it is enough for a busy machine
	a.lines = append(a.lines, "connection_messages false")
	a.startBroker()
	first := a.certificate()
	tool := mosquitto(t, a.port, "--cafile", a.root, "--insecure")
	sub := tool.subscribe("renewal")
	testenv.Until(t, "new certificate", func() bool { return !a.certificate().Equal(first) })
	if o := tool.publish("renewal", "after"); o.status != 0 {
		t.Errorf("mosquitto_pub: status %d, %s", o.status, o.output)
	}
	if got := sub.await("MSG "); got != "MSG renewal after" {
		t.Errorf("%q", got)
	}
}

// If the authority cannot be reached, the listener has no certificate. The broker then refuses the
// clients of this listener and logs the reason, and still serves other listeners.
func TestACMEListenerRefusesClientsWithoutACertificate(t *testing.T) {
	t.Parallel()
	a := startACME(t, time.Hour)
	a.process.Kill()
	plain := testenv.FreePort(t)
	a.lines = append(a.lines, listen(plain), "allow_anonymous true")
	b := a.startBroker()
	mark := b.Mark()
	o := mosquitto(t, a.port, "--cafile", a.root, "--insecure").publish("t", "x")
	if o.status == 0 {
		t.Error("a client was served without a certificate")
	}
	b.awaitFrom(mark, "connection refused")
	mosquitto(t, plain).roundTrip()
}
