package cert

import (
	"bytes"
	"crypto/rsa"
	"crypto/x509"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/transport/pki"
)

// run runs "unio cert" for a folder.
func run(dir string, args ...string) (stdout string, err error) {
	var out bytes.Buffer
	cmd := Command()
	cmd.SilenceUsage, cmd.SilenceErrors = true, true // as below the root command
	cmd.SetArgs(append(args, "--dir", dir))
	cmd.SetOut(&out)
	err = cmd.Execute()
	return out.String(), err
}

// made runs "unio cert" and returns a certificate of the folder.
func made(t *testing.T, dir, name string, args ...string) *pki.Pair {
	t.Helper()
	if _, err := run(dir, args...); err != nil {
		t.Fatal(err)
	}
	return load(t, dir, name)
}

func load(t *testing.T, dir, name string) *pki.Pair {
	t.Helper()
	p, err := folder(dir).load(name)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// verify checks a certificate as the other side of a TLS connection does.
func verify(t *testing.T, dir string, p *pki.Pair, use x509.ExtKeyUsage, host string) {
	t.Helper()
	roots := x509.NewCertPool()
	roots.AddCert(load(t, dir, authority).Cert)
	o := x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{use}, DNSName: host}
	if _, err := p.Cert.Verify(o); err != nil {
		t.Errorf("%s, for %q: %v", p.Cert.Subject, host, err)
	}
}

func TestServerHasAllItsNames(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "new", "certs")
	p := made(t, dir, "broker.lan", "server", "broker.lan", "*.example.org", "192.0.2.1", "::1")
	for _, host := range []string{"broker.lan", "a.example.org", "192.0.2.1", "::1"} {
		verify(t, dir, p, x509.ExtKeyUsageServerAuth, host)
	}
	if p.Cert.PublicKeyAlgorithm != x509.ECDSA {
		t.Errorf("the key is %v", p.Cert.PublicKeyAlgorithm)
	}
}

func TestClientsHaveTheNameOfTheirUser(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := made(t, dir, "Jürgen", "client", "Jürgen", "thermostat 2")
	verify(t, dir, p, x509.ExtKeyUsageClientAuth, "")
	if other := load(t, dir, "thermostat 2"); other.Cert.Subject.CommonName != "thermostat 2" {
		t.Errorf("the common name is %q", other.Cert.Subject.CommonName)
	}
}

func TestOnlyTheOwnerMayReadKeys(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Log("Windows has no modes")
		return
	}
	dir := t.TempDir()
	made(t, dir, "localhost", "server", "localhost")
	for name, want := range map[string]os.FileMode{
		"ca.key": 0o600, "localhost.key": 0o600, "ca.crt": 0o644, "localhost.crt": 0o644,
	} {
		info, err := os.Stat(filepath.Join(dir, name))
		if err != nil || info.Mode().Perm()&^want != 0 {
			t.Errorf("%s: %v, %v", name, info, err)
		}
	}
}

func TestASecondCallKeepsTheKey(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first := made(t, dir, "localhost", "server", "localhost")
	second := made(t, dir, "localhost", "server", "localhost", "broker.lan")
	verify(t, dir, second, x509.ExtKeyUsageServerAuth, "broker.lan")
	firstKey, _ := first.KeyPEM()
	secondKey, _ := second.KeyPEM()
	if !bytes.Equal(firstKey, secondKey) {
		t.Error("the key has changed")
	}
}

// TestRenewedFilesWorkTogether lets everything expire, and renews it.
func TestRenewedFilesWorkTogether(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	made(t, dir, "localhost", "server", "localhost", "127.0.0.1")
	c := call{dir: folder(dir), out: io.Discard, now: time.Now().Add(authorityLife - 9*day)}
	if err := c.renew([]string{"localhost"}); err != nil {
		t.Fatal(err)
	}
	old := load(t, dir, "localhost") // it is valid for some days, like the authority
	c.now = c.now.Add(9 * day)
	err := c.renew([]string{"localhost"})
	if err == nil || !strings.Contains(err.Error(), "'unio cert renew ca'") {
		t.Fatalf("the authority has expired: %v", err)
	}
	if err := c.renew([]string{"ca", "localhost"}); err != nil {
		t.Fatal(err)
	}
	p, ca := load(t, dir, "localhost"), load(t, dir, authority)
	if err := p.Cert.VerifyHostname("127.0.0.1"); err != nil {
		t.Error(err)
	}
	if err := p.Cert.CheckSignatureFrom(ca.Cert); err != nil {
		t.Error(err)
	}
	if err := old.Cert.CheckSignatureFrom(ca.Cert); err != nil {
		t.Errorf("a certificate from before the authority was renewed: %v", err)
	}
	if got := p.Cert.NotAfter.Sub(c.now); got < 800*day || got > serverLife {
		t.Errorf("the new certificate is valid for %v", got)
	}
}

