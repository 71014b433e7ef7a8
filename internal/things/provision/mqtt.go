package provision

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fxamacker/cbor/v2"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/transport/certs"
)

const maxRequest = 32 << 10

// Request is an MQTT request. Its response may have a private key.
type Request struct {
	ClientID    string
	Certificate string // the id of the claim certificate, if the client has one
	Payload     []byte

	operation string // create, create-from-csr or provision
	template  string
	cbor      bool
}

// ParseTopic returns the request that a topic within a tenant stands for.
func ParseTopic(topic string) (r Request, ok bool) {
	levels := strings.SplitN(topic, "/", 6)
	switch n := len(levels); {
	case n == 4 && levels[1] == "certificates":
		r.operation, ok = levels[2], levels[2] == "create" || levels[2] == "create-from-csr"
	case n == 5 && levels[1] == "provisioning-templates":
		r.template, r.operation, ok = levels[2], levels[3], levels[3] == "provision"
	}
	format := levels[len(levels)-1]
	r.cbor = format == "cbor"
	return r, ok && levels[0] == "$aws" && (r.cbor || format == "json")
}

type payload struct {
	CSR        string            `json:"certificateSigningRequest"`
	Token      string            `json:"certificateOwnershipToken"`
	Parameters map[string]string `json:"parameters"`
}

// codes are those that differ from the kinds of errors.
var codes = map[iot.Kind]string{
	iot.Forbidden: "AccessDenied", iot.InvalidRequest: "InvalidPayload",
	iot.Conflict: "ResourceRegistrationFailure",
}

// Serve returns the response to a request.
func (p *Provisioning) Serve(c iot.Call, r *Request) (response []byte, accepted bool) {
	o, err := p.serve(c, r)
	if err != nil {
		e := iot.ErrorOf(err)
		o = iot.Object{
			"statusCode": e.Kind.Status(), "errorCode": cmp.Or(codes[e.Kind], string(e.Kind)),
			"errorMessage": e.Message,
		}
	}
	marshal := json.Marshal
	if r.cbor {
		marshal = cbor.Marshal
	}
	response, _ = marshal(o) // it has only what JSON has
	return response, err == nil
}

func (p *Provisioning) serve(c iot.Call, r *Request) (iot.Object, error) {
	var in payload
	unmarshal := json.Unmarshal
	if r.cbor {
		unmarshal = cbor.Unmarshal // It has a limit of 32 levels.
	} else if err := iot.CheckDepth(r.Payload); err != nil {
		return nil, err
	}
	if len(r.Payload) > maxRequest ||
		len(bytes.TrimSpace(r.Payload)) > 0 && unmarshal(r.Payload, &in) != nil {
		return nil, iot.InvalidRequest.Errorf("expected an object of at most 32 KiB, in the format " +
			"that the topic names, with strings as values")
	}
	if p.limiter.Wait(c) != nil {
		return nil, iot.Throttling.Errorf("too many devices are being provisioned: try again")
	}
	if r.operation == "provision" {
		return p.provision(c, r, &in)
	}
	var cert *x509.Certificate
	private, err := "", error(nil)
	if r.operation == "create" {
		cert, private, err = p.registry.IssueWithKey(c)
	} else if cert, err = p.registry.Issue(in.CSR); err != nil {
		err = iot.Kind("InvalidCSR").Errorf("%v", err)
	}
	if err != nil {
		return nil, err
	}
	token := newToken(cert)
	o, err := p.registry.Register(c, cert, registry.Pending, token)
	delete(o, "certificateArn")
	return o.With("certificateOwnershipToken", token).With("privateKey", private), err
}

func newToken(cert *x509.Certificate) string { return certs.Fingerprint(cert) + "." + rand.Text() }

func (p *Provisioning) provision(c iot.Call, r *Request, in *payload) (iot.Object, error) {
	t, err := templates.Need(p.s, c, "template", r.template)
	if err != nil {
		return nil, err
	}
	if !t.Enabled {
		return nil, iot.Kind("TemplateDisabled").Errorf("the template %s is not enabled",
			r.template)
	}
	id, _, _ := strings.Cut(in.Token, ".")
	principal, err := p.registry.Claim(c, id, in.Token, nil, "")
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(in.Parameters, // a template or a hook would take them for facts
		func(name, _ string) bool { return strings.HasPrefix(name, "AWS::") })
	digest := sha256.Sum256(fmt.Appendf(nil, "%q %q", r.template, in.Parameters))
	request := hex.EncodeToString(digest[:])
	if principal.IsProvisioned() {
		return repeat(principal, request)
	}
	values, err := p.askHook(c, r.template, t.Hook, in.Parameters, iot.Object{
		"claimCertificateId": r.Certificate, "certificateId": id, "certificatePem": principal.PEM,
		"templateArn": templateARN(r.template), "clientId": r.ClientID,
	})
	if err != nil {
		return nil, err
	}
	if r.Certificate != "" { // it may have been revoked while the hook ran
		claim, err := registry.Principals.Read(p.s, c, registry.Certificate+r.Certificate)
		if claim == nil || claim.Status != registry.Active {
			return nil, cmp.Or(err, iot.Forbidden.Errorf("the claim certificate is not active"))
		}
	}
	values[certificateID] = id
	b, err := parseStoredBody(t.Body)
	if err != nil {
		return nil, err
	}
	todo, err := b.plan(values, in.Parameters)
	if err != nil {
		return nil, iot.Kind("InvalidParameters").Errorf("%v", err)
	}
	return p.claim(c, todo, in.Token, request)
}

// repeat returns the response that a device has missed.
func repeat(p *registry.Principal, request string) (iot.Object, error) {
	thing, hasThing := p.Use.Response["thingName"].(string)
	if p.Use.Request != request || hasThing && !slices.Contains(p.Things, thing) {
		return nil, iot.BadToken.Errorf("the ownership token is used up")
	}
	return p.Use.Response, nil
}

// claim applies a plan to the certificate of a token, and activates it last.
func (p *Provisioning) claim(c iot.Call, todo *plan, token, request string) (iot.Object, error) {
	id, _, _ := strings.Cut(token, ".")
	status, err := todo.status()
	if todo.certificate["CertificateId"] != id {
		err = iot.InvalidRequest.Errorf(`the template: expected the CertificateId {"Ref": %q}`,
			certificateID)
	}
	use := &registry.Use{Thing: cmp.Or(todo.thing, new(registry.NewThing)).Name, Request: request}
	var principal *registry.Principal
	if err = cmp.Or(err, p.check(c, todo)); err == nil {
		principal, err = p.registry.Claim(c, id, token, use, "")
	}
	if err == nil && !principal.IsProvisioned() {
		err = p.apply(c, todo, id)
	}
	if err == nil {
		use.Response = iot.Object{"deviceConfiguration": todo.configuration}.
			With("thingName", use.Thing)
		principal, err = p.registry.Claim(c, id, token, use, status)
	}
	if err != nil {
		return nil, err
	}
	return repeat(principal, request) // another request may have been faster
}
