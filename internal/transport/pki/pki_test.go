package pki_test

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/transport/pki"
)

func template(name string) *x509.Certificate {
	return &x509.Certificate{
		Subject:   pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
}

func TestAnIssuedCertificateIsSignedByItsAuthority(t *testing.T) {
	t.Parallel()
	root := template("root")
	root.IsCA, root.BasicConstraintsValid, root.KeyUsage = true, true, x509.KeyUsageCertSign
	ca, err := pki.Issue(root, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := pki.Issue(template("leaf"), nil, ca)
	if err != nil {
		t.Fatal(err)
	}
	if err := leaf.Cert.CheckSignatureFrom(ca.Cert); err != nil {
		t.Error(err)
	}
	if leaf.Cert.SerialNumber.Cmp(ca.Cert.SerialNumber) == 0 {
		t.Errorf("both have the serial number %d", leaf.Cert.SerialNumber)
	}
	key, err := leaf.KeyPEM()
	if err != nil {
		t.Fatal(err)
	}
	read, err := pki.Parse(leaf.CertPEM(), key)
	if err != nil || !read.Cert.Equal(leaf.Cert) {
		t.Errorf("read back: %v, %v", read, err)
	}
	if _, err := pki.Parse(ca.CertPEM(), key); err == nil {
		t.Error("the key of another certificate is accepted")
	}
}