func TestMistakesAreExplained(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	made(t, dir, "localhost", "server", "localhost")
	made(t, dir, "lost", "client", "lost")
	if err := os.Remove(folder(dir).key("lost")); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ args, want string }{
		{"server", "expected a name"},
		{"server mqtt://broker", `expected a host name or an IP address, such as`},
		{"server a ../b", `not "../b"`},
		{"server 1.2.3.256", `not "1.2.3.256"`},
		{"server ca", "choose a name other than ca"},
		{"client ca", "choose a name other than ca"},
		{"client ../a", `expected a name of at most 64 letters`},
		{"client " + strings.Repeat("a", 65), "at most 64"},
		{"client localhost", "exists and has a different purpose"},
		{"client lost", "one is missing"},
		{"renew other", "to renew"},
		{"revoke localhost", `unknown argument "revoke"`},
	} {
		_, err := run(dir, strings.Fields(c.args)...)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.args, err, c.want)
		}
	}
}

func TestAnIPv4AddressIsAlsoADNSNameForMbedTLS(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	made(t, dir, "pi", "server", "pi", "192.0.2.1", "::1")
	p := made(t, dir, "pi", "renew", "pi")
	if got := strings.Join(p.Cert.DNSNames, " "); got != "pi 192.0.2.1" {
		t.Errorf("the DNS names are %s", got)
	}
}

func TestRSAReplacesOnlyAnotherKindOfKey(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := made(t, dir, "new", "server", "new", "--rsa")
	verify(t, dir, p, x509.ExtKeyUsageServerAuth, "new")
	if p.Cert.PublicKeyAlgorithm != x509.RSA {
		t.Errorf("the key is %v", p.Cert.PublicKeyAlgorithm)
	}
	again := made(t, dir, "new", "server", "new", "--rsa")
	if !p.Key.(*rsa.PrivateKey).Equal(again.Key) {
		t.Error("the key of RSA is replaced")
	}
	made(t, dir, "old", "server", "old")
	p = made(t, dir, "old", "server", "old", "--rsa")
	if p.Cert.PublicKeyAlgorithm != x509.RSA {
		t.Errorf("the key is still %v", p.Cert.PublicKeyAlgorithm)
	}
}

func TestWithoutNamesTheHostsCertificateKeepsItsNamesAndItsKey(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := IssueServer(dir, hostFile, []string{"hub.example", "192.0.2.1"}); err != nil {
		t.Fatal(err)
	}
	old, p := load(t, dir, hostFile), made(t, dir, hostFile, "server")
	for _, name := range []string{"hub.example", "192.0.2.1", "localhost"} {
		verify(t, dir, p, x509.ExtKeyUsageServerAuth, name)
	}
	if !bytes.Equal(old.Cert.RawSubjectPublicKeyInfo, p.Cert.RawSubjectPublicKeyInfo) {
		t.Error("the key has changed")
	}
}

func TestAClientGetsANewKeyUnlessItIsToKeepIt(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	keyAfter := func(args ...string) []byte {
		p := made(t, dir, "lamp", append([]string{"client", "lamp"}, args...)...)
		verify(t, dir, p, x509.ExtKeyUsageClientAuth, "")
		return p.Cert.RawSubjectPublicKeyInfo
	}
	first, second := keyAfter(), keyAfter()
	if bytes.Equal(first, second) {
		t.Error("the key is the old one")
	}
	if !bytes.Equal(second, keyAfter("--keep-key")) {
		t.Error("--keep-key has replaced the key")
	}
}
