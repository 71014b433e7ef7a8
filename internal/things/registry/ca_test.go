package registry_test

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/thingstest"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/transport/certs"
	"github.com/uniomq/unio/internal/transport/pki"
)

// issue returns a certificate of a CA. If ca is nil, it returns a new CA.
func issue(s *thingstest.Site, commonName string, ca *pki.Pair) *pki.Pair {
	s.Helper()
	pair, err := pki.Issue(&x509.Certificate{
		Subject: pkix.Name{CommonName: commonName}, IsCA: ca == nil, BasicConstraintsValid: true,
		NotBefore: time.Now(), NotAfter: time.Now().Add(time.Hour),
	}, nil, ca)
	s.Check(err)
	return pair
}

// newCA returns a CA. In scripts, $CAPEM is the member with its certificate, and $CAID is its id.
func newCA(s *thingstest.Site) *pki.Pair {
	s.Helper()
	ca := issue(s, "factory", nil)
	s.Define("$CAPEM", fmt.Sprintf(`"caCertificate":%q`, ca.CertPEM()))
	s.Define("$CAID", fmt.Sprintf("%q", certs.Fingerprint(ca.Cert)))
	return ca
}

const registerCA = `RegisterCACertificate {$CAPEM,"certificateMode":"SNI_ONLY","setAsActive":true,
	"allowAutoRegistration":true}`

func TestCAs(t *testing.T) {
	t.Parallel()
	run(t, "the mode DEFAULT needs a proof", func(s *thingstest.Site) {
		ca := newCA(s)
		out, err := s.Registry.GetRegistrationCode(s.Call, nil)
		s.Check(err)
		code := fmt.Sprint(out["registrationCode"])
		const try = `RegisterCACertificate {$CAPEM,"verificationCertificate":%q} -> %s`
		s.Script(`RegisterCACertificate {$CAPEM} -> InvalidRequest`)
		s.Script(try, issue(s, "other", ca).CertPEM(), "RegistrationCodeValidation")
		s.Script(try, issue(s, code, issue(s, "factory", nil)).CertPEM(), "CertificateValidation")
		s.Script(try, issue(s, code, ca).CertPEM(), `{"certificateId":$CAID}`)
		s.Script(try, issue(s, code, ca).CertPEM(), "ResourceAlreadyExists")
		s.Script(`GetRegistrationCode {} -> {"registrationCode":%q}
			DescribeCACertificate {"certificateId":$CAID} -> {"registrationConfig":null,
				"certificateDescription":{"status":"INACTIVE","certificateMode":"DEFAULT"}}
			DeleteRegistrationCode {}`, code)
		ca = newCA(s)
		s.Script(try, issue(s, code, ca).CertPEM(), "RegistrationCodeValidation")
		s.Script(`ImportCACertificate {$CAPEM}`)
	})
	run(t, "changes", func(s *thingstest.Site) {
		newCA(s)
		s.Script(registerCA + `
			DeleteCACertificate {"certificateId":$CAID} -> CertificateState
			UpdateCACertificate {"certificateId":$CAID,"newStatus":"REVOKED"} -> InvalidRequest
			UpdateCACertificate {"certificateId":$CAID,"registrationConfig":{"templateName":"t"}}
			ListCACertificates {"templateName":"t"} -> {"certificates":[{"status":"ACTIVE"}]}
			ListCACertificates {"templateName":"u"} -> {"certificates":[]}
			UpdateCACertificate {"certificateId":$CAID,"newStatus":"INACTIVE",
				"removeAutoRegistration":true}
			DescribeCACertificate {"certificateId":$CAID} -> {"registrationConfig":null,
				"certificateDescription":{"autoRegistrationStatus":"DISABLE","customerVersion":3}}
			DeleteCACertificate {"certificateId":$CAID}
			DescribeCACertificate {"certificateId":$CAID} -> ResourceNotFound`)
	})
	run(t, "they are deleted with their tenant", func(s *thingstest.Site) {
		s.Call.Tenant = "a"
		// The second ten would not fit into the index if the first ten had stayed in it.
		for range 2 {
			for range 10 {
				newCA(s)
				s.Script(registerCA)
			}
			s.Check(s.Registry.Purge(s.Call))
			s.Script(`ListCACertificates {} -> {"certificates":[]}`)
		}
	})
	run(t, "a certificate finds its CA among ten with one subject", func(s *thingstest.Site) {
		var ca *pki.Pair
		for range 10 {
			ca = newCA(s)
			s.Script(registerCA)
		}
		device := issue(s, "device", ca)
		s.Script(`RegisterCertificate {"certificatePem":%q}
			RegisterCertificateWithoutCA {"certificatePem":%q}
			DescribeCertificate {"certificateId":%q} -> {"certificateDescription":
				{"caCertificateId":$CAID,"certificateMode":"SNI_ONLY"}}
			ListCertificatesByCA {"caCertificateId":$CAID}
				-> {"certificates":[{"certificateId":%[3]q}]}`,
			device.CertPEM(), issue(s, "alone", ca).CertPEM(), certs.Fingerprint(device.Cert))
		newCA(s)
		s.Script(registerCA + ` -> LimitExceeded
			DescribeCACertificate {"certificateId":$CAID} -> ResourceNotFound`)
	})
}

