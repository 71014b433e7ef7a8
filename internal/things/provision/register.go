package provision

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/transport/certs"
)

// The values of OverrideSettings.
const (
	overrideFail      = "FAIL"
	overrideReplace   = "REPLACE"
	overrideMerge     = "MERGE"
	overrideDoNothing = "DO_NOTHING"
)

// provisioningPlan is a provisioning template with a device's parameters filled in. Its resources
// are the thing, the certificate and the policies to create.
type provisioningPlan struct {
	// thing is the thing to create or update. It is nil if the template has none.
	thing *registry.NewThing
	// groups has the names of the groups that the thing joins.
	groups []string
	// overrides says what happens if the thing exists already.
	overrides overrideSettings
	// certificateProperties has the Properties of the template's certificate, by name.
	certificateProperties map[string]string
	// statusOverride says what happens if the certificate has another status, and is not pending.
	statusOverride string
	// policies are attached to the certificate. One without a document must exist already.
	policies []registry.NewPolicy
	// deviceConfiguration is sent to the device in the response.
	deviceConfiguration any
	// resourceARNs has the ARN of each resource, by the resource's name in the template.
	resourceARNs map[string]string
	// certificateResource is the name of the certificate's resource in the template.
	certificateResource string
}

// evaluate fills in the parameters from values. deviceValues has those that a device has sent. They
// must not bring the syntax of policies into a policy.
func (b *templateBody) evaluate(values, deviceValues map[string]string) (*provisioningPlan, error) {
	e := &evaluator{templateBody: b, values: values}
	p := &provisioningPlan{resourceARNs: map[string]string{}}
	p.deviceConfiguration = e.eval(b.DeviceConfiguration)
	texts := func(v any) map[string]string {
		all := map[string]string{}
		members := map[string]any{}
		if v != nil {
			members, _ = v.(map[string]any)
			if members == nil {
				e.fail("the template has no object where one is expected")
			}
		}
		for name, member := range members {
			all[name] = e.text(member)
		}
		return all
	}
	for _, name := range slices.Sorted(maps.Keys(b.Resources)) {
		r := b.Resources[name]
		e.untrusted = nil
		if r.Properties["PolicyDocument"] != nil {
			e.untrusted = deviceValues
		}
		properties, _ := e.eval(r.Properties).(map[string]any)
		switch r.Type {
		case certificateResourceType:
			p.certificateProperties = texts(properties)
			p.certificateResource = name
			p.statusOverride = r.OverrideSettings.Status
		case thingResourceType:
			p.thing = &registry.NewThing{
				ThingName: registry.ThingName{Name: e.text(properties["ThingName"])},
				Type:      e.text(properties["ThingTypeName"]),
				Attributes: &registry.AttributePayload{
					Attributes: texts(properties["AttributePayload"]),
				},
			}
			p.groups = iot.Map(e.list(properties["ThingGroups"]), e.text)
			p.overrides = r.OverrideSettings
			p.resourceARNs[name] = iot.ARN("thing/" + p.thing.Name)
			if e.err == nil {
				e.err = iot.ThingName.Check(p.thing.Name)
			}
		default:
			p.policies = append(p.policies, e.buildPolicy(properties))
			p.resourceARNs[name] = iot.ARN("policy/" + p.policies[len(p.policies)-1].Name)
		}
	}
	return p, e.err
}

// buildPolicy returns the policy for a resource's properties. Without a PolicyName, the hash of the
// document is its name.
func (e *evaluator) buildPolicy(properties map[string]any) (p registry.NewPolicy) {
	if document, ok := properties["PolicyDocument"].(map[string]any); ok {
		// Encoding cannot fail, because the value was decoded from JSON.
		text, _ := json.Marshal(document)
		p.Document = string(text)
	} else {
		p.Document = e.text(properties["PolicyDocument"])
	}
	p.Name = cmp.Or(e.text(properties["PolicyName"]),
		fmt.Sprintf("%x", sha256.Sum256([]byte(p.Document))))
	return p
}

// certificateStatus returns the status that the certificate gets in the end.
func (p *provisioningPlan) certificateStatus() (string, error) {
	status, err := parseStatus(p.certificateProperties["Status"])
	if err != nil {
		return "", iot.InvalidRequest.Errorf("the template: %v", err)
	}
	return status, nil
}

// statusAfter returns the status that a certificate gets which is registered with a status already.
func (p *provisioningPlan) statusAfter(current string) (string, error) {
	wanted, err := p.certificateStatus()
	switch {
	case err != nil:
		return "", err
	case current == registry.Revoked:
		return "", iot.CertificateState.Errorf("the certificate is revoked")
	case current == registry.Pending || current == wanted:
		return wanted, nil
	case p.statusOverride == overrideFail:
		return "", iot.Conflict.Errorf("the certificate is %s: see the template's OverrideSettings",
			current)
	case p.statusOverride == overrideDoNothing || wanted == registry.Pending:
		return current, nil
	}
	return wanted, nil
}

