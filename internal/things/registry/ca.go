package registry

import (
	"cmp"
	"crypto/rsa"
	"crypto/x509"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
	"github.com/uniomq/unio/internal/transport/certs"
)

// cas has the registered certificate authorities, by the ids of their certificates.
const cas = shard.Table[CA]("ca")

// The modes of certificates. Unio stores the mode, and requires a server name in neither.
const (
	modeDefault = "DEFAULT"
	modeSNIOnly = "SNI_ONLY"
)

// The values of autoRegistrationStatus.
const (
	autoRegistrationOn  = "ENABLE"
	autoRegistrationOff = "DISABLE"
)

// CA is the stored form of a certificate authority that signs the certificates of a user's devices.
type CA struct {
	// PEM is the authority's certificate.
	PEM string `json:"pem"`
	// Status is Active or Inactive.
	Status string `json:"status"`
	// SNIOnly is true if the CA was registered without proof that the user has its private key.
	SNIOnly bool `json:"sniOnly,omitempty"`
	// AutoRegistration is true if a certificate of this CA is registered when it first connects.
	AutoRegistration bool `json:"autoRegistration,omitempty"`
	// Config names the template that provisions such a certificate. It is empty if there is none.
	Config RegistrationConfig `json:"config,omitzero"`
	// Generation is a random UUID. It distinguishes this registration from earlier ones.
	Generation string `json:"generation"`
	// Revision starts at 1, and grows with each update. The API calls it customerVersion.
	Revision int64 `json:"revision"`
	// Created is when the CA was registered, in seconds since 1970.
	Created int64 `json:"created"`
	// Updated is when the CA was last changed, in seconds since 1970.
	Updated int64 `json:"updated"`
}

// RegistrationConfig has the template for just-in-time provisioning, by its text or by its name.
type RegistrationConfig struct {
	// TemplateBody is the JSON text of a template.
	TemplateBody string `json:"templateBody,omitempty"`
	// Role is the AWS role that goes with TemplateBody. Unio only stores it.
	Role string `json:"roleArn,omitempty"`
	// TemplateName names a stored template of the type JITP.
	TemplateName string `json:"templateName,omitempty"`
}

// caService has the transactions on CAs and on their index.
type caService struct {
	*environment
	// CheckTemplate returns an error unless the template of a CA can provision devices. The
	// provisioning service sets it.
	CheckTemplate func(iot.Call, RegistrationConfig) error
	// createCA stores a new CA.
	createCA shard.Change[*CA]
	// updateCA changes a CA.
	updateCA shard.Change[*CAChange]
	// deleteCA deletes a CA. If its argument is true, it also deletes an active one.
	deleteCA shard.Change[bool]
	issuerOps
	verificationOps
}

func (r *caService) registerCAOps() {
	r.CheckTemplate = func(iot.Call, RegistrationConfig) error { return nil }
	r.createCA = shard.NewChange(r.shards, "create-ca", r.putCA)
	r.updateCA = shard.NewChange(r.shards, "update-ca", changeCA)
	r.deleteCA = shard.NewChange(r.shards, "delete-ca", r.removeCA)
	r.registerIssuerOps()
	r.registerVerificationOps()
}

// purgeCAs removes the CAs and the registration code of a tenant.
func (r *caService) purgeCAs(c iot.Call) error {
	var failure iot.FirstError
	failure.Add(cas.Purge(r.shards, c, nil))
	failure.Add(issuers.Purge(r.shards, c, nil))
	failure.Add(registrationCodes.Purge(r.shards, c, nil))
	return failure.Err()
}

func caARN(id string) string { return iot.ARN("cacert/" + id) }

func modeName(sniOnly bool) string {
	if sniOnly {
		return modeSNIOnly
	}
	return modeDefault
}

// putCA is the function of the Op createCA.
func (r *caService) putCA(tx *shard.Tx, ca *CA) error {
	if cas.Get(tx) != nil {
		return &iot.Error{
			Kind: iot.Exists, Message: "the CA certificate is registered already",
			Details: iot.Object{"resourceId": tx.Key, "resourceArn": caARN(tx.Key)},
		}
	}
	ca.Generation = NewID()
	ca.Revision = 1
	ca.Created = tx.Now.Unix()
	ca.Updated = ca.Created
	cas.Put(tx, ca)
	return r.scheduleIndexing(tx, ca)
}

// changeCA is the function of the Op updateCA.
func changeCA(tx *shard.Tx, in *CAChange) error {
	ca := cas.Get(tx)
	if ca == nil {
		return iot.Missing("CA certificate", tx.Key)
	}
	ca.Status = cmp.Or(in.Status, ca.Status)
	if in.AutoRegistration != "" {
		ca.AutoRegistration = in.AutoRegistration == autoRegistrationOn
	}
	if in.Config != nil {
		ca.Config = *in.Config
	}
	if in.RemoveAutoRegistration {
		ca.AutoRegistration = false
		ca.Config = RegistrationConfig{}
	}
	ca.Revision++
	ca.Updated = tx.Now.Unix()
	cas.Put(tx, ca)
	return nil
}

