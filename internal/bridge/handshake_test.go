package bridge_test

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/bridge"
	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/pki"
)

// appliance is a site behind TLS 1.2. Its certificate has an RSA key.
type appliance struct {
	*site
	caFile, ownFile string
}

// beginAppliance starts an appliance with cipher suites, and with a CA that change has altered.
func beginAppliance(t *testing.T, suites []uint16, change func(*x509.Certificate)) appliance {
	t.Helper()
	from, until := time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "tv"}, NotBefore: from, NotAfter: until,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	change(template)
	ca, err := pki.Issue(template, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		t.Fatal(err)
	}
	own, err := pki.Issue(&x509.Certificate{
		Subject: pkix.Name{CommonName: "screen"}, NotBefore: from, NotAfter: until,
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}, key, ca)
	if err != nil {
		t.Fatal(err)
	}
	s, l, dir := begin(t), testenv.Listen(t), t.TempDir()
	s.port = uint16(l.Addr().(*net.TCPAddr).Port)
	brokertest.Serve(t, s.broker, tls.NewListener(l, &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{own.Cert.Raw}, PrivateKey: key}},
		CipherSuites: suites, MaxVersion: tls.VersionTLS12,
	}))
	return appliance{
		s, testenv.WriteFile(t, filepath.Join(dir, "ca"), string(ca.CertPEM())),
		testenv.WriteFile(t, filepath.Join(dir, "own"), string(own.CertPEM())),
	}
}

func unchanged(*x509.Certificate) {}

// failsWith starts a bridge, and waits until its status, and its test, have a text.
func (s *site) failsWith(b config.Bridge, want string) {
	s.t.Helper()
	b.Restart = config.BridgeRestart{Base: time.Hour, Cap: time.Hour}
	s.reload(b)
	if err := s.bridges.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.awaitStatus(func(got bridge.Status) bool { return strings.Contains(got.Summary, want) })
	report, err := s.bridges.Test(s.t.Context(), b.Name, nil)
	if err != nil || !strings.Contains(report.Steps, want) {
		s.t.Errorf("the test gives %v, without %q:\n%s", err, want, report.Steps)
	}
}

func TestAMissingCipherSuiteIsNamedWithItsRemedy(t *testing.T) {
	t.Parallel()
	for list, suite := range map[string]uint16{
		"DEFAULT:kRSA":                    tls.TLS_RSA_WITH_AES_256_GCM_SHA384,
		"DEFAULT:ECDHE-RSA-AES128-SHA256": tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256,
	} {
		a, tv := begin(t), beginAppliance(t, []uint16{suite}, unchanged)
		x := to(tv.site, "x", 4, both)
		x.TLS.CAFile = tv.caFile
		a.failsWith(x, "set 'bridge_ciphers "+list+"'")
		x.TLS.Ciphers = list
		a.reload(x)
		a.await(bridge.Connected)
	}
	a, tv := begin(t), beginAppliance(t, []uint16{tls.TLS_RSA_WITH_RC4_128_SHA}, unchanged)
	x := to(tv.site, "x", 4, both)
	x.TLS.CAFile = tv.caFile
	a.failsWith(x, "refuses all cipher suites that Unio has")
}

func TestADefectOfTheCAIsNamedWithItsRemedy(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*x509.Certificate){
		"has no basicConstraints": func(c *x509.Certificate) {
			c.IsCA, c.BasicConstraintsValid = false, false
		},
		"has CA:FALSE":       func(c *x509.Certificate) { c.IsCA = false },
		"has no keyCertSign": func(c *x509.Certificate) { c.KeyUsage = x509.KeyUsageCRLSign },
		"has expired":        func(c *x509.Certificate) { c.NotAfter = c.NotBefore },
		"has no serverAuth": func(c *x509.Certificate) {
			c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
		},
		"has nameConstraints": func(c *x509.Certificate) {
			_, network, _ := net.ParseCIDR("192.0.2.0/24")
			c.PermittedIPRanges = []*net.IPNet{network}
		},
		"has an unknown critical extension": func(c *x509.Certificate) {
			c.ExtraExtensions = []pkix.Extension{{Id: []int{1, 2, 3}, Critical: true}}
		},
	} {
		tv := beginAppliance(t, nil, change)
		for _, anyName := range []bool{false, true} {
			a, x := begin(t), to(tv.site, "x", 4, both)
			x.TLS.CAFile, x.TLS.Insecure = tv.caFile, anyName
			a.failsWith(x, `the CA "CN=tv" `+want)
			x.TLS.CAFile = tv.ownFile
			a.reload(x)
			a.await(bridge.Connected)
			if err := a.bridges.Close(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestAnotherCAOfTheSameNameIsNotBlamedForItsDefect(t *testing.T) {
	t.Parallel()
	tv := beginAppliance(t, nil, unchanged)
	other := beginAppliance(t, nil, func(c *x509.Certificate) { c.IsCA = false })
	x := to(tv.site, "x", 4, both)
	x.TLS.CAFile = other.caFile
	var steps strings.Builder
	err := bridge.Test(t.Context(), &x, &steps)
	if err == nil || !strings.Contains(steps.String(), "must name the CA that signed") {
		t.Errorf("the test gives %v:\n%s", err, &steps)
	}
}

// parsed returns the bridge x with some lines. A proxy leads all its addresses to a site.
func parsed(s *site, lines string) config.Bridge {
	s.t.Helper()
	port, _ := httpProxy(s)
	cfg, err := config.Parse("c", strings.NewReader(fmt.Sprintf("connection x\ntopic t\n"+
		"bridge_proxy http://mqtt@127.0.0.1:%d\nbridge_proxy_password secret\n%s", port, lines)))
	if err != nil {
		s.t.Fatal(err)
	}
	return cfg.Bridges[0]
}

func TestPort8883HasTLSUnlessALineSaysOtherwise(t *testing.T) {
	t.Parallel()
	plain, tv := begin(t), beginAppliance(t, nil, unchanged)
	const secure = "address 127.0.0.1:8883\n"
	begin(t).failsWith(parsed(tv.site, secure), "not from a CA of the system")
	begin(t).failsWith(parsed(plain, secure), "set 'bridge_tls_use_os_certs false'")
	for _, lines := range []string{
		secure + "bridge_tls_use_os_certs false", "address 127.0.0.1:1883 127.0.0.1:8883",
	} {
		a := begin(t)
		a.configure(parsed(plain, lines))
		if err := a.bridges.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}
