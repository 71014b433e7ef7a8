package registry

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/transport/pki"
)

// rsaBits is the size of AWS's keys, which devices may rely on.
const rsaBits = 2048

// authority is the certificate authority that signs the certificates of devices. The registry
// trusts them by their ids, so its key is not stored.
type authority struct {
	// keyPair returns the authority's certificate and key, which it creates on the first call.
	keyPair func() (*pki.Pair, error)
	// keygenLock is a semaphore that lets one RSA key be generated at a time, because that keeps a
	// core busy for a while.
	keygenLock chan struct{}
}

func newAuthority() authority {
	newKeyPair := func() (*pki.Pair, error) {
		t := certificateTemplate(pkix.Name{CommonName: "Unio Things"})
		t.IsCA = true
		t.KeyUsage = x509.KeyUsageCertSign
		return pki.Issue(t, nil, nil)
	}
	return authority{keygenLock: make(chan struct{}, 1), keyPair: sync.OnceValues(newKeyPair)}
}

// certificateTemplate returns the template for a certificate that is valid for 30 years.
func certificateTemplate(subject pkix.Name) *x509.Certificate {
	now := clock.Now()
	return &x509.Certificate{
		Subject: subject, NotBefore: now.Add(-time.Hour), NotAfter: now.AddDate(30, 0, 0),
		KeyUsage: x509.KeyUsageDigitalSignature, BasicConstraintsValid: true,
	}
}

// sign issues a certificate from a template for a public key.
func (a *authority) sign(t *x509.Certificate, key crypto.PublicKey) (*x509.Certificate, error) {
	issuer, err := a.keyPair()
	if err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificate(rand.Reader, t, issuer.Cert, key, issuer.Key)
	if err != nil {
		return nil, iot.InvalidRequest.Errorf("the certificate cannot be created: %v", err)
	}
	return ParseCertificate(encodePEM("CERTIFICATE", der))
}

// errClientGone ends the request of a device that has disconnected, so that it does not delay those
// that still wait.
var errClientGone = iot.Throttling.Errorf("the client has left before its key was created")

// IssueWithKey returns a certificate that is not registered yet, and its private key in PEM.
func (r *certificateService) IssueWithKey(
	c iot.Call,
) (_ *x509.Certificate, private string, _ error) {
	if broker.Gone(c) {
		return nil, "", errClientGone
	}
	// This bounds how many requests of one tenant can wait for keygenLock.
	end, err := r.shards.BeginLongWork(c)
	if err != nil {
		return nil, "", err
	}
	defer end()
	unlock, err := sharded.Enter(c, r.authority.keygenLock)
	if err != nil {
		return nil, "", iot.Throttling.Errorf("too many keys are being created: try again, or send a CSR")
	}
	defer unlock()
	if broker.Gone(c) {
		return nil, "", errClientGone
	}
	key, err := rsa.GenerateKey(rand.Reader, rsaBits)
	if err != nil {
		return nil, "", err
	}
	cert, err := r.authority.sign(certificateTemplate(pkix.Name{CommonName: "Unio Thing"}),
		key.Public())
	return cert, encodePEM("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(key)), err
}

// Issue returns a certificate that is not registered yet, with the subject and key of a CSR.
func (r *certificateService) Issue(csr string) (*x509.Certificate, error) {
	request, err := x509.ParseCertificateRequest(decodePEM(csr))
	if err != nil {
		return nil, iot.InvalidRequest.Errorf("expected a certificate signing request in PEM")
	}
	if key, ok := request.PublicKey.(*rsa.PublicKey); ok &&
		(key.N.BitLen() < rsaBits || key.N.BitLen() > 4*rsaBits) {
		return nil, iot.InvalidRequest.Errorf("expected an RSA key of 2,048 to 8,192 bits")
	}
	if err := request.CheckSignature(); err != nil {
		return nil, iot.InvalidRequest.Errorf("the signature of the CSR: %v", err)
	}
	t := certificateTemplate(pkix.Name{})
	t.RawSubject = request.RawSubject
	return r.authority.sign(t, request.PublicKey)
}