// removeCA is the function of the Op deleteCA.
func (r *caService) removeCA(tx *shard.Tx, force bool) error {
	ca := cas.Get(tx)
	if ca == nil {
		return iot.Missing("CA certificate", tx.Key)
	}
	if ca.Status == Active && !force {
		return iot.CertificateState.Errorf("the CA certificate must be deactivated first")
	}
	cas.Put(tx, nil)
	return r.scheduleIndexing(tx, ca)
}

// NewCA has the parameters of the API call RegisterCACertificate.
type NewCA struct {
	Activation
	// PEM is the certificate of the CA.
	PEM string `json:"caCertificate"`
	// Verification is a certificate in PEM that the CA has signed, and whose common name is the
	// registration code. Only the mode DEFAULT has one.
	Verification string `json:"verificationCertificate"`
	// AutoRegistration lets devices register their certificates by connecting.
	AutoRegistration bool `json:"allowAutoRegistration"`
	// Config names the template that provisions those devices. It may be empty.
	Config RegistrationConfig `json:"registrationConfig"`
	// Mode is DEFAULT or SNI_ONLY. Empty means DEFAULT.
	Mode string `json:"certificateMode"`
}

// RegisterCACertificate adds a CA. In the mode DEFAULT, the caller must prove that it has the CA's
// private key.
func (r *caService) RegisterCACertificate(c iot.Call, in *NewCA) (iot.Object, error) {
	cert, err := r.checkNewCA(in)
	if err != nil {
		return nil, err
	}
	if err := r.checkVerification(c, cert, in); err != nil {
		return nil, err
	}
	if err := r.CheckTemplate(c, in.Config); err != nil {
		return nil, err
	}
	return r.addCA(c, cert, in)
}

// ImportCACertificate adds a CA that AWS has verified already, and keeps its mode. A template that
// it names may be imported later. It is no operation of AWS's API.
func (r *caService) ImportCACertificate(c iot.Call, in *NewCA) (iot.Object, error) {
	cert, err := r.checkNewCA(in)
	if err != nil {
		return nil, err
	}
	if in.Config.TemplateName == "" {
		if err := r.CheckTemplate(c, in.Config); err != nil {
			return nil, err
		}
	}
	return r.addCA(c, cert, in)
}

// checkNewCA checks what needs no stored data, and returns the CA's certificate.
func (r *caService) checkNewCA(in *NewCA) (*x509.Certificate, error) {
	if in.Mode != "" && in.Mode != modeDefault && in.Mode != modeSNIOnly {
		return nil, iot.InvalidRequest.Errorf(
			"expected the certificateMode DEFAULT or SNI_ONLY, not %.40q", in.Mode)
	}
	cert, err := ParseCertificate(in.PEM)
	if err != nil {
		return nil, err
	}
	// Certificates before version 3 have no extensions, and so cannot be marked as a CA.
	if cert.Version == 3 && !cert.IsCA {
		return nil, iot.BadCertificate.Errorf(
			"caCertificate: expected a certificate with the basic constraint CA:TRUE")
	}
	// The size of the key bounds the work for checking a certificate that claims this issuer.
	if key, ok := cert.PublicKey.(*rsa.PublicKey); ok && key.N.BitLen() > 4*rsaBits {
		return nil, iot.BadCertificate.Errorf("caCertificate: expected at most 8,192 bits in the key")
	}
	return cert, in.Config.check()
}

// maxRoleARN is the length of the longest ARN of a role, as in AWS.
const maxRoleARN = 2048

func (config RegistrationConfig) check() error {
	switch {
	case len(config.Role) > maxRoleARN:
		return iot.InvalidRequest.Errorf("roleArn: expected at most %d bytes", maxRoleARN)
	case config.TemplateName == "":
		return nil
	case config.TemplateBody != "":
		return iot.InvalidRequest.Errorf(
			"registrationConfig: expected templateBody or templateName, not both")
	}
	return iot.TemplateName.Check(config.TemplateName)
}

func (r *caService) addCA(c iot.Call, cert *x509.Certificate, in *NewCA) (iot.Object, error) {
	id := certs.Fingerprint(cert)
	err := r.createCA.Do(c, id, &CA{
		PEM: encodePEM("CERTIFICATE", cert.Raw), Status: in.status(),
		SNIOnly: in.Mode == modeSNIOnly, AutoRegistration: in.AutoRegistration, Config: in.Config,
	})
	return iot.Object{"certificateId": id, "certificateArn": caARN(id)}, err
}

