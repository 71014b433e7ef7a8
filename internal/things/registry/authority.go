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
	"github.com/uniomq/unio/internal/admin/sharded"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/transport/pki"
)

// rsaBits is the size of AWS's keys, which devices may rely on.
const rsaBits = 2048

// authority signs certificates. The registry trusts them by their ids, so its key is not stored.
type authority struct {
	pair func() (*pki.Pair, error)
	turn chan struct{} // a new RSA key takes a processor for a while
}

func newAuthority() authority {
	return authority{turn: make(chan struct{}, 1), pair: sync.OnceValues(func() (*pki.Pair, error) {
		t := template(pkix.Name{CommonName: "Unio Things"})
		t.IsCA, t.KeyUsage = true, x509.KeyUsageCertSign
		return pki.Issue(t, nil, nil)
	})}
}

func template(subject pkix.Name) *x509.Certificate {
	now := clock.Now()
	return &x509.Certificate{
		Subject: subject, NotBefore: now.Add(-time.Hour), NotAfter: now.AddDate(30, 0, 0),
		KeyUsage: x509.KeyUsageDigitalSignature, BasicConstraintsValid: true,
	}
}

func (a *authority) sign(t *x509.Certificate, key crypto.PublicKey) (*x509.Certificate, error) {
	by, err := a.pair()
	if err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificate(rand.Reader, t, by.Cert, key, by.Key)
	if err != nil {
		return nil, iot.InvalidRequest.Errorf("the certificate cannot be created: %v", err)
	}
	return ParseCertificate(encodePEM("CERTIFICATE", der))
}

// errGone keeps devices that have given up from delaying those that still wait.
var errGone = iot.Throttling.Errorf("the client has left before its key was created")

// IssueWithKey returns a certificate that is not registered yet, and its private key in PEM.
func (r *Registry) IssueWithKey(c iot.Call) (_ *x509.Certificate, private string, _ error) {
	if broker.Gone(c) {
		return nil, "", errGone
	}
	end, err := r.s.BeginLongWork(c) // A tenant has few places in the line for the next turn.
	if err != nil {
		return nil, "", err
	}
	defer end()
	leave, err := sharded.Enter(c, r.authority.turn)
	if err != nil {
		return nil, "", iot.Throttling.Errorf("too many keys are being created: try again, or send a CSR")
	}
	defer leave()
	if broker.Gone(c) {
		return nil, "", errGone
	}
	key, err := rsa.GenerateKey(rand.Reader, rsaBits)
	if err != nil {
		return nil, "", err
	}
	cert, err := r.authority.sign(template(pkix.Name{CommonName: "Unio Thing"}), key.Public())
	return cert, encodePEM("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(key)), err
}

// Issue returns a certificate that is not registered yet, with the subject and key of a CSR.
func (r *Registry) Issue(csr string) (*x509.Certificate, error) {
	request, err := x509.ParseCertificateRequest(block(csr))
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
	t := template(pkix.Name{})
	t.RawSubject = request.RawSubject
	return r.authority.sign(t, request.PublicKey)
}
