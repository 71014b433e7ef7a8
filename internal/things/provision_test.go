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

func TestVersionsOfATemplate(t *testing.T) {
	t.Parallel()
	const path = " /provisioning-templates/t"
	add := "POST" + path + `/versions {"templateBody":` +
		quote(strings.Replace(template, "lamp", "pump", 1)) + "}"
	start(t).script(`POST /provisioning-templates {"templateName":"t","templateBody":` +
		quote(template) + `}
		GET` + path + `/versions => "isDefaultVersion":true,"versionId":1}]
		POST` + path + `/versions {"templateBody":"{}"} => 400
		` + add + ` => "isDefaultVersion":false..."versionId":2
		GET` + path + ` => "defaultVersionId":1...lamp
		PATCH` + path + ` {"defaultVersionId":3} => 404
		PATCH` + path + ` {"defaultVersionId":2}
		GET` + path + ` => "defaultVersionId":2...pump
		GET` + path + `/versions/1 => "isDefaultVersion":false...lamp
		GET` + path + `/versions/x => 400
		DELETE` + path + `/versions/2 => 409 DeleteConflict
		DELETE` + path + `/versions/1
		` + strings.Repeat(add+"\n", 4) + add + ` => 409 VersionsLimitExceeded
		GET` + path + `/versions?maxResults=4 => "nextToken":"0000000005"
		GET` + path + `/versions?nextToken=0000000005 => "versions":[{..."versionId":6}]`)
}

func TestATemplateWithALambdaHookCannotBeEnabled(t *testing.T) {
	t.Parallel()
	const hook = `"preProvisioningHook":{"targetArn":"arn:aws:lambda:r:1:function:f"}`
	create := `POST /provisioning-templates {"templateName":"t","templateBody":` + quote(template)
	start(t, "flow_allow_hosts 127.0.0.1").script(
		create + `,"enabled":true,` + hook + `} => 400 ...give an http or https URL
		` + create + `,` + hook + `}
		PATCH /provisioning-templates/t {"enabled":true} => 400 ...Lambda
		GET /provisioning-templates/t => "enabled":false...function:f
		PATCH /provisioning-templates/t \
			{"enabled":true,"preProvisioningHook":{"targetArn":"http://127.0.0.1:1"}}
		PATCH /provisioning-templates/t {` + hook + `} => 400 ...Lambda`)
}

func TestOverrideSettingsDecideAboutTheStatusOfACertificate(t *testing.T) {
	t.Parallel()
	s := start(t)
	id := s.register(selfSigned(s, "device", time.Hour))[5:]
	register := func(setting string) string {
		return `POST /things {"templateBody":` + quote(fmt.Sprintf(`{"Resources":{"c":{
			"Type":"AWS::IoT::Certificate","OverrideSettings":{"Status":%q},
			"Properties":{"CertificateId":%q,"Status":"INACTIVE"}}}}`, setting, id)) + "}"
	}
	s.script(register("MERGE") + ` => 400
		` + register("FAIL") + ` => 409
		` + register("DO_NOTHING") + `
		GET /certificates/` + id + ` => "status":"ACTIVE"
		` + register("REPLACE") + `
		GET /certificates/` + id + ` => "status":"INACTIVE"`)
}