// attachmentType returns how the certificate is attached to the thing.
func (p *provisioningPlan) attachmentType() registry.AttachmentType {
	return registry.AttachmentType{Type: p.certificateProperties["ThingPrincipalType"]}
}

func parseStatus(text string) (string, error) {
	status := strings.ToUpper(cmp.Or(text, registry.Active))
	if !slices.Contains([]string{registry.Active, registry.Inactive, registry.Pending}, status) {
		return "", errors.New("expected the Status ACTIVE, INACTIVE or PENDING_ACTIVATION")
	}
	return status, nil
}

// checkPlan returns an error if a plan names a missing group or policy, or has an invalid policy.
// It changes nothing.
func (p *Provisioning) checkPlan(c iot.Call, plan *provisioningPlan) error {
	var failure iot.FirstError
	failure.Add(plan.attachmentType().Check())
	for _, group := range plan.groups {
		_, err := registry.Groups.Require(p.shards, c, "group", group)
		failure.Add(err)
	}
	for _, policy := range plan.policies {
		if policy.Document == "" {
			_, err := p.registry.GetPolicy(c, &registry.VersionID{PolicyName: policy.PolicyName})
			failure.Add(err)
		} else {
			failure.Add(p.registry.CheckPolicy(&policy))
		}
	}
	return failure.Err()
}

// checkDevicePlan is checkPlan for a plan that must be about the certificate of the device that is
// being provisioned. It returns the status that the certificate gets in the end.
func (p *Provisioning) checkDevicePlan(
	c iot.Call, plan *provisioningPlan, certID string,
) (status string, _ error) {
	if plan.certificateProperties["CertificateId"] != certID {
		return "", iot.InvalidRequest.Errorf(`the template: expected the CertificateId {"Ref": %q}`,
			certificateIDParameter)
	}
	status, err := plan.certificateStatus()
	if err != nil {
		return "", err
	}
	return status, p.checkPlan(c, plan)
}

// applyPlan carries out a plan, except for activating the certificate. It is safe to repeat.
func (p *Provisioning) applyPlan(c iot.Call, plan *provisioningPlan, certID string) (err error) {
	r := p.registry
	key := registry.Certificate + certID
	plan.resourceARNs[plan.certificateResource] = iot.ARN(key)
	if plan.thing != nil {
		err = p.applyThing(c, plan)
		if err == nil {
			_, err = r.AttachThingPrincipal(c, &registry.Attachment{
				ThingName: plan.thing.ThingName, Principal: key,
				AttachmentType: plan.attachmentType(),
			})
		}
	}
	for i := 0; i < len(plan.policies) && err == nil; i++ {
		policy := &plan.policies[i]
		if policy.Document != "" {
			_, err = r.CreatePolicy(c, policy)
		}
		if err == nil || iot.Is(err, iot.Exists) {
			_, err = r.AttachPolicy(c, &registry.Target{PolicyName: policy.PolicyName, Target: key})
		}
	}
	return err
}

// applyThing creates or updates the thing of a plan, and sets its groups.
func (p *Provisioning) applyThing(c iot.Call, plan *provisioningPlan) error {
	r := p.registry
	name := plan.thing.Name
	overrides := plan.overrides
	old, err := registry.Things.Read(p.shards, c, name)
	if err != nil {
		return err
	}
	if old == nil {
		old = new(registry.Thing)
		overrides = overrideSettings{}
		_, err = r.CreateThing(c, plan.thing)
	} else {
		err = p.overrideThing(c, plan, old)
	}
	for _, group := range slices.Concat(plan.groups, old.Groups) {
		m := &registry.Membership{Thing: name, Group: group}
		switch wanted := slices.Contains(plan.groups, group); {
		case err != nil || overrides.ThingGroups == overrideDoNothing:
		case wanted:
			_, err = r.AddThingToThingGroup(c, m)
		case overrides.ThingGroups == overrideReplace:
			_, err = r.RemoveThingFromThingGroup(c, m)
		}
	}
	return err
}

