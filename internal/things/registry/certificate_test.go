package registry_test

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/thingstest"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/transport/certs"
)

const hasStatus = `DescribeCertificate {"certificateId":"$CERT"}
	-> {"certificateDescription":{"status":%q}}`

func register(s *thingstest.Site, status string) {
	s.Helper()
	s.Register(s.NewCertificate(0, time.Hour), status)
}

func TestTransitionsOfACertificate(t *testing.T) {
	t.Parallel()
	const ok, final, invalid = "", "CertificateState", "InvalidRequest"
	next := []string{"ACTIVE", "INACTIVE", "REVOKED", "PENDING_ACTIVATION", "PENDING_TRANSFER"}
	for from, results := range map[string][]string{
		"ACTIVE":             {ok, ok, ok, invalid, invalid},
		"INACTIVE":           {ok, ok, ok, invalid, invalid},
		"PENDING_ACTIVATION": {ok, ok, ok, invalid, invalid},
		"REVOKED":            {final, final, ok, invalid, invalid},
	} {
		run(t, from, func(s *thingstest.Site) {
			for i, to := range next {
				register(s, from)
				s.Script(`UpdateCertificate {"certificateId":"$CERT","newStatus":%q} -> %s`,
					to, results[i])
				if results[i] != ok {
					to = from
				}
				s.Script(hasStatus, to)
			}
		})
	}
}

func TestWhichCertificateCanBeDeleted(t *testing.T) {
	t.Parallel()
	const (
		policy = `AttachPolicy {$P,"target":"cert/$CERT"}`
		thing  = `AttachThingPrincipal {$A,"principal":"cert/$CERT"}`
	)
	for _, c := range []struct {
		status, attach string
		force          bool
		refusal        string
	}{
		{"ACTIVE", "", false, "CertificateState"},
		{"ACTIVE", "", true, "CertificateState"},
		{"INACTIVE", "", false, ""},
		{"REVOKED", "", false, ""},
		{"PENDING_ACTIVATION", "", false, ""},
		{"INACTIVE", policy, false, "DeleteConflict"},
		{"INACTIVE", policy, true, ""},
		{"INACTIVE", thing, false, "DeleteConflict"},
		{"INACTIVE", thing, true, "DeleteConflict"},
	} {
		run(t, fmt.Sprint(c), func(s *thingstest.Site) {
			register(s, c.status)
			s.Script(`CreateThing {$A}
				CreatePolicy {$P,$DOCUMENT}
				%s
				DeleteCertificate {"certificateId":"$CERT","forceDelete":%v} -> %s`,
				c.attach, c.force, c.refusal)
			if c.refusal != "" {
				s.Script(hasStatus, c.status)
				return
			}
			s.Script(`DescribeCertificate {"certificateId":"$CERT"} -> ResourceNotFound
				UpdateCertificate {"certificateId":"$CERT","newStatus":"ACTIVE"} -> ResourceNotFound
				DeleteCertificate {"certificateId":"$CERT"} -> ResourceNotFound
				ListTargetsForPolicy {$P} -> {"targets":[]}`)
		})
	}
}

func TestRegistration(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ members, refusal, status string }{
		{``, "", "INACTIVE"},
		{`,"setAsActive":true`, "", "ACTIVE"},
		{`,"status":"REVOKED"`, "", "REVOKED"},
		{`,"status":"GOOD"`, "InvalidRequest", ""},
		{`,"caCertificatePem":$STRANGER`, "CertificateValidation", ""},
		{`,"certificatePem":"text"`, "CertificateValidation", ""},
	} {
		run(t, c.members, func(s *thingstest.Site) {
			cert := s.NewCertificate(0, time.Hour)
			s.Define("$CERT", certs.Fingerprint(cert))
			s.Define("$OWN", quotedPEM(cert))
			s.Define("$STRANGER", quotedPEM(s.NewCertificate(0, time.Hour)))
			s.Script(`RegisterCertificate {"certificatePem":$OWN%s} -> %s`, c.members, c.refusal)
			if c.refusal != "" {
				s.Script(`ListCertificates {} -> {"certificates":[]}`)
				return
			}
			s.Script(`RegisterCertificate {"certificatePem":$OWN,"status":"ACTIVE"}
				-> ResourceAlreadyExists`)
			s.Script(hasStatus, c.status)
		})
	}
}

func quotedPEM(cert *x509.Certificate) string {
	return fmt.Sprintf("%q", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw}))
}

