package registry

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/transport/certs"
)

// maxPEM is the size of the largest certificate or signing request, in bytes after decoding.
const maxPEM = 16 << 10

// decodePEM returns the bytes of the first PEM block in a text. It returns nil if there is none, or
// if it is too large.
func decodePEM(text string) []byte {
	b, _ := pem.Decode([]byte(strings.TrimPrefix(text, "\ufeff")))
	if b == nil || len(b.Bytes) > maxPEM {
		return nil
	}
	return b.Bytes
}

// ParseCertificate reads the first certificate of a text.
func ParseCertificate(text string) (*x509.Certificate, error) {
	cert, err := x509.ParseCertificate(decodePEM(text))
	if err != nil {
		return nil, iot.BadCertificate.Errorf("expected a certificate in PEM: %v", err)
	}
	return cert, nil
}

func encodePEM(kind string, der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
}

// certificateService issues and registers the certificates of devices.
type certificateService struct {
	*environment
	cas        *caService
	principals *principalService

	// authority signs the certificates that the registry issues.
	authority authority
}

// Register adds a certificate with a status. If token is not empty, it becomes the ownership token
// by which a device can claim the certificate.
func (r *certificateService) Register(
	c iot.Call, cert *x509.Certificate, status, token string,
) (iot.Object, error) {
	p := &Principal{Status: status}
	if token != "" {
		p.TokenHash = hashToken(token)
	}
	return r.addCertificate(c, cert, p)
}

// addCertificate stores a certificate, with the other members of its record taken from p.
func (r *certificateService) addCertificate(
	c iot.Call, cert *x509.Certificate, p *Principal,
) (iot.Object, error) {
	if !slices.Contains([]string{Active, Inactive, Revoked, Pending}, p.Status) {
		return nil, iot.InvalidRequest.Errorf("expected the status ACTIVE, INACTIVE, REVOKED or "+
			"PENDING_ACTIVATION, not %.40q", p.Status)
	}
	id := certs.Fingerprint(cert)
	p.PEM = encodePEM("CERTIFICATE", cert.Raw)
	return iot.Object{
		"certificateId": id, "certificateArn": iot.ARN(Certificate + id), "certificatePem": p.PEM,
	}, r.principals.createPrincipal.Do(c, Certificate+id, p)
}

// Activation selects whether a new certificate is ACTIVE or INACTIVE.
type Activation struct {
	// Active is true for the status ACTIVE.
	Active bool `json:"setAsActive"`
}

func (a Activation) status() string {
	if a.Active {
		return Active
	}
	return Inactive
}

// CreateKeysAndCertificate creates a key pair and registers its certificate. It returns the private
// key, and does not keep it.
func (r *certificateService) CreateKeysAndCertificate(
	c iot.Call, in *Activation,
) (iot.Object, error) {
	cert, private, err := r.IssueWithKey(c)
	if err != nil {
		return nil, err
	}
	out, err := r.Register(c, cert, in.status(), "")
	return out.With("keyPair", iot.Object{
		"PrivateKey": private, "PublicKey": encodePEM("PUBLIC KEY", cert.RawSubjectPublicKeyInfo),
	}), err
}

// SigningRequest has the parameters of the API call CreateCertificateFromCsr.
type SigningRequest struct {
	Activation
	// CSR is the certificate signing request in PEM.
	CSR string `json:"certificateSigningRequest"`
}

// CreateCertificateFromCsr issues and registers a certificate for a signing request.
func (r *certificateService) CreateCertificateFromCsr(
	c iot.Call, in *SigningRequest,
) (iot.Object, error) {
	cert, err := r.Issue(in.CSR)
	if err != nil {
		return nil, err
	}
	return r.Register(c, cert, in.status(), "")
}

// Registration has the parameters of the API calls RegisterCertificate and
// RegisterCertificateWithoutCA.
type Registration struct {
	Activation
	// PEM is the certificate to register.
	PEM string `json:"certificatePem"`
	// CA is the certificate of the issuer in PEM. It may be empty.
	CA string `json:"caCertificatePem"`
	// Status is the certificate's first status. If it is empty, Activation decides.
	Status string `json:"status"`
}