func (ca *CA) summary(id string) iot.Object {
	return iot.Object{
		"certificateId": id, "certificateArn": caARN(id), "status": ca.Status,
		"creationDate": ca.Created,
	}
}

// DescribeCACertificate returns a CA.
func (r *caService) DescribeCACertificate(c iot.Call, in *CertificateID) (iot.Object, error) {
	ca, err := cas.Require(r.shards, c, "CA certificate", in.ID)
	if err != nil {
		return nil, err
	}
	description := ca.summary(in.ID)
	if err := addCertificateDetails(description, ca.PEM); err != nil {
		return nil, err
	}
	description["autoRegistrationStatus"] = autoRegistrationOff
	if ca.AutoRegistration {
		description["autoRegistrationStatus"] = autoRegistrationOn
	}
	description["certificateMode"] = modeName(ca.SNIOnly)
	description["customerVersion"] = ca.Revision
	description["generationId"] = ca.Generation
	description["lastModifiedDate"] = ca.Updated
	out := iot.Object{"certificateDescription": description}
	if ca.Config != (RegistrationConfig{}) {
		out["registrationConfig"] = ca.Config
	}
	return out, nil
}

// CAChange has the parameters of the API call UpdateCACertificate.
type CAChange struct {
	CertificateID
	// Status is Active or Inactive, or empty to keep the status.
	Status string `json:"newStatus"`
	// AutoRegistration is ENABLE or DISABLE, or empty to keep the setting.
	AutoRegistration string `json:"newAutoRegistrationStatus"`
	// Config replaces the CA's template, unless it is nil.
	Config *RegistrationConfig `json:"registrationConfig"`
	// RemoveAutoRegistration disables registration by connecting, and removes the template.
	RemoveAutoRegistration bool `json:"removeAutoRegistration"`
}

// UpdateCACertificate changes a CA. That has no effect on certificates that are registered already.
func (r *caService) UpdateCACertificate(c iot.Call, in *CAChange) (iot.Object, error) {
	if in.Status != "" && in.Status != Active && in.Status != Inactive {
		return nil, iot.InvalidRequest.Errorf(
			"expected the newStatus ACTIVE or INACTIVE, not %.40q", in.Status)
	}
	if s := in.AutoRegistration; s != "" && s != autoRegistrationOn && s != autoRegistrationOff {
		return nil, iot.InvalidRequest.Errorf(
			"expected the newAutoRegistrationStatus ENABLE or DISABLE, not %.40q", s)
	}
	if in.Config != nil {
		if err := in.Config.check(); err != nil {
			return nil, err
		}
		if err := r.CheckTemplate(c, *in.Config); err != nil {
			return nil, err
		}
	}
	return nil, r.updateCA.Do(c, in.ID, in)
}

// DeleteCACertificate deletes a CA that is not active. Its certificates stay registered.
func (r *caService) DeleteCACertificate(c iot.Call, in *CertificateID) (iot.Object, error) {
	return nil, r.deleteCA.Do(c, in.ID, false)
}

// CAQuery has the parameters of the API call ListCACertificates.
type CAQuery struct {
	iot.Page
	// TemplateName is the template that the listed CAs must name. It may be empty.
	TemplateName string `json:"templateName"`
}

// ListCACertificates returns CAs in the order of their ids.
func (r *caService) ListCACertificates(c iot.Call, in *CAQuery) (iot.Object, error) {
	return listPage(r.shards, c, cas, "", in.Page, "certificates", "nextMarker",
		func(id string, ca *CA) any {
			if in.TemplateName != "" && in.TemplateName != ca.Config.TemplateName {
				return nil
			}
			return ca.summary(id)
		})
}

// CAWithTemplate returns the id of a CA that names a template, or "" if there is none.
func (r *caService) CAWithTemplate(c iot.Call, template string) (id string, _ error) {
	err := cas.Each(r.shards, c, "", func(page []shard.Entry[CA]) error {
		for _, entry := range page {
			if entry.Record.Config.TemplateName == template {
				id = entry.Key
			}
		}
		return nil
	})
	return id, err
}

// CAPage has the parameters of the API call ListCertificatesByCA.
type CAPage struct {
	iot.Page
	// CA is the id of the CA's certificate.
	CA string `json:"caCertificateId"`
}

// ListCertificatesByCA returns the certificates that were registered with a CA.
func (r *caService) ListCertificatesByCA(c iot.Call, in *CAPage) (iot.Object, error) {
	return listPage(r.shards, c, Principals, Certificate, in.Page, "certificates", "nextMarker",
		func(key string, p *Principal) any {
			if p.CA != in.CA {
				return nil
			}
			return p.describe(key)
		})
}
