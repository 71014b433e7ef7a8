package things_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/mqtt"
)

func TestATemplateWithABadPolicyIsRefused(t *testing.T) {
	t.Parallel()
	bad := strings.Replace(template, `"PolicyName": "all"`,
		`"PolicyDocument": {"Statement": [{"Effect": "Maybe"}]}`, 1)
	start(t).script(`POST /provisioning-templates {"templateName":"t","templateBody":` +
		quote(bad) + `} => 400 ...the template: policy:
		GET /provisioning-templates/t => 404`)
}

func TestRegisterThingChangesNothingForABadStatusOrARevokedCertificate(t *testing.T) {
	t.Parallel()
	s := start(t)
	id := s.register(selfSigned(s, "device", time.Hour))[5:]
	body := quote(strings.Replace(template, `{"Ref": "AWS::IoT::Certificate::Id"}`,
		`{"Ref": "Id"}, "Status": {"Ref": "Floor"}`, 1))
	register := func(status string) string {
		return fmt.Sprintf(`POST /things {"parameters":{"Floor":%q,"Id":%q},"templateBody":%s}`,
			status, id, body)
	}
	s.script(`POST /policies/all {"policyDocument":` + policy("Allow * *") + `}
		` + register("REVOKED") + ` => 400 ...expected the Status ACTIVE
		PUT /certificates/` + id + `?newStatus=REVOKED
		` + register("ACTIVE") + ` => the certificate is revoked
		GET /certificates/` + id + ` => "status":"REVOKED"
		GET /things/lamp => 404`)
}

func TestADeviceCannotSetAParameterOfAWS(t *testing.T) {
	t.Parallel()
	s := start(t)
	claim := selfSigned(s, "claim", time.Hour)
	body := strings.NewReplacer(`"Floor": {"Type": "String"}`,
		`"AWS::X": {"Type": "String", "Default": "fact"}`, `"Floor"`, `"AWS::X"`).Replace(template)
	s.script(`POST /policies/all {"policyDocument":` + policy("Allow * *") + `}
		PUT /target-policies/all {"target":"` + s.register(claim) + `"}
		POST /provisioning-templates {"templateName":"t","enabled":true,"templateBody":` +
		quote(body) + `}`)
	c := s.login(s.dial(secure, claim), "new", "", mqtt.Success)
	c.Publish("$aws/certificates/create-from-csr/json",
		`{"certificateSigningRequest":`+quote(s.csr())+`}`, 0)
	var made object
	s.check(json.Unmarshal(c.Message().Payload, &made))
	c.Publish("$aws/provisioning-templates/t/provision/json", fmt.Sprintf(
		`{"certificateOwnershipToken":%q,"parameters":{"AWS::X":"forged"}}`,
		made["certificateOwnershipToken"]), 0)
	s.gets(c, "/accepted")
	s.script(`GET /things/lamp => "floor":"fact"`)
}
