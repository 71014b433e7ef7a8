package provision

import (
	"fmt"
	"maps"
	"slices"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/policy"
	"github.com/uniomq/unio/internal/things/registry"
)

// subjectParameters has, for each parameter that comes from the subject of a device's certificate,
// the name that policies have for the attribute.
var subjectParameters = map[string]string{
	"AWS::IoT::Certificate::CommonName":                 "CommonName",
	"AWS::IoT::Certificate::Country":                    "Country",
	"AWS::IoT::Certificate::DistinguishedNameQualifier": "DistinguishedNameQualifier",
	"AWS::IoT::Certificate::Organization":               "Organization",
	"AWS::IoT::Certificate::OrganizationalUnit":         "OrganizationalUnit",
	"AWS::IoT::Certificate::SerialNumber":               "SerialNumber",
	"AWS::IoT::Certificate::StateName":                  "State",
}

// checkTemplateOfCA implements registry.Registry.CheckTemplate.
func (p *Provisioning) checkTemplateOfCA(c iot.Call, config registry.RegistrationConfig) error {
	if config.TemplateBody != "" {
		return p.checkBody(config.TemplateBody)
	}
	if config.TemplateName == "" {
		return nil
	}
	t, err := templates.Require(p.shards, c, "template", config.TemplateName)
	if err != nil {
		return err
	}
	return t.checkType(config.TemplateName, justInTime)
}

// checkNotNamedByCA returns an error if a CA provisions its devices by a template.
func (p *Provisioning) checkNotNamedByCA(c iot.Call, name string) error {
	id, err := p.registry.CAWithTemplate(c, name)
	if id != "" {
		return iot.DeleteConflict.Errorf("the CA certificate %s uses the template", id)
	}
	return err
}

// provisionJustInTime implements registry.Registry.Provision. A failure is reported among the
// HookFaults, because the device learns only that it is refused.
func (p *Provisioning) provisionJustInTime(c iot.Call, a *registry.Applicant) (string, error) {
	status, err := p.applyTemplateOfCA(c, a)
	fault := err
	if err != nil {
		fault = fmt.Errorf("the certificate %s: %w", a.ID, err)
	}
	p.recordHookResult(c.Tenant, caPrefix+a.Issuer.ID, fault)
	return status, err
}

// applyTemplateOfCA creates the thing and the policies for a pending certificate, and returns the
// status that the template gives it. It is safe to repeat.
func (p *Provisioning) applyTemplateOfCA(
	c iot.Call, a *registry.Applicant,
) (status string, _ error) {
	body, err := p.readTemplateOfCA(c, a.Issuer.Config)
	if err != nil {
		return "", err
	}
	values, err := body.certificateParameters(a)
	if err != nil {
		return "", err
	}
	// A device may have chosen its own subject, so none of these values may widen a policy.
	plan, err := body.evaluate(values, values)
	if err != nil {
		return "", err
	}
	status, err = p.checkDevicePlan(c, plan, a.ID)
	if err != nil {
		return "", err
	}
	return status, p.applyPlan(c, plan, a.ID)
}

// readTemplateOfCA returns the template that a CA has or names.
func (p *Provisioning) readTemplateOfCA(
	c iot.Call, config registry.RegistrationConfig,
) (*templateBody, error) {
	if config.TemplateBody != "" {
		return parseStoredBody(config.TemplateBody)
	}
	t, err := templates.Require(p.shards, c, "template", config.TemplateName)
	if err != nil {
		return nil, err
	}
	if err := t.checkUsable(config.TemplateName, justInTime); err != nil {
		return nil, err
	}
	return parseStoredBody(t.Body)
}

// certificateParameters returns the values that a device's certificate gives the parameters of the
// template. As in AWS, it must have a value for each of those that the template declares.
func (b *templateBody) certificateParameters(a *registry.Applicant) (map[string]string, error) {
	values := map[string]string{certificateIDParameter: a.ID}
	for _, name := range slices.Sorted(maps.Keys(b.Parameters)) {
		attribute, isOfSubject := subjectParameters[name]
		if !isOfSubject {
			continue
		}
		found := policy.NameValues(a.Certificate.Subject, attribute)
		if len(found) > 0 {
			values[name] = found[0]
		} else if b.Parameters[name].Default == nil {
			return nil, iot.InvalidRequest.Errorf("the template declares %s, and the subject of "+
				"the certificate has no such attribute", name)
		}
	}
	return values, nil
}
