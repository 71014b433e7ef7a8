package cert

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/transport/pki"
)

const (
	day = 24 * time.Hour
	// serverLife is the longest time that Apple's systems accept for the certificate of a server.
	serverLife = 825 * day
	// authorityLife ends before 2038, because some small devices know no later time. Clients'
	// certificates are valid as long: it is hard to replace them.
	authorityLife = 3650 * day
	// rsaBits is the largest size that Tasmota's usual builds accept.
	rsaBits = 2048
)

// authority returns the authority of the folder. If there is none, it makes one.
func (c *call) authority() (*pki.Pair, error) {
	ca, err := c.dir.load(authority)
	if err == nil && c.now.After(ca.Cert.NotAfter) {
		return nil, fmt.Errorf("the CA %s expired on %s: run 'unio cert renew ca' first",
			c.dir.crt(authority), end(ca))
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return ca, err
	}
	host, err := os.Hostname()
	if err != nil {
		return nil, err
	}
	// The random part tells the clients of a CA from those of its successor.
	subject := "Unio authority " + rand.Text()[:4] + " on " + host
	ca, err = c.sign(&x509.Certificate{
		Subject:               pkix.Name{CommonName: subject[:min(len(subject), maxName)]},
		IsCA:                  true,
		BasicConstraintsValid: true,
		MaxPathLenZero:        true,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}, authorityLife, nil, nil)
	if err != nil {
		return nil, err
	}
	return ca, c.add(authority, ca)
}

// sign makes a certificate. The authority ca signs it; if ca is nil, it signs itself. The
// certificate is valid since yesterday, for clients whose clock is slow, and no longer than ca.
func (c *call) sign(
	t *x509.Certificate, life time.Duration, key crypto.Signer, ca *pki.Pair,
) (*pki.Pair, error) {
	t.NotBefore = c.now.Add(-day)
	t.NotAfter = t.NotBefore.Add(life)
	if ca != nil && t.NotAfter.After(ca.Cert.NotAfter) {
		t.NotAfter = ca.Cert.NotAfter
	}
	return pki.Issue(t, key, ca)
}

// issue makes the certificate of a server or a client. If there is one with this name, it is
// replaced, and added is false. A server keeps its key then, and a client gets a new one.
func (c *call) issue(
	name string, t *x509.Certificate, life time.Duration,
) (added bool, err error) {
	if name == authority {
		return false, errors.New("ca.crt and ca.key belong to the CA: choose a name other than ca")
	}
	t.KeyUsage = x509.KeyUsageDigitalSignature
	ca, err := c.authority()
	if err != nil {
		return false, err
	}
	old, err := c.dir.load(name)
	if errors.Is(err, fs.ErrNotExist) {
		key, err := c.newKey()
		if err != nil {
			return false, err
		}
		p, err := c.sign(t, life, key, ca)
		if err != nil {
			return false, err
		}
		return true, c.add(name, p)
	}
	if err != nil {
		return false, err
	}
	if !slices.Equal(old.Cert.ExtKeyUsage, t.ExtKeyUsage) {
		return false, fmt.Errorf("%s exists and has a different purpose: choose another name, or "+
			"another directory with --dir", c.dir.crt(name))
	}
	if slices.Contains(t.ExtKeyUsage, x509.ExtKeyUsageClientAuth) && !c.keepKey {
		if err := c.replaceKey(name, t, life, ca); err != nil {
			return false, err
		}
		fmt.Fprintf(c.out, "Brokers accept the old certificate and key until %s, unless you "+
			"revoke them.\n", end(old))
		return false, nil
	}
	if c.rsa && old.Cert.PublicKeyAlgorithm != x509.RSA {
		return false, c.replaceKey(name, t, life, ca)
	}
	return false, c.replace(name, t, life, old, ca)
}

// replaceKey replaces a certificate and its key. A running broker keeps the old pair until both
// files fit each other.
func (c *call) replaceKey(
	name string, t *x509.Certificate, life time.Duration, ca *pki.Pair,
) error {
	key, err := c.newKey()
	if err != nil {
		return err
	}
	next, err := c.sign(t, life, key, ca)
	if err != nil {
		return err
	}
	text, err := next.KeyPEM()
	if err != nil {
		return err
	}
	if err := files.Replace(c.dir.key(name), text); err != nil {
		return err
	}
	if err := files.Replace(c.dir.crt(name), next.CertPEM()); err != nil {
		return err
	}
	fmt.Fprintf(c.out, "Replaced %s and %s, now valid until %s.\n", c.dir.crt(name),
		c.dir.key(name), end(next))
	return nil
}

// newKey returns a new RSA key if one is asked for, and otherwise nil for the usual kind.
func (c *call) newKey() (crypto.Signer, error) {
	if !c.rsa {
		return nil, nil
	}
	return rsa.GenerateKey(rand.Reader, rsaBits)
}

// renew gives certificates a new end.
func (c *call) renew(names []string) error {
	for _, name := range names {
		old, err := c.dir.load(fileName(name))
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("there is no %s to renew: name a file in the directory %s, without "+
				"its .crt", c.dir.crt(fileName(name)), c.dir)
		}
		if err != nil {
			return err
		}
		var ca *pki.Pair
		if name != authority {
			if ca, err = c.authority(); err != nil {
				return err
			}
		}
		life := authorityLife
		if slices.Contains(old.Cert.ExtKeyUsage, x509.ExtKeyUsageServerAuth) {
			life = serverLife
		}
		t := *old.Cert
		t.SerialNumber, t.SignatureAlgorithm = nil, x509.UnknownSignatureAlgorithm
		nameAddresses(&t)
		if err := c.replace(fileName(name), &t, life, old, ca); err != nil {
			return err
		}
		if ca == nil {
			fmt.Fprintf(c.out, "All clients need the new %s.\n", c.dir.crt(authority))
		}
	}
	return nil
}

// add writes a new certificate with its key.
func (c *call) add(name string, p *pki.Pair) error {
	if err := c.dir.add(name, p); err != nil {
		return err
	}
	fmt.Fprintf(c.out, "Created %s, valid until %s.\n", c.dir.crt(name), end(p))
	return nil
}

// replace replaces a certificate by a new one with the same key.
func (c *call) replace(
	name string, t *x509.Certificate, life time.Duration, old, ca *pki.Pair,
) error {
	p, err := c.sign(t, life, old.Key, ca)
	if err != nil {
		return err
	}
	if err := files.Replace(c.dir.crt(name), p.CertPEM()); err != nil {
		return err
	}
	fmt.Fprintf(c.out, "Replaced %s, now valid until %s. Its key is the same.\n", c.dir.crt(name),
		end(p))
	return nil
}

// end returns the day on which a certificate expires.
func end(p *pki.Pair) string { return p.Cert.NotAfter.UTC().Format(time.DateOnly) }