// connectJustInTime does what a login does with a certificate. It returns the certificate's status,
// or the kind of the error, or "stranger".
func connectJustInTime(s *thingstest.Site, cert *x509.Certificate) string {
	s.Helper()
	key := registry.Certificate + certs.Fingerprint(cert)
	record, err := registry.Principals.Read(s.Shards, s.Call, key)
	s.Check(err)
	applicant, err := s.Registry.FindApplicant(s.Call, record, cert.Raw)
	s.Check(err)
	if applicant == nil {
		return "stranger"
	}
	record, err = s.Registry.RegisterApplicant(s.Call, applicant)
	if err != nil {
		return string(iot.ErrorOf(err).Kind)
	}
	return record.Status
}

func TestWhoMayRegisterJustInTime(t *testing.T) {
	t.Parallel()
	const update = `UpdateCACertificate {"certificateId":$CAID,`
	for script, want := range map[string]string{
		"":                                 registry.Pending,
		"Wait 2h":                          "stranger",
		update + `"newStatus":"INACTIVE"}`: "stranger",
		update + `"newAutoRegistrationStatus":"DISABLE"}`: "stranger",
	} {
		run(t, script, func(s *thingstest.Site) {
			device := issue(s, "device", newCA(s))
			s.Script("%s\n%s", registerCA, script)
			if got := connectJustInTime(s, device.Cert); got != want {
				s.Errorf("got %s, want %s", got, want)
			}
			forged := issue(s, "device", issue(s, "factory", nil))
			if got := connectJustInTime(s, forged.Cert); got != "stranger" {
				s.Errorf("the certificate of another CA with the same name: got %s", got)
			}
		})
	}
	run(t, "an operator decides during provisioning", func(s *thingstest.Site) {
		device := issue(s, "device", newCA(s))
		s.Script(registerCA + "\n" + update + `"registrationConfig":{"templateName":"t"}}`)
		s.Registry.Provision = func(_ iot.Call, a *registry.Applicant) (string, error) {
			s.Script(`UpdateCertificate {"certificateId":%q,"newStatus":"INACTIVE"}`, a.ID)
			return registry.Active, nil
		}
		if got := connectJustInTime(s, device.Cert); got != registry.Inactive {
			s.Errorf("got %s", got)
		}
	})
	run(t, "the rate of a CA is limited", func(s *thingstest.Site) {
		ca := newCA(s)
		s.Script(registerCA)
		countRegistered := func(next func() *pki.Pair) (n int) {
			for n < 1000 && connectJustInTime(s, next().Cert) == registry.Pending {
				n++
			}
			return n
		}
		newDevice := func() *pki.Pair { return issue(s, "device", ca) }
		impatient := newDevice()
		repeated := countRegistered(func() *pki.Pair { return impatient })
		first := countRegistered(newDevice)
		s.Wait(time.Second)
		if later := countRegistered(newDevice); repeated != 101 || first != 99 || later != 10 {
			s.Errorf("got %d attempts of one device, and %d and %d others", repeated, first, later)
		}
	})
}
