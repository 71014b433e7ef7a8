package certs

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"golang.org/x/crypto/ocsp"
)

// ClientOptions are for the configuration of a client.
type ClientOptions struct {
	// Options have the same meaning as for a server, but CertFile and KeyFile are those of the
	// client, and CAFile and CAPath have the authorities that sign certificates of servers. All may
	// be empty.
	Options
	// Texts has the contents of files that are on no disk, by their names.
	Texts map[string]string
	// SystemAuthorities adds the authorities of the operating system. They also count if there are
	// no others.
	SystemAuthorities bool
	// AnyName accepts a server whose certificate is for another name.
	AnyName bool
	// Host, if it is set, is the name of the server, which may be the common name of its
	// certificate: see AcceptCommonName.
	Host string
	// RequireOCSP refuses a server that does not prove, by a response of its authority (OCSP), that
	// its certificate is not revoked.
	RequireOCSP bool
}

// ClientConfig returns the configuration of TLS for a client. It reads the files once.
func ClientConfig(ctx context.Context, o ClientOptions) (*tls.Config, []Warning, error) {
	l := &loader{reader: newReader(ctx), now: o.now()}
	l.texts = o.Texts
	config := &tls.Config{KeyLogWriter: o.KeyLog, Time: o.Now, NextProtos: o.ALPN}
	if err := l.versions(&o.Options, config); err != nil {
		return nil, nil, err
	}
	if o.CertFile != "" || o.KeyFile != "" {
		pair, err := l.pair(&o.Options)
		if err != nil {
			return nil, nil, err
		}
		config.Certificates = []tls.Certificate{*pair}
	}
	authorities, err := l.authorities(&o.Options, signsServers)
	if err != nil {
		return nil, nil, err
	}
	named := x509.NewCertPool()
	if len(authorities) > 0 {
		config.RootCAs = x509.NewCertPool()
		if o.SystemAuthorities {
			if config.RootCAs, err = x509.SystemCertPool(); err != nil {
				return nil, nil, err
			}
		}
		for _, c := range authorities {
			config.RootCAs.AddCert(c)
			named.AddCert(c)
		}
	}
	switch {
	case o.AnyName:
		AcceptAnyName(config)
	case o.Host != "" && len(authorities) > 0:
		AcceptCommonName(config, o.Host, named)
	}
	if o.RequireOCSP {
		checkChain := config.VerifyConnection
		config.VerifyConnection = func(s tls.ConnectionState) error {
			if checkChain != nil {
				if err := checkChain(s); err != nil {
					return err
				}
			}
			return checkOCSP(s, o.now())
		}
	}
	return config, l.warnings, nil
}

// checkOCSP checks the response that the server has sent about its certificate.
func checkOCSP(s tls.ConnectionState, now time.Time) error {
	switch {
	case len(s.OCSPResponse) == 0:
		return errors.New("the server sends no OCSP response with its certificate")
	case len(s.PeerCertificates) < 2:
		return errors.New("the server does not send the certificate of its authority, which has " +
			"signed the OCSP response")
	}
	r, err := ocsp.ParseResponseForCert(s.OCSPResponse, s.PeerCertificates[0],
		s.PeerCertificates[1])
	switch {
	case err != nil:
		return fmt.Errorf("the OCSP response of the server: %w", err)
	case r.Status != ocsp.Good:
		return errors.New(
			"the certificate of the server is revoked, or its authority does not know it")
	case !r.NextUpdate.IsZero() && now.After(r.NextUpdate):
		return fmt.Errorf("the OCSP response of the server is too old: it was valid until %s",
			date(r.NextUpdate))
	}
	return nil
}

// AcceptAnyName makes config accept a certificate for any name. An authority must still have
// signed it.
func AcceptAnyName(config *tls.Config) {
	config.InsecureSkipVerify = true // VerifyConnection does the remaining checks
	config.VerifyConnection = func(s tls.ConnectionState) error {
		if _, err := s.PeerCertificates[0].Verify(verifyOptions(config, s)); err != nil {
			return &tls.CertificateVerificationError{
				UnverifiedCertificates: s.PeerCertificates, Err: err,
			}
		}
		return nil
	}
}

// verifyOptions returns the options with which config verifies the chain of a server.
func verifyOptions(config *tls.Config, s tls.ConnectionState) x509.VerifyOptions {
	o := x509.VerifyOptions{Roots: config.RootCAs, Intermediates: x509.NewCertPool()}
	if config.Time != nil {
		o.CurrentTime = config.Time()
	}
	for _, c := range s.PeerCertificates[1:] {
		o.Intermediates.AddCert(c)
	}
	return o
}

// ErrNoAuthorities is the error of Trusting for a text without certificates.
var ErrNoAuthorities = errors.New("expected PEM certificates")

// Trusting returns the configuration of a client that accepts the authorities in a PEM text, or
// those of the system if it is nil.
func Trusting(pem []byte) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if pem != nil {
		config.RootCAs = x509.NewCertPool()
		if found, _ := AddAuthorities(config.RootCAs, pem); !found {
			return nil, ErrNoAuthorities
		}
	}
	return config, nil
}

// ForHost returns the configuration of a client that accepts the authorities of the system.
func ForHost(name string) *tls.Config {
	return &tls.Config{ServerName: name, MinVersion: tls.VersionTLS12}
}

// TrustingAlso returns the configuration of a client that accepts the authorities of the system,
// if it has any, and those that a PEM text may have.
func TrustingAlso(pem []byte) *tls.Config {
	config := ForHost("")
	config.RootCAs = NewPool(true)
	AddAuthorities(config.RootCAs, pem)
	return config
}

// NewPool returns a pool to add authorities to. With system it begins with those of the system, if
// they can be read.
func NewPool(system bool) *x509.CertPool {
	if system {
		if pool, err := x509.SystemCertPool(); err == nil {
			return pool
		}
	}
	return x509.NewCertPool()
}