// A pending certificate has an ownership token. A step uses the token for a request and a thing.
func TestAnOwnershipTokenIsGoodForOneRequest(t *testing.T) {
	t.Parallel()
	type step struct {
		token, request, thing string
		succeeds              bool // the template is applied
		refused               bool
	}
	begin, finish := step{"token", "r", "a", false, false}, step{"token", "r", "a", true, false}
	for name, c := range map[string]struct {
		before string
		steps  []step
		status string
	}{
		"it is begun":     {"", []step{begin}, registry.Pending},
		"it is repeated":  {"", []step{begin, begin, finish, begin}, registry.Active},
		"another token":   {"", []step{{"other", "r", "a", true, true}}, registry.Pending},
		"another request": {"", []step{begin, {"token", "q", "a", true, true}}, registry.Pending},
		"another thing":   {"", []step{begin, {"token", "r", "b", true, true}}, registry.Pending},
		"an operator was faster": {
			`UpdateCertificate {"certificateId":"$CERT","newStatus":"INACTIVE"}`,
			[]step{{"token", "r", "a", true, true}},
			registry.Inactive,
		},
	} {
		run(t, name, func(s *thingstest.Site) {
			cert := s.NewCertificate(0, time.Hour)
			id := certs.Fingerprint(cert)
			_, err := s.Registry.Register(s.Call, cert, registry.Pending, "token")
			s.Check(err)
			s.Define("$CERT", id)
			s.Script("%s", c.before)
			for _, step := range c.steps {
				use := &registry.TokenUse{RequestDigest: step.request, Thing: step.thing}
				if step.succeeds {
					use.Response = iot.Object{"thingName": step.thing}
				}
				_, err := s.Registry.Claim(s.Call, id, step.token, use, registry.Active)
				if step.refused && !iot.Is(err, iot.BadToken) || !step.refused && err != nil {
					s.Fatalf("%+v: %v", step, err)
				}
			}
			s.Script(hasStatus, c.status)
		})
	}
}

func TestAttachmentsOfThings(t *testing.T) {
	t.Parallel()
	const (
		attach = `
			AttachThingPrincipal {$A,"principal":"$WHO"}`
		detach = `
			DetachThingPrincipal {$A,"principal":"$WHO"}`
		attached = `
			ListThingPrincipals {$A} -> {"principals":["$WHO"]}
			ListPrincipalThings {"principal":"$WHO"} -> {"things":["a"]}`
		detached = `
			ListThingPrincipals {$A} -> {"principals":[]}
			ListPrincipalThings {"principal":"$WHO"} -> {"things":[]}`
		deletion = `
			DeleteThing {$A}`
	)
	for name, script := range map[string]string{
		"attached twice": attach + attach + attached,
		"detached twice": attach + attach + detach + detached + detach,
		"in use":         attach + deletion + " -> InvalidRequest" + attached + detach + deletion,
		"what does not exist": `
			AttachThingPrincipal {"thingName":"x","principal":"$WHO"} -> ResourceNotFound
			AttachThingPrincipal {$A,"principal":"cert/x"} -> ResourceNotFound
			AttachThingPrincipal {$A,"principal":"thing/a"} -> InvalidRequest` + detached,
		"at most 20 principals of a thing": numbered(20,
			`AttachThingPrincipal {$A,"principal":"user/#"}`, "\n") + attach + ` -> LimitExceeded
			ListPrincipalThings {"principal":"$WHO"} -> {"things":[]}`,
	} {
		for _, kind := range principalKinds {
			run(t, name+" "+kind, func(s *thingstest.Site) {
				s.Define("$WHO", iot.ARN(newPrincipal(s, kind)))
				s.Script("CreateThing {$A}\n%s", script)
			})
		}
	}
	run(t, "a deleted key", func(s *thingstest.Site) {
		id, _, err := s.Registry.CreateKey(s.Call, "app", false)
		s.Check(err)
		s.Define("$WHO", "key/"+id)
		s.Script(`CreateThing {$A}
			CreatePolicy {$P,$DOCUMENT}
			AttachPolicy {$P,"target":"$WHO"}` + attach)
		s.Check(s.Registry.DeleteKey(s.Call, id))
		s.Script(`ListThingPrincipals {$A} -> {"principals":[]}
			ListTargetsForPolicy {$P} -> {"targets":[]}`)
	})
}

var principalKinds = []string{"cert", "key", "user"}

// newPrincipal returns the end of the ARN of a new principal.
func newPrincipal(s *thingstest.Site, kind string) string {
	s.Helper()
	switch kind {
	case "cert":
		return "cert/" + s.Register(s.NewCertificate(0, time.Hour), registry.Active)
	case "key":
		id, _, err := s.Registry.CreateKey(s.Call, "app", false)
		s.Check(err)
		return "key/" + id
	}
	return "user/ann"
}
