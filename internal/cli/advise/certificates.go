package advise

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/uniomq/unio/internal/transport/pki"
)

const day = 24 * time.Hour

// flaw is what is wrong with a server certificate.
type flaw string

const (
	flawless  flaw = "the valid certificate"
	unknownCA flaw = "a certificate of an unknown CA"
	wrongName flaw = "a certificate for another name"
	expired   flaw = "an expired certificate"
)

// certificates are the server certificates. Their keys are only in memory.
type certificates map[flaw]tls.Certificate

func caFile(dir, extension string) string { return filepath.Join(dir, "ca."+extension) }

// authority returns the CA in a folder, which has the layout of unio cert. If there is none, it
// creates one.
func authority(dir string, log io.Writer) (*pki.Pair, error) {
	certFile, keyFile := caFile(dir, "crt"), caFile(dir, "key")
	cert, certErr := os.ReadFile(certFile)
	key, keyErr := os.ReadFile(keyFile)
	if errors.Is(certErr, fs.ErrNotExist) && errors.Is(keyErr, fs.ErrNotExist) {
		ca, err := newAuthority(pkix.Name{CommonName: "Unio advisor authority"})
		if err == nil {
			err = save(dir, ca)
		}
		if err != nil {
			return nil, fmt.Errorf("create a CA: %w: choose another directory with --dir", err)
		}
		fmt.Fprintf(log, "Created %s.\n", certFile)
		return ca, nil
	}
	ca, err := pki.Parse(cert, key)
	switch {
	case certErr != nil:
		err = certErr
	case keyErr != nil:
		err = keyErr
	case err != nil:
	case !ca.Cert.IsCA:
		err = errors.New("the certificate is not that of a CA")
	case time.Now().After(ca.Cert.NotAfter):
		err = errors.New("the certificate has expired")
	default:
		return ca, nil
	}
	return nil, fmt.Errorf("expected a CA in %s and %s: %w; with an empty directory as --dir, "+
		"a new CA is created", certFile, keyFile, err)
}

func newAuthority(subject pkix.Name) (*pki.Pair, error) {
	return pki.Issue(&x509.Certificate{
		Subject: subject, NotBefore: time.Now().Add(-day), NotAfter: time.Now().Add(3650 * day),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}, nil, nil)
}

func save(dir string, ca *pki.Pair) error {
	key, err := ca.KeyPEM()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(caFile(dir, "key"), key, 0o600); err != nil {
		return err
	}
	return os.WriteFile(caFile(dir, "crt"), ca.CertPEM(), 0o644)
}

// issue returns a valid certificate for the names, and one with each flaw.
func issue(ca *pki.Pair, names []string) (certificates, error) {
	// The unknown CA has the name of the known one, so only the signature tells them apart.
	impostor, err := newAuthority(ca.Cert.Subject)
	if err != nil {
		return nil, err
	}
	now, certs := time.Now(), certificates{}
	for f, c := range map[flaw]struct {
		by    *pki.Pair
		names []string
		end   time.Time
	}{
		flawless:  {ca, names, now.Add(30 * day)},
		unknownCA: {impostor, names, now.Add(30 * day)},
		wrongName: {ca, []string{"another-name.invalid"}, now.Add(30 * day)},
		expired:   {ca, names, now.Add(-30 * day)},
	} {
		template := &x509.Certificate{
			Subject:   pkix.Name{CommonName: c.names[0]},
			NotBefore: c.end.Add(-31 * day), NotAfter: c.end,
			KeyUsage:    x509.KeyUsageDigitalSignature,
			ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		}
		for _, name := range c.names {
			if ip := net.ParseIP(name); ip != nil {
				template.IPAddresses = append(template.IPAddresses, ip)
			}
			// An address is also a DNS name here, because small TLS libraries compare only those.
			template.DNSNames = append(template.DNSNames, name)
		}
		p, err := pki.Issue(template, nil, c.by)
		if err != nil {
			return nil, fmt.Errorf("create %s: %w", f, err)
		}
		certs[f] = tls.Certificate{Certificate: [][]byte{p.Cert.Raw}, PrivateKey: p.Key}
	}
	return certs, nil
}
