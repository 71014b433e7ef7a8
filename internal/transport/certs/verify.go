package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"time"
)

// verifier verifies clients' certificates.
type verifier struct {
	roots       *x509.CertPool
	shown       *x509.CertPool // the unchanged authorities; the server sends their names to clients
	crls        *revocation    // nil: revocation is not checked
	ignoreDates bool
	now         func() time.Time
}

func newVerifier(authorities []*x509.Certificate, crls *revocation, o *Options) *verifier {
	v := &verifier{
		roots: x509.NewCertPool(), shown: x509.NewCertPool(), crls: crls,
		ignoreDates: o.DisableClientDateChecks, now: o.now,
	}
	for _, a := range authorities {
		v.shown.AddCert(a)
		v.roots.AddCert(v.withDates(a))
	}
	return v
}

// demand makes config require a certificate from clients and verify it.
func (v *verifier) demand(config *tls.Config) {
	config.ClientCAs = v.shown
	config.ClientAuth = tls.RequireAndVerifyClientCert
	if v.ignoreDates { // crypto/tls would check the dates
		config.ClientAuth = tls.RequireAnyClientCert
	}
	config.VerifyConnection = v.verify
}

// verify runs at the end of each handshake, even if it resumes a session. In that case crypto/tls
// itself does not verify the certificate again.
func (v *verifier) verify(state tls.ConnectionState) error {
	if len(state.PeerCertificates) == 0 {
		return errors.New("the client showed no certificate")
	}
	chains := state.VerifiedChains
	if state.DidResume || v.ignoreDates || len(chains) == 0 {
		var err error
		if chains, err = v.chains(state.PeerCertificates); err != nil {
			return fmt.Errorf("the client's certificate: %w", err)
		}
	}
	if v.crls == nil {
		return nil
	}
	var err error
	for _, chain := range chains { // one valid chain is enough
		if err = v.crls.check(chain, v.now()); err == nil {
			return nil
		}
	}
	return err
}

func (v *verifier) chains(shown []*x509.Certificate) ([][]*x509.Certificate, error) {
	o := x509.VerifyOptions{
		Roots: v.roots, Intermediates: x509.NewCertPool(), CurrentTime: v.now(),
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	for _, c := range shown[1:] {
		o.Intermediates.AddCert(v.withDates(c))
	}
	return v.withDates(shown[0]).Verify(o)
}

// withDates returns the certificate to verify: c itself or, if dates are ignored, a copy of c that
// is always valid. The copy has the same signed bytes.
func (v *verifier) withDates(c *x509.Certificate) *x509.Certificate {
	if !v.ignoreDates {
		return c
	}
	free := *c
	free.NotBefore, free.NotAfter = time.Time{}, time.Unix(1<<40, 0)
	return &free
}
