package certs

import (
	"bytes"
	"context"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// A Defect is what keeps a client from accepting the chain of a server, although it has the right
// authority. OpenSSL tolerates some of them.
type Defect struct {
	// Cause names the certificate, and what is wrong with it.
	Cause string
	// Remedy says what the owner of that certificate can do.
	Remedy string
}

// FindDefect looks for the Defect for which a client with the options o has refused a server. err
// is the error of the handshake. It returns false if the chain has none.
func FindDefect(ctx context.Context, o ClientOptions, err error) (Defect, bool) {
	refused, ok := errors.AsType[*tls.CertificateVerificationError](err)
	if !ok || len(refused.UnverifiedCertificates) == 0 || errors.As(err, new(x509.HostnameError)) {
		return Defect{}, false
	}
	l := &loader{reader: newReader(ctx), now: o.now()}
	l.texts = o.Texts
	issuers, _ := l.authorities(&o.Options, signsServers) // The handshake has just read them.
	sent := refused.UnverifiedCertificates
	issuers = append(issuers, sent[1:]...)
	child := sent[0]
	for below := range len(sent) {
		i := slices.IndexFunc(issuers, func(c *x509.Certificate) bool { return signed(c, child) })
		if i < 0 {
			break
		}
		if d := defectOf(issuers[i], child, below, l.now); d != (Defect{}) {
			return d, true
		}
		child = issuers[i]
		if d := restrictionOf(child, err); d != (Defect{}) {
			return d, true
		}
	}
	return Defect{}, false
}

// signed reports whether a certificate has issued another one, whether it may do so or not.
func signed(issuer, child *x509.Certificate) bool {
	if issuer.Equal(child) || !bytes.Equal(issuer.RawSubject, child.RawIssuer) {
		return false
	}
	err := issuer.CheckSignature(child.SignatureAlgorithm, child.RawTBSCertificate, child.Signature)
	return err == nil || errors.As(err, new(x509.InsecureAlgorithmError)) || hasShortKey(issuer)
}

// hasShortKey reports whether a certificate has an RSA key that crypto/rsa refuses to use.
func hasShortKey(c *x509.Certificate) bool {
	key, isRSA := c.PublicKey.(*rsa.PublicKey)
	return isRSA && key.N.BitLen() < 1024
}

func defectOfCA(ca *x509.Certificate, what, remedy string) Defect {
	return Defect{fmt.Sprintf("the CA %.30q %s", ca.Subject.String(), what), remedy}
}

// restrictionOf returns the restriction of an authority for which a handshake has failed with err.
// The result is zero if it has none.
func restrictionOf(ca *x509.Certificate, err error) Defect {
	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](err)
	forServers := func(u x509.ExtKeyUsage) bool {
		return u == x509.ExtKeyUsageServerAuth || u == x509.ExtKeyUsageAny
	}
	constraints := len(ca.PermittedDNSDomains) + len(ca.ExcludedDNSDomains) +
		len(ca.PermittedIPRanges) + len(ca.ExcludedIPRanges)
	switch {
	case isInvalid && invalid.Reason == x509.CANotAuthorizedForThisName && constraints > 0:
		return defectOfCA(ca, "has nameConstraints that exclude the server",
			"issue it again with the server's names")
	case len(ca.ExtKeyUsage) > 0 && !slices.ContainsFunc(ca.ExtKeyUsage, forServers):
		return defectOfCA(ca, "has no serverAuth in its extendedKeyUsage",
			"issue it again with that")
	}
	return Defect{}
}

// defectOf returns why an authority, with a number of others below it, cannot vouch for the
// certificate that it has signed. The result is zero if it can.
func defectOf(ca, child *x509.Certificate, below int, now time.Time) Defect {
	defect := func(what, remedy string) Defect { return defectOfCA(ca, what, remedy) }
	weakHashes := []x509.SignatureAlgorithm{x509.MD5WithRSA, x509.SHA1WithRSA, x509.ECDSAWithSHA1}
	switch {
	case ca.Version == 3 && !ca.BasicConstraintsValid:
		return defect("has no basicConstraints", "issue it again with CA:TRUE")
	case ca.BasicConstraintsValid && !ca.IsCA:
		return defect("has CA:FALSE in its basicConstraints", "issue it again with CA:TRUE")
	case ca.KeyUsage != 0 && ca.KeyUsage&x509.KeyUsageCertSign == 0:
		return defect("has no keyCertSign in its keyUsage", "issue it again with that")
	case ca.BasicConstraintsValid && ca.MaxPathLen >= 0 && below > ca.MaxPathLen:
		return defect("has too low a pathlen in its basicConstraints", "issue it again without one")
	case hasShortKey(ca):
		return defect("has an RSA key of less than 1,024 bits", "replace it by one with 2,048")
	case len(ca.UnhandledCriticalExtensions) > 0:
		return defect("has an unknown critical extension", "issue it again without that")
	case now.After(ca.NotAfter):
		return defect("has expired at "+date(ca.NotAfter), "renew it")
	case now.Before(ca.NotBefore):
		return defect("is not valid before "+date(ca.NotBefore), "check this host's clock")
	case slices.Contains(weakHashes, child.SignatureAlgorithm):
		return defect("has signed with the insecure "+child.SignatureAlgorithm.String(),
			"sign again with SHA-256")
	}
	return Defect{}
}

// OtherSuites returns the available cipher suites of TLS 1.2 that config does not offer.
func OtherSuites(config *tls.Config) (ids []uint16) {
	for _, s := range suites12() {
		isDefault := config.CipherSuites == nil && !s.weak
		if !isDefault && !slices.Contains(config.CipherSuites, s.id) {
			ids = append(ids, s.id)
		}
	}
	return ids
}

// ListWith returns the name of one of the OtherSuites, and a list of ciphers that has it.
func ListWith(id uint16) (name, list string) {
	all := suites12()
	s := all[slices.IndexFunc(all, func(s suite) bool { return s.id == id })]
	switch {
	case s.rsaKey:
		return s.name, OlderDevices
	case s.weak:
		return s.name, "DEFAULT:" + s.name
	}
	return s.name, "DEFAULT"
}
