//go:build e2e && unix

package listeners

import (
	"bytes"
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/pki"
)

var serials atomic.Int64

// certificate is a certificate with its key, and their files.
type certificate struct {
	t         *testing.T
	x509      *x509.Certificate
	key       crypto.Signer
	file, pem string // paths: of the certificate, and of its key
}

// issue creates a certificate, and writes it and its key to DIR/NAME.crt and DIR/NAME.key. If
// parent is nil, the certificate signs itself.
func issue(
	t *testing.T, dir, name string, parent *certificate, change ...func(*x509.Certificate),
) *certificate {
	t.Helper()
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1000 + serials.Add(1)), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(1000 * time.Hour),
	}
	for _, f := range change {
		f(template)
	}
	var by *pki.Pair
	if parent != nil {
		by = &pki.Pair{Cert: parent.x509, Key: parent.key}
	}
	pair, err := pki.Issue(template, nil, by)
	if err != nil {
		t.Fatal(err)
	}
	c := &certificate{
		t: t, x509: pair.Cert, key: pair.Key,
		file: filepath.Join(dir, name+".crt"), pem: filepath.Join(dir, name+".key"),
	}
	testenv.WriteFile(t, c.file, c.text())
	testenv.WriteFile(t, c.pem, c.keyText())
	return c
}

func encode(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// text returns the certificate in PEM.
func (c *certificate) text() []byte { return encode("CERTIFICATE", c.x509.Raw) }

// keyText returns the key in PEM.
func (c *certificate) keyText() []byte {
	c.t.Helper()
	der, err := x509.MarshalPKCS8PrivateKey(c.key)
	if err != nil {
		c.t.Fatal(err)
	}
	return encode("PRIVATE KEY", der)
}

// chain writes a file with the certificate and those of the authorities above it.
func (c *certificate) chain(above ...*certificate) string {
	c.t.Helper()
	all := [][]byte{c.text()}
	for _, a := range above {
		all = append(all, a.text())
	}
	return testenv.WriteFile(c.t, c.file+".chain", bytes.Join(all, nil))
}

// flags returns the flags with which mosquitto_pub uses the certificate.
func (c *certificate) flags() []string { return []string{"--cert", c.file, "--key", c.pem} }

// revoke writes a list of revoked certificates.
func (c *certificate) revoke(path string, revoked ...*certificate) string {
	c.t.Helper()
	list := &x509.RevocationList{
		Number: big.NewInt(serials.Add(1)), ThisUpdate: time.Now().Add(-time.Hour),
		NextUpdate: time.Now().Add(time.Hour),
	}
	for _, r := range revoked {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries,
			x509.RevocationListEntry{SerialNumber: r.x509.SerialNumber, RevocationTime: time.Now()})
	}
	der, err := x509.CreateRevocationList(rand.Reader, list, c.x509, c.key)
	if err != nil {
		c.t.Fatal(err)
	}
	return testenv.WriteFile(c.t, path, encode("X509 CRL", der))
}

func isAuthority(c *x509.Certificate) {
	c.IsCA, c.BasicConstraintsValid, c.KeyUsage =
		true, true, x509.KeyUsageCertSign|x509.KeyUsageCRLSign
}

func forServer(c *x509.Certificate) {
	c.DNSNames, c.IPAddresses = []string{"localhost"}, []net.IP{net.IPv4(127, 0, 0, 1)}
}

func expired(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }

func notYet(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) }

// certificates are those that most tests need.
type certificates struct {
	dir            string
	ca, stranger   *certificate
	server, client *certificate
}

func newPKI(t *testing.T) *certificates {
	t.Helper()
	p := &certificates{dir: t.TempDir()}
	p.ca = issue(t, p.dir, "ca", nil, isAuthority)
	p.stranger = issue(t, p.dir, "stranger", nil, isAuthority)
	p.server = issue(t, p.dir, "server", p.ca, forServer)
	p.client = issue(t, p.dir, "client", p.ca)
	return p
}

// listen returns the configuration lines for a listener with TLS.
func (p *certificates) listen(port int, more ...string) []string {
	return append([]string{
		listen(port), "allow_anonymous true", "certfile " + p.server.file,
		"keyfile " + p.server.pem, "cafile " + p.ca.file,
	}, more...)
}

// trust returns the flags with which mosquitto_pub trusts the authority.
func (p *certificates) trust() []string { return []string{"--cafile", p.ca.file} }

// dialTLS connects to a port of this machine with crypto/tls.
func (p *certificates) dialTLS(t *testing.T, port int, change ...func(*tls.Config)) *tls.Conn {
	t.Helper()
	config := p.clientConfig()
	for _, f := range change {
		f(config)
	}
	c := tls.Client(dial(t, port), config)
	if err := c.Handshake(); err != nil {
		t.Fatal(err)
	}
	return c
}

// clientConfig returns a TLS configuration that trusts the authority.
func (p *certificates) clientConfig() *tls.Config {
	c := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost"}
	c.RootCAs.AddCert(p.ca.x509)
	return c
}
