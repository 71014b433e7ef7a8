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
	fail    = "FAIL"
	replace = "REPLACE"
	merge   = "MERGE"
	keep    = "DO_NOTHING"
)

// plan is a template with its parameters filled in.
type plan struct {
	thing         *registry.NewThing // may be nil
	groups        []string
	overrides     overrides
	certificate   map[string]string // its properties
	policies      []registry.NewPolicy
	configuration any
	arns          map[string]string // by the names of the resources
	resource      string            // the name of the certificate
}

// plan fills in values, of which a device has chosen those that equal its own.
func (b *body) plan(values, own map[string]string) (*plan, error) {
	e, p := &evaluator{body: b, values: values}, &plan{arns: map[string]string{}}
	p.configuration = e.value(b.DeviceConfiguration)
	texts := func(v any) map[string]string {
		all, members := map[string]string{}, map[string]any{}
		if v != nil {
			if members, _ = v.(map[string]any); members == nil {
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
		if e.suspect = nil; r.Properties["PolicyDocument"] != nil {
			e.suspect = own
		}
		has, _ := e.value(r.Properties).(map[string]any)
		switch r.Type {
		case aCertificate:
			p.certificate, p.resource = texts(has), name
		case aThing:
			p.thing = &registry.NewThing{
				ThingName:  registry.ThingName{Name: e.text(has["ThingName"])},
				Type:       e.text(has["ThingTypeName"]),
				Attributes: &registry.AttributePayload{Attributes: texts(has["AttributePayload"])},
			}
			p.groups, p.overrides = iot.Map(e.list(has["ThingGroups"]), e.text), r.OverrideSettings
			p.arns[name] = iot.ARN("thing/" + p.thing.Name)
			e.err = cmp.Or(e.err, iot.ThingName.Check(p.thing.Name))
		default:
			p.policies = append(p.policies, e.policy(has))
			p.arns[name] = iot.ARN("policy/" + p.policies[len(p.policies)-1].Name)
		}
	}
	return p, e.err
}

// policy names a document by its hash, unless the template names it.
func (e *evaluator) policy(has map[string]any) (p registry.NewPolicy) {
	if document, ok := has["PolicyDocument"].(map[string]any); ok {
		text, _ := json.Marshal(document) // it has come from JSON
		p.Document = string(text)
	} else {
		p.Document = e.text(has["PolicyDocument"])
	}
	p.Name = cmp.Or(e.text(has["PolicyName"]), fmt.Sprintf("%x", sha256.Sum256([]byte(p.Document))))
	return p
}

func (p *plan) status() (string, error) {
	status, err := parseStatus(p.certificate["Status"])
	if err != nil {
		return "", iot.InvalidRequest.Errorf("the template: %v", err)
	}
	return status, nil
}

func parseStatus(text string) (string, error) {
	status := strings.ToUpper(cmp.Or(text, registry.Active))
	if !slices.Contains([]string{registry.Active, registry.Inactive, registry.Pending}, status) {
		return "", errors.New("expected the Status ACTIVE, INACTIVE or PENDING_ACTIVATION")
	}
	return status, nil
}

// check finds what a plan lacks before anything is changed.
func (p *Provisioning) check(c iot.Call, todo *plan) (err error) {
	for _, group := range todo.groups {
		_, missing := registry.Groups.Need(p.s, c, "group", group)
		err = cmp.Or(err, missing)
	}
	for _, policy := range todo.policies {
		if policy.Document == "" {
			_, missing := p.registry.GetPolicy(c,
				&registry.VersionID{PolicyName: policy.PolicyName})
			err = cmp.Or(err, missing)
		} else {
			err = cmp.Or(err, policy.Check())
		}
	}
	return err
}

// apply does all but the activation of the certificate. It can be repeated.
func (p *Provisioning) apply(c iot.Call, todo *plan, certificate string) (err error) {
	r, key := p.registry, registry.Certificate+certificate
	todo.arns[todo.resource] = iot.ARN(key)
	if todo.thing != nil {
		if err = p.applyThing(c, todo); err == nil {
			_, err = r.AttachThingPrincipal(c,
				&registry.Attachment{ThingName: todo.thing.ThingName, Principal: key})
		}
	}
	for i := 0; i < len(todo.policies) && err == nil; i++ {
		policy := &todo.policies[i]
		if policy.Document != "" {
			_, err = r.CreatePolicy(c, policy)
		}
		if err == nil || iot.Is(err, iot.Exists) {
			_, err = r.AttachPolicy(c, &registry.Target{PolicyName: policy.PolicyName, Target: key})
		}
	}
	return err
}

func (p *Provisioning) applyThing(c iot.Call, todo *plan) error {
	r, name, how := p.registry, todo.thing.Name, todo.overrides
	old, err := registry.Things.Read(p.s, c, name)
	if err != nil {
		return err
	}
	if old == nil {
		old, how = new(registry.Thing), overrides{}
		_, err = r.CreateThing(c, todo.thing)
	} else {
		err = p.overrideThing(c, todo, old)
	}
	for _, group := range slices.Concat(todo.groups, old.Groups) {
		m := &registry.Membership{Thing: name, Group: group}
		switch wanted := slices.Contains(todo.groups, group); {
		case err != nil || how.ThingGroups == keep:
		case wanted:
			_, err = r.AddThingToThingGroup(c, m)
		case how.ThingGroups == replace:
			_, err = r.RemoveThingFromThingGroup(c, m)
		}
	}
	return err
}

func (p *Provisioning) overrideThing(c iot.Call, todo *plan, old *registry.Thing) error {
	want, how := todo.thing, todo.overrides
	maps.DeleteFunc(want.Attributes.Attributes, func(_, value string) bool { return value == "" })
	otherAttributes := !maps.Equal(old.Attributes, want.Attributes.Attributes)
	otherGroups := !slices.Equal(old.Groups, slices.Sorted(slices.Values(todo.groups)))
	if otherAttributes && cmp.Or(how.AttributePayload, fail) == fail ||
		old.Type != want.Type && cmp.Or(how.ThingTypeName, fail) == fail ||
		otherGroups && how.ThingGroups == fail {
		return iot.Conflict.Errorf("the thing %s exists with other properties: see the template's "+
			"OverrideSettings", want.Name)
	}
	change := &registry.ThingChange{NewThing: registry.NewThing{ThingName: want.ThingName}}
	if otherAttributes && how.AttributePayload != keep {
		change.Attributes, want.Attributes.Merge = want.Attributes, how.AttributePayload == merge
	}
	if old.Type != want.Type && how.ThingTypeName != keep {
		change.Type, change.RemoveType = want.Type, want.Type == "" && how.ThingTypeName == replace
	}
	if change.Attributes == nil && change.Type == "" && !change.RemoveType {
		return nil
	}
	_, err := p.registry.UpdateThing(c, change)
	return err
}

// Registration is the input of RegisterThing.
type Registration struct {
	Body       string            `json:"templateBody"`
	Parameters map[string]string `json:"parameters"`
}

// RegisterThing applies a template for a backend. may returns an error if the thing is denied.
func (p *Provisioning) RegisterThing(
	c iot.Call, in *Registration, may func(thing string) error,
) (iot.Object, error) {
	b, err := parseBody(in.Body)
	if err != nil {
		return nil, err
	}
	todo, err := b.plan(in.Parameters, nil)
	if err != nil {
		return nil, iot.InvalidRequest.Errorf("%v", err)
	}
	status, err := todo.status()
	if todo.thing != nil {
		err = cmp.Or(may(todo.thing.Name), err)
	}
	if err = cmp.Or(err, p.check(c, todo)); err != nil {
		return nil, err
	}
	if todo.certificate["CertificateId"]+todo.certificate["CertificatePem"] == "" {
		return p.registerByCSR(c, todo)
	}
	id, err := p.certificateOf(c, todo.certificate)
	if err != nil {
		return nil, err
	}
	principal, err := registry.Principals.Need(p.s, c, "principal", registry.Certificate+id)
	if err == nil && principal.Status == registry.Revoked {
		err = iot.CertificateState.Errorf("the certificate is revoked")
	}
	if err == nil {
		err = p.apply(c, todo, id)
	}
	if err == nil && status != principal.Status && status != registry.Pending {
		_, err = p.registry.UpdateCertificate(c,
			&registry.StatusChange{CertificateID: registry.CertificateID{ID: id}, Status: status})
	}
	if err != nil {
		return nil, err
	}
	return iot.Object{"certificatePem": principal.PEM, "resourceArns": todo.arns}, nil
}

// registerByCSR gives the certificate an ownership token, so that it expires after a failure.
func (p *Provisioning) registerByCSR(c iot.Call, todo *plan) (iot.Object, error) {
	cert, err := p.registry.Issue(todo.certificate["CertificateSigningRequest"])
	if err != nil {
		return nil, err
	}
	todo.certificate["CertificateId"] = certs.Fingerprint(cert)
	token := newToken(cert)
	made, err := p.registry.Register(c, cert, registry.Pending, token)
	if err == nil {
		_, err = p.claim(c, todo, token, "")
	}
	if err != nil {
		return nil, err
	}
	return iot.Object{"certificatePem": made["certificatePem"], "resourceArns": todo.arns}, nil
}

// certificateOf returns the id of the certificate that some properties name, or that it has added.
func (p *Provisioning) certificateOf(c iot.Call, has map[string]string) (string, error) {
	if id := has["CertificateId"]; id != "" {
		return id, nil
	}
	cert, err := registry.ParseCertificate(has["CertificatePem"])
	if err == nil {
		_, err = p.registry.RegisterCertificate(c, &registry.Registration{
			PEM: has["CertificatePem"], CA: has["CACertificatePem"], Status: registry.Pending,
		})
	}
	if err != nil && !iot.Is(err, iot.Exists) {
		return "", err
	}
	return certs.Fingerprint(cert), nil
}