// overrideThing changes the attributes and the type of an existing thing, as far as the plan's
// overrides allow it.
func (p *Provisioning) overrideThing(
	c iot.Call, plan *provisioningPlan, old *registry.Thing,
) error {
	want := plan.thing
	overrides := plan.overrides
	maps.DeleteFunc(want.Attributes.Attributes, func(_, value string) bool { return value == "" })
	otherAttributes := !maps.Equal(old.Attributes, want.Attributes.Attributes)
	otherGroups := !slices.Equal(old.Groups, slices.Sorted(slices.Values(plan.groups)))
	if otherAttributes && cmp.Or(overrides.AttributePayload, overrideFail) == overrideFail ||
		old.Type != want.Type && cmp.Or(overrides.ThingTypeName, overrideFail) == overrideFail ||
		otherGroups && overrides.ThingGroups == overrideFail {
		return iot.Conflict.Errorf("the thing %s exists with other properties: see the template's "+
			"OverrideSettings", want.Name)
	}
	change := &registry.ThingChange{NewThing: registry.NewThing{ThingName: want.ThingName}}
	if otherAttributes && overrides.AttributePayload != overrideDoNothing {
		want.Attributes.Merge = overrides.AttributePayload == overrideMerge
		change.Attributes = want.Attributes
	}
	if old.Type != want.Type && overrides.ThingTypeName != overrideDoNothing {
		change.Type = want.Type
		change.RemoveType = want.Type == "" && overrides.ThingTypeName == overrideReplace
	}
	if change.Attributes == nil && change.Type == "" && !change.RemoveType {
		return nil
	}
	_, err := p.registry.UpdateThing(c, change)
	return err
}

// Registration has the parameters of the API call RegisterThing.
type Registration struct {
	// Body is the JSON text of a template.
	Body string `json:"templateBody"`
	// Parameters has the values for the template's parameters, by name.
	Parameters map[string]string `json:"parameters"`
}

// RegisterThing applies a template for a backend. authorize returns an error if the caller may not
// register the thing.
func (p *Provisioning) RegisterThing(
	c iot.Call, in *Registration, authorize func(thing string) error,
) (iot.Object, error) {
	b, err := parseBody(in.Body)
	if err != nil {
		return nil, err
	}
	plan, err := b.evaluate(in.Parameters, nil)
	if err != nil {
		return nil, iot.InvalidRequest.Errorf("%v", err)
	}
	var failure iot.FirstError
	if plan.thing != nil {
		failure.Add(authorize(plan.thing.Name))
	}
	_, err = plan.certificateStatus()
	failure.Add(err)
	failure.Add(p.checkPlan(c, plan))
	if err := failure.Err(); err != nil {
		return nil, err
	}
	properties := plan.certificateProperties
	if properties["CertificateId"] == "" && properties["CertificatePem"] == "" {
		return p.registerByCSR(c, plan)
	}
	id, err := p.findOrRegisterCertificate(c, properties)
	if err != nil {
		return nil, err
	}
	principal, err := registry.Principals.Require(p.shards, c, "principal", registry.Certificate+id)
	if err != nil {
		return nil, err
	}
	status, err := plan.statusAfter(principal.Status)
	if err == nil {
		err = p.applyPlan(c, plan, id)
	}
	if err == nil && status != principal.Status {
		_, err = p.registry.UpdateCertificate(c,
			&registry.StatusChange{CertificateID: registry.CertificateID{ID: id}, Status: status})
	}
	if err != nil {
		return nil, err
	}
	return iot.Object{"certificatePem": principal.PEM, "resourceArns": plan.resourceARNs}, nil
}

// registerByCSR issues the certificate of a plan from its signing request, and applies the plan.
// The certificate gets an ownership token, so that it expires if the plan fails.
func (p *Provisioning) registerByCSR(c iot.Call, plan *provisioningPlan) (iot.Object, error) {
	cert, err := p.registry.Issue(plan.certificateProperties["CertificateSigningRequest"])
	if err != nil {
		return nil, err
	}
	plan.certificateProperties["CertificateId"] = certs.Fingerprint(cert)
	token := newOwnershipToken(cert)
	made, err := p.registry.Register(c, cert, registry.Pending, token)
	if err == nil {
		_, err = p.applyWithToken(c, plan, token, "")
	}
	if err != nil {
		return nil, err
	}
	return iot.Object{
		"certificatePem": made["certificatePem"], "resourceArns": plan.resourceARNs,
	}, nil
}

// findOrRegisterCertificate returns the id of the certificate that the properties name. If they
// have its PEM instead, it registers the certificate first.
func (p *Provisioning) findOrRegisterCertificate(
	c iot.Call, properties map[string]string,
) (string, error) {
	if id := properties["CertificateId"]; id != "" {
		return id, nil
	}
	cert, err := registry.ParseCertificate(properties["CertificatePem"])
	if err == nil {
		_, err = p.registry.RegisterCertificate(c, &registry.Registration{
			PEM: properties["CertificatePem"], CA: properties["CACertificatePem"],
			Status: registry.Pending,
		})
	}
	if err != nil && !iot.Is(err, iot.Exists) {
		return "", err
	}
	return certs.Fingerprint(cert), nil
}
