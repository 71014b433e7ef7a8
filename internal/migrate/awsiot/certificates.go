package awsiot

import (
	"context"
	"strconv"
)

// The statuses of certificates that a migration treats specially.
const (
	active   = "ACTIVE"
	inactive = "INACTIVE"
	revoked  = "REVOKED"
	pending  = "PENDING_ACTIVATION"
)

// description is the member of a response that describes a certificate or a CA.
const description = "certificateDescription"

// statusInUnio returns the status that a certificate gets. Those that Unio lacks, such as
// PENDING_TRANSFER, let no device in.
func statusInUnio(status string) string {
	if status == active || status == revoked || status == pending {
		return status
	}
	return inactive
}

// copyCertificate reads a certificate from AWS only if Unio lacks it, because the quota for that is
// low.
func (m *migration) copyCertificate(ctx context.Context, id string, item object) error {
	own, err := m.target.find(ctx, describeCertificate.request(id))
	if err != nil {
		return err
	}
	status := statusInUnio(item.text("status"))
	ownStatus := own.child(description).text("status")
	switch {
	case ownStatus == active && status == pending:
		return uncopyable("it is pending in AWS, and stays active in Unio, where its device may " +
			"have been provisioned")
	case ownStatus == status || own != nil && status == pending:
		return m.apply(ctx, kindCertificates, unchanged)
	case own != nil:
		return m.apply(ctx, kindCertificates, changed,
			updateCertificate.request(id).with("newStatus", status))
	case m.DryRun:
		return m.apply(ctx, kindCertificates, created)
	}
	found, err := m.source.get(ctx, describeCertificate.request(id))
	if err != nil {
		return err
	}
	certificate := found.child(description)
	register := registerCertificate
	hasCA := certificate.text("caCertificateId") != ""
	if certificate.text("certificateMode") == "SNI_ONLY" && !hasCA {
		register = registerWithoutCA
	}
	body := certificate.pick("certificatePem")
	body["status"] = statusInUnio(certificate.text("status"))
	return m.apply(ctx, kindCertificates, created, register.request().withJSON(body))
}

func (m *migration) removeCertificate(ctx context.Context, id string) error {
	own, err := m.target.get(ctx, describeCertificate.request(id))
	if err != nil {
		return err
	}
	var requests []request
	if own.child(description).text("status") == active {
		requests = append(requests, updateCertificate.request(id).with("newStatus", inactive))
	}
	arn := own.child(description).text("certificateArn")
	things, err := m.target.all(ctx, listThingsOfPrincipal,
		listThingsOfPrincipal.request().withHeader("X-Amzn-Principal", arn))
	if err != nil {
		return err
	}
	for thing := range things {
		requests = append(requests, withPrincipal(detachPrincipal, thing, arn))
	}
	requests = append(requests, deleteCertificate.request(id).with("forceDelete", "true"))
	return m.write(ctx, requests...)
}

func (m *migration) copyCA(ctx context.Context, id string, _ object) error {
	found, err := m.source.get(ctx, describeCA.request(id))
	if err != nil {
		return err
	}
	own, err := m.target.find(ctx, describeCA.request(id))
	if err != nil {
		return err
	}
	const config, autoRegistration = "registrationConfig", "autoRegistrationStatus"
	ca := found.child(description)
	body := object{config: found.child(config).pick("templateBody", "templateName", "roleArn")}
	switch {
	case own == nil:
		body["caCertificate"] = ca.text("certificatePem")
		body["certificateMode"] = ca.text("certificateMode")
		err = m.apply(ctx, kindCAs, created, importCA.request().withJSON(body).
			with("setAsActive", strconv.FormatBool(ca.text("status") == active)).
			with("allowAutoRegistration", strconv.FormatBool(ca.text(autoRegistration) == "ENABLE")))
	case own.hasSame(found, config) &&
		own.child(description).hasSame(ca, "status", autoRegistration):
		m.report.count(kindCAs, unchanged)
	default:
		if own.hasSame(found, config) {
			// The status must follow even if Unio lacks the CA's template.
			body = object{}
		}
		err = m.apply(ctx, kindCAs, changed, updateCA.request(id).withJSON(body).
			with("newStatus", ca.text("status")).
			with("newAutoRegistrationStatus", ca.text(autoRegistration)))
		err = m.keepOld(ctx, err, "the CA with its new status, and registers no devices by it",
			updateCA.request(id).with("newStatus", ca.text("status")).
				with("newAutoRegistrationStatus", "DISABLE"))
	}
	if err != nil {
		return err
	}
	return m.copyTags(ctx, ca.text("certificateArn"))
}

func (m *migration) removeCA(ctx context.Context, id string) error {
	return m.write(ctx, updateCA.request(id).with("newStatus", inactive), deleteCA.request(id))
}
