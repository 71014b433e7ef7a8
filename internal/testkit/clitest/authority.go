package clitest

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/transport/pki"
)

// Authority is a certificate authority that issues certificates for a test.
type Authority struct {
	t    *testing.T
	Dir  string // the folder of all certificates and keys
	pair *pki.Pair
}

// NewAuthority returns an authority with a new folder, and writes the authority's own certificate
// there as NAME.crt.
func NewAuthority(t *testing.T, name string) *Authority {
	t.Helper()
	a := &Authority{t: t, Dir: t.TempDir()}
	a.pair = a.issue(name, &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign,
	})
	return a
}

// issue creates a certificate that is valid now, and writes the files NAME.crt and NAME.key.
func (a *Authority) issue(name string, template *x509.Certificate) *pki.Pair {
	a.t.Helper()
	template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	p, err := pki.Issue(template, nil, a.pair)
	if err != nil {
		a.t.Fatal(err)
	}
	key, err := p.KeyPEM()
	if err != nil {
		a.t.Fatal(err)
	}
	for ext, content := range map[string][]byte{".crt": p.CertPEM(), ".key": key} {
		if err := os.WriteFile(filepath.Join(a.Dir, name+ext), content, 0o600); err != nil {
			a.t.Fatal(err)
		}
	}
	return p
}

// Leaf issues a certificate for a server or a client, and returns the path of its files without the
// extension.
func (a *Authority) Leaf(name string, ip net.IP) string {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: []string{name}}
	if ip != nil {
		template.IPAddresses = []net.IP{ip}
	}
	a.issue(name, template)
	return filepath.Join(a.Dir, name)
}
