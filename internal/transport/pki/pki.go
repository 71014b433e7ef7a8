// Package pki creates certificates and their keys. The command unio cert uses it, and so do tests.
//
// It knows nothing of files and of what a certificate should say: the caller gives the template.
// Package certs reads certificates for listeners.
package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
)

// Pair is a certificate with its private key.
type Pair struct {
	Cert *x509.Certificate
	Key  crypto.Signer
}

// Issue creates a certificate that says what template says. If the template has no serial number,
// the certificate gets a random one. If key is nil, it gets a new P-256 key. The pair by signs the
// certificate; if by is nil, the certificate signs itself.
func Issue(template *x509.Certificate, key crypto.Signer, by *Pair) (*Pair, error) {
	if key == nil {
		var err error
		if key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
			return nil, err
		}
	}
	if by == nil {
		by = &Pair{template, key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, by.Cert, key.Public(), by.Key)
	if err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	return &Pair{cert, key}, nil
}

// Parse reads a certificate and its key, both in PEM.
func Parse(cert, key []byte) (*Pair, error) {
	parsed, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, err
	}
	signer, ok := parsed.PrivateKey.(crypto.Signer)
	if !ok {
		return nil, errors.New("the key cannot sign")
	}
	return &Pair{parsed.Leaf, signer}, nil
}

// CertPEM returns the certificate in PEM.
func (p *Pair) CertPEM() []byte { return encode("CERTIFICATE", p.Cert.Raw) }

// KeyPEM returns the private key in PEM.
func (p *Pair) KeyPEM() ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(p.Key)
	if err != nil {
		return nil, err
	}
	return encode("PRIVATE KEY", der), nil
}

func encode(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}
