package things_test

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/transport/certs"
	"github.com/uniomq/unio/internal/transport/pki"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// issue returns a certificate of a CA. If ca is nil, it returns a new CA.
func (s *site) issue(subject pkix.Name, ca *pki.Pair) *pki.Pair {
	s.Helper()
	pair, err := pki.Issue(&x509.Certificate{
		Subject: subject, IsCA: ca == nil, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}, nil, ca)
	s.check(err)
	return pair
}

// registerCA registers a new CA whose devices may register by connecting. config is its
// registrationConfig.
func (s *site) registerCA(config string) *pki.Pair {
	s.Helper()
	ca := s.issue(pkix.Name{CommonName: "factory"}, nil)
	s.script(`POST /cacertificate?setAsActive=true&allowAutoRegistration=true ` +
		`{"certificateMode":"SNI_ONLY","registrationConfig":` + config + `,"caCertificate":` +
		quote(string(ca.CertPEM())) + `}`)
	return ca
}

const justInTimeTemplate = `{
	"Parameters": {"AWS::IoT::Certificate::CommonName": {"Type": "String"},
		"AWS::IoT::Certificate::Country": {"Type": "String"}},
	"Resources": {
		"thing": {"Type": "AWS::IoT::Thing", "Properties": {
			"ThingName": {"Ref": "AWS::IoT::Certificate::CommonName"}, "BillingGroup": "pumps",
			"AttributePayload": {"country": {"Ref": "AWS::IoT::Certificate::Country"}}}},
		"cert": {"Type": "AWS::IoT::Certificate", "OverrideSettings": {"Status": "DO_NOTHING"},
			"Properties": {"CertificateId": {"Ref": "AWS::IoT::Certificate::Id"},
				"ThingPrincipalType": "EXCLUSIVE_THING"}},
		"policy": {"Type": "AWS::IoT::Policy", "Properties": {"PolicyName": "own"}}}}`

var (
	pump            = pkix.Name{CommonName: "pump", Country: []string{"NO"}}
	createOwnPolicy = `POST /policies/own {"policyDocument":` + policy("Allow iot:Connect *",
		"Allow iot:Publish topic/${iot:Connection.Thing.ThingName}") + `}`
)

func TestADeviceRegistersByItsCAWithAnEvent(t *testing.T) {
	t.Parallel()
	s := start(t)
	ca := s.registerCA("{}")
	device := s.issue(pump, ca)
	id, caID := certs.Fingerprint(device.Cert), certs.Fingerprint(ca.Cert)
	backend := s.connect("backend", "", "$aws/events/certificates/#")
	for range 2 {
		s.login(s.dial(secure, device), "pump", "", mqtt.NotAuthorized)
		s.gets(backend, fmt.Sprintf(`registered/%s ..."caCertificateId":%[1]q,"certificateId":%q`+
			`..."certificateStatus":"PENDING_ACTIVATION"`, caID, id))
	}
	s.script(createOwnPolicy + `
		GET /certificates/` + id + ` => "caCertificateId":"` + caID + `"...PENDING_ACTIVATION
		PUT /target-policies/own {"target":"cert/` + id + `"}
		PUT /certificates/` + id + `?newStatus=ACTIVE`)
	s.login(s.dial(secure, device), "pump", "", mqtt.Success)
	s.script(`PUT /certificates/` + id + `?newStatus=INACTIVE`)
	s.login(s.dial(secure, device), "pump", "", mqtt.NotAuthorized)
	if events := backend.Ping(); len(events) > 0 {
		t.Errorf("a certificate that is not pending has the event %s", events[0].Payload)
	}
}

func TestADeviceIsProvisionedByTheTemplateOfItsCA(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.script(`POST /provisioning-templates {"templateName":"t","type":"JITP",` +
		`"templateBody":` + quote(justInTimeTemplate) + `}
		POST /provisioning-templates {"templateName":"claim","templateBody":` +
		quote(template) + `}`)
	ca := s.registerCA(`{"templateName":"t"}`)
	device := s.issue(pump, ca)
	s.login(s.dial(secure, device), "any", "", mqtt.NotAuthorized)
	s.has(s.get("/problems"), "just-in-time provisioning by the CA ...there is no policy")
	s.script(createOwnPolicy)
	s.publishes(s.login(s.dial(secure, device), "any", "", mqtt.Success), "pump", true)
	s.login(s.dial(secure, s.issue(pkix.Name{CommonName: "x"}, ca)), "x", "", mqtt.NotAuthorized)
	s.has(s.get("/problems"), "declares AWS::IoT::Certificate::Country")
	s.script(`GET /things/pump => "country":"NO"
		GET /things/x => 404
		DELETE /provisioning-templates/t => 409 DeleteConflict
		PATCH /provisioning-templates/t {"preProvisioningHook":{"targetArn":"arn:aws:lambda:f"}} \
			=> 400 ...cannot have a hook
		PUT /cacertificate/` + certs.Fingerprint(ca.Cert) + ` \
			{"registrationConfig":{"templateName":"claim"}} => 400 ...of the type JITP
		POST /policies/all {"policyDocument":` + policy("Allow * *") + `}
		PUT /target-policies/all {"target":"cert/` + certs.Fingerprint(device.Cert) + `"}`)
	c := s.login(s.dial(secure, device), "any", "", mqtt.Success)
	c.Publish("$aws/provisioning-templates/t/provision/json", "{}", 0)
	s.gets(c, "/rejected ...of the type FLEET_PROVISIONING")
}

