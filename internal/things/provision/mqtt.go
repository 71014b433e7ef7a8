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

	"github.com/uniomq/unio/internal/lib/plainjson"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/transport/certs"
)

const maxRequest = 32 << 10

// Request is a device's MQTT request for provisioning. The response to it may contain a private
// key.
type Request struct {
	// ClientID is the MQTT client id of the device.
	ClientID string
	// ClaimCertificateID is the id of the certificate that the device has logged in with. It is
	// empty if the device has used none.
	ClaimCertificateID string
	// Payload is the body of the request, in JSON or CBOR.
	Payload []byte

	// operation is "create" to get a new key and certificate, "create-from-csr" to get a
	// certificate for a signing request, or "provision" to be registered by a template.
	operation string
	// templateName names the template for the operation "provision".
	templateName string
	// isCBOR is true if the request and its response are in CBOR, and false for JSON.
	isCBOR bool
}

// ParseTopic returns the request that a topic within a tenant stands for.
func ParseTopic(topic string) (r Request, ok bool) {
	levels := strings.SplitN(topic, "/", 6)
	switch n := len(levels); {
	case n == 4 && levels[1] == "certificates":
		r.operation = levels[2]
		ok = levels[2] == "create" || levels[2] == "create-from-csr"
	case n == 5 && levels[1] == "provisioning-templates":
		r.templateName = levels[2]
		r.operation = levels[3]
		ok = levels[3] == "provision"
	}
	format := levels[len(levels)-1]
	r.isCBOR = format == "cbor"
	return r, ok && levels[0] == "$aws" && (r.isCBOR || format == "json")
}

// requestPayload is the decoded body of a device's MQTT request for provisioning.
type requestPayload struct {
	// CSR is the certificate signing request in PEM, for "create-from-csr".
	CSR string `json:"certificateSigningRequest"`
	// OwnershipToken is the secret that the device got with its new certificate. The device sends
	// it back when it asks to be registered, to prove that the certificate is its own.
	OwnershipToken string `json:"certificateOwnershipToken"`
	// Parameters are the device's values for the template, for "provision".
	Parameters map[string]string `json:"parameters"`
}

// mqttErrorCodes has the error codes of MQTT responses that differ from the names of their kinds.
var mqttErrorCodes = map[iot.Kind]string{
	iot.Forbidden: "AccessDenied", iot.InvalidRequest: "InvalidPayload",
	iot.Conflict: "ResourceRegistrationFailure",
}

// Serve returns the response to a request.
func (p *Provisioning) Serve(c iot.Call, r *Request) (response []byte, accepted bool) {
	o, err := p.serve(c, r)
	if err != nil {
		e := iot.ErrorOf(err)
		o = iot.Object{
			"statusCode":   e.Kind.Status(),
			"errorCode":    cmp.Or(mqttErrorCodes[e.Kind], string(e.Kind)),
			"errorMessage": e.Message,
		}
	}
	marshal := plainjson.Marshal
	if r.isCBOR {
		marshal = cbor.Marshal
	}
	// Encoding cannot fail, because the response has only the types of JSON.
	response, _ = marshal(o)
	return response, err == nil
}