// RegisterCertificate adds a certificate of any issuer. If the request has the issuer's
// certificate, that must have signed it. If the issuer is a registered CA, the certificate gets
// the CA's id and mode.
func (r *certificateService) RegisterCertificate(c iot.Call, in *Registration) (iot.Object, error) {
	cert, namedCA, err := in.parse()
	if err != nil {
		return nil, err
	}
	signers, err := r.cas.IssuersOf(c, cert)
	if err != nil {
		return nil, err
	}
	p := &Principal{Status: cmp.Or(in.Status, in.status())}
	for _, signer := range signers {
		if namedCA == nil || namedCA.Equal(signer.Certificate) {
			p.CA = signer.ID
			p.SNIOnly = signer.SNIOnly
			break
		}
	}
	return r.addCertificate(c, cert, p)
}

// RegisterCertificateWithoutCA adds a certificate in the mode SNI_ONLY, whoever has signed it.
func (r *certificateService) RegisterCertificateWithoutCA(
	c iot.Call, in *Registration,
) (iot.Object, error) {
	cert, _, err := in.parse()
	if err != nil {
		return nil, err
	}
	return r.addCertificate(c, cert,
		&Principal{Status: cmp.Or(in.Status, in.status()), SNIOnly: true})
}

// parse returns the certificate of a request, and that of its issuer if the request has one.
func (in *Registration) parse() (cert, ca *x509.Certificate, err error) {
	cert, err = ParseCertificate(in.PEM)
	if err != nil || in.CA == "" {
		return cert, nil, err
	}
	ca, err = ParseCertificate(in.CA)
	if err != nil {
		return nil, nil, err
	}
	if cert.CheckSignatureFrom(ca) != nil {
		return nil, nil, iot.BadCertificate.Errorf("caCertificatePem has not signed the certificate")
	}
	return cert, ca, nil
}

// CertificateID has the parameters of the API calls that need only the id of a certificate.
type CertificateID struct {
	ID string `json:"certificateId"`
}

func (p *Principal) describe(key string) iot.Object {
	return iot.Object{
		"certificateId": strings.TrimPrefix(key, Certificate), "certificateArn": iot.ARN(key),
		"status": p.Status, "creationDate": p.Created, "certificateMode": modeName(p.SNIOnly),
	}
}

// DescribeCertificate returns a certificate.
func (r *certificateService) DescribeCertificate(
	c iot.Call, in *CertificateID,
) (iot.Object, error) {
	p, err := Principals.Require(r.shards, c, "principal", Certificate+in.ID)
	if err != nil {
		return nil, err
	}
	description := p.describe(Certificate+in.ID).With("caCertificateId", p.CA)
	if err := addCertificateDetails(description, p.PEM); err != nil {
		return nil, err
	}
	return iot.Object{"certificateDescription": description}, nil
}

// addCertificateDetails adds a certificate in PEM and its validity to a description.
func addCertificateDetails(description iot.Object, text string) error {
	cert, err := ParseCertificate(text)
	if err != nil {
		return err
	}
	description["certificatePem"] = text
	description["validity"] = iot.Object{
		"notBefore": cert.NotBefore.Unix(), "notAfter": cert.NotAfter.Unix(),
	}
	return nil
}

// ListCertificates returns certificates in the order of their ids.
func (r *certificateService) ListCertificates(c iot.Call, in *iot.Page) (iot.Object, error) {
	return listPage(r.shards, c, Principals, Certificate, *in, "certificates", "nextMarker",
		func(key string, p *Principal) any { return p.describe(key) })
}

// StatusChange has the parameters of the API call UpdateCertificate.
type StatusChange struct {
	CertificateID
	// Status is Active, Inactive or Revoked.
	Status string `json:"newStatus"`
}

// UpdateCertificate changes the status. Unless it is ACTIVE, the clients are disconnected.
func (r *certificateService) UpdateCertificate(c iot.Call, in *StatusChange) (iot.Object, error) {
	if !slices.Contains([]string{Active, Inactive, Revoked}, in.Status) {
		return nil, iot.InvalidRequest.Errorf("expected the newStatus ACTIVE, INACTIVE or REVOKED, "+
			"not %.40q", in.Status)
	}
	return nil, r.principals.setStatus.Do(c, Certificate+in.ID, in.Status)
}

// CertificateDeletion has the parameters of the API call DeleteCertificate.
type CertificateDeletion struct {
	CertificateID
	// Force deletes the certificate even if policies are attached to it.
	Force bool `json:"forceDelete"`
}

// DeleteCertificate deletes a certificate that is not active, and has no things.
func (r *certificateService) DeleteCertificate(
	c iot.Call, in *CertificateDeletion,
) (iot.Object, error) {
	return nil, r.principals.deletePrincipal.Do(c, Certificate+in.ID, in.Force)
}
