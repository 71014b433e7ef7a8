package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"slices"
)

// AcceptCommonName makes config also accept a certificate that has the server's host only as its
// common name, as OpenSSL does. Such a certificate must have no DNS name, and one of the named
// authorities must have signed it. These are the operator's, and never those of the system.
func AcceptCommonName(config *tls.Config, host string, named *x509.CertPool) {
	config.InsecureSkipVerify = true // VerifyConnection does all checks.
	config.VerifyConnection = func(s tls.ConnectionState) error {
		leaf, o := s.PeerCertificates[0], verifyOptions(config, s)
		o.DNSName = host
		_, err := leaf.Verify(o)
		if errors.As(err, new(x509.HostnameError)) && len(leaf.DNSNames) == 0 {
			o.Roots = named
			err = verifyCommonName(leaf, o)
		}
		if err != nil {
			return &tls.CertificateVerificationError{
				UnverifiedCertificates: s.PeerCertificates, Err: err,
			}
		}
		return nil
	}
}

var errConstrained = errors.New("the server's certificate has only a common name, which its " +
	"authority's name constraints do not cover; give it a subjectAltName")

// verifyCommonName verifies a certificate as if its common name were an alternative name.
func verifyCommonName(leaf *x509.Certificate, o x509.VerifyOptions) error {
	name, err := CommonName(leaf)
	if err != nil {
		return err
	}
	named := *leaf // The copy has the same signed bytes.
	named.DNSNames = []string{name}
	if ip := net.ParseIP(name); ip != nil {
		named.DNSNames, named.IPAddresses = nil, append(slices.Clip(leaf.IPAddresses), ip)
	}
	if named.VerifyHostname(o.DNSName) != nil {
		return &commonNameError{x509.HostnameError{Certificate: leaf, Host: o.DNSName}, name}
	}
	o.DNSName = ""
	chains, err := leaf.Verify(o)
	if err != nil {
		return err
	}
	isFree := func(chain []*x509.Certificate) bool {
		return !slices.ContainsFunc(chain, constrainsNames)
	}
	if !slices.ContainsFunc(chains, isFree) {
		return errConstrained
	}
	return nil
}

func constrainsNames(c *x509.Certificate) bool {
	return len(c.PermittedDNSDomains)+len(c.ExcludedDNSDomains)+
		len(c.PermittedIPRanges)+len(c.ExcludedIPRanges) > 0
}

// A commonNameError says that the common name is not the host. The text of crypto/x509 would ask
// for an alternative name instead.
type commonNameError struct {
	cause x509.HostnameError
	name  string
}

func (e *commonNameError) Error() string {
	return "x509: certificate is valid for " + e.name + ", not " + e.cause.Host
}

func (e *commonNameError) Unwrap() error { return e.cause }