// serve decodes a request, and runs its operation.
func (p *Provisioning) serve(c iot.Call, r *Request) (iot.Object, error) {
	var in requestPayload
	unmarshal := json.Unmarshal
	if r.isCBOR {
		// Package cbor limits the depth itself, to 32 levels.
		unmarshal = cbor.Unmarshal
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
	var private string
	var err error
	if r.operation == "create" {
		cert, private, err = p.registry.IssueWithKey(c)
	} else {
		cert, err = p.registry.Issue(in.CSR)
		if err != nil {
			err = iot.Kind("InvalidCSR").Errorf("%v", err)
		}
	}
	if err != nil {
		return nil, err
	}
	token := newOwnershipToken(cert)
	o, err := p.registry.Register(c, cert, registry.Pending, token)
	delete(o, "certificateArn")
	return o.With("certificateOwnershipToken", token).With("privateKey", private), err
}

// newOwnershipToken returns a token that consists of the certificate's id, a dot and a secret.
func newOwnershipToken(cert *x509.Certificate) string {
	return certs.Fingerprint(cert) + "." + rand.Text()
}

// provision registers a device by a template, with the certificate that its ownership token belongs
// to.
func (p *Provisioning) provision(c iot.Call, r *Request, in *requestPayload) (iot.Object, error) {
	t, err := templates.Require(p.shards, c, "template", r.templateName)
	if err != nil {
		return nil, err
	}
	if err := t.checkUsable(r.templateName, fleetProvisioning); err != nil {
		return nil, err
	}
	id, _, _ := strings.Cut(in.OwnershipToken, ".")
	principal, err := p.registry.Claim(c, id, in.OwnershipToken, nil, "")
	if err != nil {
		return nil, err
	}
	// A device must not set the AWS:: parameters, because a template or a hook trusts them.
	maps.DeleteFunc(in.Parameters,
		func(name, _ string) bool { return strings.HasPrefix(name, "AWS::") })
	digest := sha256.Sum256(fmt.Appendf(nil, "%q %q", r.templateName, in.Parameters))
	requestDigest := hex.EncodeToString(digest[:])
	if principal.IsProvisioned() {
		return storedResponse(principal, requestDigest)
	}
	values, err := p.askHook(c, r.templateName, t.Hook, in.Parameters, iot.Object{
		"claimCertificateId": r.ClaimCertificateID, "certificateId": id,
		"certificatePem": principal.PEM,
		"templateArn":    templateARN(r.templateName), "clientId": r.ClientID,
	})
	if err != nil {
		return nil, err
	}
	// The claim certificate may have been revoked while the hook ran.
	if r.ClaimCertificateID != "" {
		claim, err := registry.Principals.Read(p.shards, c,
			registry.Certificate+r.ClaimCertificateID)
		if err != nil {
			return nil, err
		}
		if claim == nil || claim.Status != registry.Active {
			return nil, iot.Forbidden.Errorf("the claim certificate is not active")
		}
	}
	values[certificateIDParameter] = id
	body, err := parseStoredBody(t.Body)
	if err != nil {
		return nil, err
	}
	plan, err := body.evaluate(values, in.Parameters)
	if err != nil {
		return nil, iot.Kind("InvalidParameters").Errorf("%v", err)
	}
	return p.applyWithToken(c, plan, in.OwnershipToken, requestDigest)
}

// storedResponse returns the response that is stored with a used ownership token. It refuses any
// request but the one that the token was used for.
func storedResponse(p *registry.Principal, requestDigest string) (iot.Object, error) {
	thing, hasThing := p.TokenUse.Response["thingName"].(string)
	if p.TokenUse.RequestDigest != requestDigest || hasThing && !slices.Contains(p.Things, thing) {
		return nil, iot.BadToken.Errorf("the ownership token is used up")
	}
	return p.TokenUse.Response, nil
}

// applyWithToken applies a plan to the certificate of an ownership token. It activates the
// certificate last.
func (p *Provisioning) applyWithToken(
	c iot.Call, plan *provisioningPlan, token, requestDigest string,
) (iot.Object, error) {
	id, _, _ := strings.Cut(token, ".")
	status, err := p.checkDevicePlan(c, plan, id)
	if err != nil {
		return nil, err
	}
	use := &registry.TokenUse{
		Thing: cmp.Or(plan.thing, new(registry.NewThing)).Name, RequestDigest: requestDigest,
	}
	principal, err := p.registry.Claim(c, id, token, use, "")
	if err == nil && !principal.IsProvisioned() {
		err = p.applyPlan(c, plan, id)
	}
	if err == nil {
		use.Response = iot.Object{"deviceConfiguration": plan.deviceConfiguration}.
			With("thingName", use.Thing)
		principal, err = p.registry.Claim(c, id, token, use, status)
	}
	if err != nil {
		return nil, err
	}
	// The stored response counts, because a concurrent request may have finished first.
	return storedResponse(principal, requestDigest)
}