// TODO: With the race detector on a starved machine, a CONNECT was once refused with 0x9C. Find out
// whether its shard was still moving, and if so let cluster wait until the nodes are balanced.
func TestRegistrationByCAAndSubscriptionsInACluster(t *testing.T) {
	t.Parallel()
	nodes := cluster(t)
	nodes[0].script(createOwnPolicy + `
		GET /registrationcode ~> 200`)
	ca := nodes[0].registerCA(`{"templateBody":` + quote(justInTimeTemplate) + `}`)
	// All devices have one persistent session, so two of the nodes must forward the certificate.
	for i, s := range nodes {
		subject := pkix.Name{CommonName: fmt.Sprint("pump", i), Country: pump.Country}
		p := mqtt.Connect{Version: mqtt.V5, ClientID: "pump"}
		p.Properties.SetSessionExpiry(60)
		c, ack := s.connectAs(s.issue(subject, ca), "host", p)
		if ack.Reason != mqtt.Success {
			t.Fatalf("node %d: %v", i, ack.Reason)
		}
		s.publishes(c, subject.CommonName, true)
	}
	checkSubscriptionsStay(nodes[1], nodes[2])
}

func TestTheStoredFormOfCAsAndTemplateVersionsIsRead(t *testing.T) {
	t.Parallel()
	var now []byte
	if _, err := os.Stat("testdata/registration-1.txt"); err != nil {
		now = storedRegistration(t)
	}
	s := start(t)
	var values []store.Value
	var ca string
	for line := range strings.Lines(string(golden.Read(t, "registration-1.txt", now))) {
		words := strings.SplitN(strings.TrimSpace(line), "\t", 3)
		values = append(values, store.Value{Table: words[0], Key: words[1], Data: []byte(words[2])})
		if words[0] == "things//ca" {
			ca = words[1]
		}
	}
	s.check(state.Commit(s.Broker().Store(), func(tx *store.Tx) error {
		var failure iot.FirstError
		for _, v := range values {
			failure.Add(tx.Put(v.Table, v.Key, v.Data))
		}
		return failure.Err()
	}))
	s.script(`GET /cacertificate/` + ca + ` => "ENABLE"..."SNI_ONLY"..."templateName":"t"
		GET /certificates-by-ca/` + ca + ` => "certificateMode":"SNI_ONLY"..."ACTIVE"
		GET /things/pump/principals-v2 => "EXCLUSIVE_THING"
		GET /principals/things-v2 ^` + principalOf(s, "pump") + ` => "pump"..."EXCLUSIVE_THING"
		GET /principals/things ^` + principalOf(s, "t1000") + ` => "things":["t1000"]
		GET /provisioning-templates/t => "defaultVersionId":2..."type":"JITP"
		GET /provisioning-templates/t/versions/1 => "isDefaultVersion":false`)
}

// principalOf returns the ARN of a thing's only principal.
func principalOf(s *site, thing string) string {
	s.Helper()
	_, rest, _ := strings.Cut(s.send(nil, "GET /things/"+thing+"/principals"), `["`)
	arn, _, _ := strings.Cut(rest, `"`)
	return arn
}

// storedRegistration returns the records for a device that a CA has provisioned, and for a thing
// that did not fit into the record of its certificate.
func storedRegistration(t *testing.T) []byte {
	s := start(t)
	s.script(createOwnPolicy + `
		GET /registrationcode
		POST /provisioning-templates {"templateName":"t","type":"JITP","enabled":true,` +
		`"templateBody":` + quote(template) + `}
		POST /provisioning-templates/t/versions?setAsDefault=true {"templateBody":` +
		quote(justInTimeTemplate) + `}`)
	device := s.issue(pump, s.registerCA(`{"templateName":"t"}`))
	s.login(s.dial(secure, device), "c", "", mqtt.Success)
	shared := s.register(selfSigned(s, "shared", time.Hour))
	for i := range 1001 {
		s.script(fmt.Sprintf("POST /things/t%d\nPUT /things/t%[1]d/principals ^%s", i, shared))
	}
	for i := range 1000 {
		s.script(fmt.Sprintf("DELETE /things/t%d/principals ^%s\nDELETE /things/t%[1]d", i, shared))
	}
	var text []byte
	const tables = "ca issuer registration-code principal principal-thing thing template"
	for table := range strings.FieldsSeq(tables) {
		s.check(s.Broker().Store().Scan(store.Range{Table: "things//" + table},
			func(key string, data []byte) bool {
				if !strings.HasPrefix(key, "key/") {
					text = fmt.Appendf(text, "things//%s\t%s\t%s\n", table, key, data)
				}
				return true
			}))
	}
	return text
}
