package registry

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
	"github.com/uniomq/unio/internal/transport/certs"
)

const maxPEM = 16 << 10

// block returns the first block of PEM, or nil.
func block(text string) []byte {
	b, _ := pem.Decode([]byte(strings.TrimPrefix(text, "\ufeff")))
	if b == nil || len(b.Bytes) > maxPEM {
		return nil
	}
	return b.Bytes
}

// ParseCertificate reads the first certificate of a text.
func ParseCertificate(text string) (*x509.Certificate, error) {
	cert, err := x509.ParseCertificate(block(text))
	if err != nil {
		return nil, iot.BadCertificate.Errorf("expected a certificate in PEM: %v", err)
	}
	return cert, nil
}

func encodePEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

// Register adds a certificate. token, if not empty, lets a device claim it.
func (r *Registry) Register(
	c iot.Call, cert *x509.Certificate, status, token string,
) (iot.Object, error) {
	if !slices.Contains([]string{Active, Inactive, Revoked, Pending}, status) {
		return nil, iot.InvalidRequest.Errorf("expected the status ACTIVE, INACTIVE, REVOKED or "+
			"PENDING_ACTIVATION, not %.40q", status)
	}
	id := certs.Fingerprint(cert)
	p := &Principal{Status: status, PEM: encodePEM("CERTIFICATE", cert.Raw)}
	if token != "" {
		p.Claim = hashToken(token)
	}
	return iot.Object{
		"certificateId": id, "certificateArn": iot.ARN(Certificate + id), "certificatePem": p.PEM,
	}, r.createPrincipal.Do(c, Certificate+id, p)
}

// Activation says whether a new certificate is ACTIVE or INACTIVE.
type Activation struct {
	Active bool `json:"setAsActive"`
}

func (a Activation) status() string {
	if a.Active {
		return Active
	}
	return Inactive
}

// CreateKeysAndCertificate returns a private key, and does not keep it.
func (r *Registry) CreateKeysAndCertificate(c iot.Call, in *Activation) (iot.Object, error) {
	cert, private, err := r.IssueWithKey(c)
	if err != nil {
		return nil, err
	}
	out, err := r.Register(c, cert, in.status(), "")
	return out.With("keyPair", iot.Object{
		"PrivateKey": private, "PublicKey": encodePEM("PUBLIC KEY", cert.RawSubjectPublicKeyInfo),
	}), err
}

// SigningRequest is the input of CreateCertificateFromCsr.
type SigningRequest struct {
	Activation
	CSR string `json:"certificateSigningRequest"`
}

// CreateCertificateFromCsr signs a request.
func (r *Registry) CreateCertificateFromCsr(c iot.Call, in *SigningRequest) (iot.Object, error) {
	cert, err := r.Issue(in.CSR)
	if err != nil {
		return nil, err
	}
	return r.Register(c, cert, in.status(), "")
}

// Registration is the input of RegisterCertificate and RegisterCertificateWithoutCA.
type Registration struct {
	Activation
	PEM    string `json:"certificatePem"`
	CA     string `json:"caCertificatePem"`
	Status string `json:"status"`
}

// RegisterCertificate adds a certificate of any issuer. If the request has the issuer's
// certificate, that must have signed it.
func (r *Registry) RegisterCertificate(c iot.Call, in *Registration) (iot.Object, error) {
	cert, err := ParseCertificate(in.PEM)
	if err == nil && in.CA != "" {
		var ca *x509.Certificate
		if ca, err = ParseCertificate(in.CA); err == nil && cert.CheckSignatureFrom(ca) != nil {
			err = iot.BadCertificate.Errorf("caCertificatePem has not signed the certificate")
		}
	}
	if err != nil {
		return nil, err
	}
	return r.Register(c, cert, cmp.Or(in.Status, in.status()), "")
}

// CertificateID is the input of DescribeCertificate.
type CertificateID struct {
	ID string `json:"certificateId"`
}

func (p *Principal) describe(key string) iot.Object {
	return iot.Object{
		"certificateId": strings.TrimPrefix(key, Certificate), "certificateArn": iot.ARN(key),
		"status": p.Status, "creationDate": p.Created, "certificateMode": "DEFAULT",
	}
}

// DescribeCertificate returns a certificate.
func (r *Registry) DescribeCertificate(c iot.Call, in *CertificateID) (iot.Object, error) {
	p, err := Principals.Need(r.s, c, "principal", Certificate+in.ID)
	if err != nil {
		return nil, err
	}
	cert, err := ParseCertificate(p.PEM)
	if err != nil {
		return nil, err
	}
	o := p.describe(Certificate+in.ID).With("certificatePem", p.PEM)
	o["validity"] = iot.Object{"notBefore": cert.NotBefore.Unix(), "notAfter": cert.NotAfter.Unix()}
	return iot.Object{"certificateDescription": o}, nil
}

// ListCertificates returns certificates in the order of their ids.
func (r *Registry) ListCertificates(c iot.Call, in *iot.Page) (iot.Object, error) {
	return list(r, c, Principals, Certificate, *in, "certificates", "nextMarker",
		func(key string, p *Principal) any { return p.describe(key) })
}

// StatusChange is the input of UpdateCertificate.
type StatusChange struct {
	CertificateID
	Status string `json:"newStatus"`
}

func (r *Registry) changeStatus(tx *shard.Tx, status string) error {
	if status != Active {
		r.announce.Add(tx, tx.Key)
	}
	return changePrincipal(tx, true, func(p *Principal) error {
		if p.Status == Revoked && status != Revoked {
			return iot.CertificateState.Errorf("a revoked certificate stays revoked")
		}
		p.Status, p.Claim, p.Use = status, "", nil
		return nil
	})
}

// UpdateCertificate changes the status. Unless it is ACTIVE, the clients are disconnected.
func (r *Registry) UpdateCertificate(c iot.Call, in *StatusChange) (iot.Object, error) {
	if !slices.Contains([]string{Active, Inactive, Revoked}, in.Status) {
		return nil, iot.InvalidRequest.Errorf("expected the newStatus ACTIVE, INACTIVE or REVOKED, "+
			"not %.40q", in.Status)
	}
	return nil, r.setStatus.Do(c, Certificate+in.ID, in.Status)
}

// CertificateDeletion is the input of DeleteCertificate.
type CertificateDeletion struct {
	CertificateID
	Force bool `json:"forceDelete"`
}

// DeleteCertificate deletes a certificate that is not active, and has no things.
func (r *Registry) DeleteCertificate(c iot.Call, in *CertificateDeletion) (iot.Object, error) {
	return nil, r.deletePrincipal.Do(c, Certificate+in.ID, in.Force)
}
