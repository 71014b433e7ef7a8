package things_test

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/pki"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

func TestThingsTypesAndGroups(t *testing.T) {
	t.Parallel()
	start(t).script(`POST /things/a {"thingTypeName":"lamp"} => 404 ResourceNotFoundException
		POST /thing-types/lamp {"thingTypeProperties":{"thingTypeDescription":"x"}}
		POST /thing-types/lamp => 409 ResourceAlreadyExistsException
		POST /things/a {"thingTypeName":"lamp","attributePayload":{"attributes":{"k":"v1"}}}
		POST /things/a => 409
		POST /things/b
		POST /things/b
		POST /things/a%20b => 400 InvalidRequestException ...expected 1 to 128
		POST /things/c {"billingGroupName":"x"} => 400 ...does not support \"billingGroupName\"
		POST /things/c {"attributePayload":{"other":1}} => 400 ...does not support
		POST /things/c {"thingTypeName":1} => 400 ...thingTypeName
		POST /things/c [ => 400
		GET /things?maxResults=x => 400
		GET /things?maxResults=1 => "nextToken":"YQ==","things":[{..."thingName":"a"
		GET /things?maxResults=1&nextToken=YQ%3D%3D => {"things":[{..."thingName":"b"
		GET /things?attributeName=k&attributeValue=v => "things":[]
		GET /things?attributeName=k&attributeValue=v&usePrefixAttributeValue=true => "thingName":"a"
		PATCH /things/a {"expectedVersion":2} => 409 VersionConflictException
		PATCH /things/a \
			{"expectedVersion":1,"attributePayload":{"attributes":{"l":"w"},"merge":true}}
		GET /things/a => "attributes":{"k":"v1","l":"w"}..."version":2
		POST /indices/search {"queryString":"attributes.l:W"} => "thingName":"a"
		POST /indices/search {"queryString":"x:y"} => 400 InvalidQueryException
		POST /thing-types/lamp/deprecate
		GET /thing-types => "deprecated":true
		POST /things/c {"thingTypeName":"lamp"} => 400 ...deprecated
		DELETE /thing-types/lamp => 400 ...the thing a
		PATCH /things/a {"removeThingType":true}
		DELETE /thing-types/lamp
		GET /thing-types/lamp => 404
		POST /thing-groups/house
		POST /thing-groups/hall {"parentGroupName":"house"}
		PATCH /thing-groups/hall {"thingGroupProperties":{"thingGroupDescription":"x"}} \
			=> "version":2
		GET /thing-groups/hall => "parentGroupName":"house"
		GET /thing-groups?recursive=false => [{"groupArn":...house","groupName":"house"}]
		PUT /thing-groups/addThingToThingGroup \
			{"thingArn":"arn:aws:iot:r:1:thing/a","thingGroupName":"hall"}
		GET /thing-groups/house/things => "things":[]
		GET /thing-groups/house/things?recursive=true => "things":["a"]
		DELETE /thing-groups/house => 400 ...child hall
		DELETE /thing-groups/hall
		GET /things/a/thing-groups => "thingGroups":[]
		DELETE /things/a?expectedVersion=1 => 409
		DELETE /things/a
		GET /things/a => 404
		GET /endpoint => "endpointAddress":"host"
		GET /role-aliases => 400 UnknownOperationException`)
}

func TestATypeAndTheGroupsOfAThingAreUpdated(t *testing.T) {
	t.Parallel()
	s := start(t)
	var ten []string
	for i := range 10 {
		s.script(fmt.Sprint("POST /thing-groups/g", i))
		ten = append(ten, fmt.Sprintf(`"g%d"`, i))
	}
	s.script(strings.NewReplacer("TEN", strings.Join(ten, ","),
		"UPDATE", `PUT /thing-groups/updateThingGroupsForThing {"thingName":"a",`).Replace(`
		POST /thing-types/lamp {"thingTypeProperties":{"searchableAttributes":["k"]}}
		PATCH /thing-types/lamp {"thingTypeProperties":{"thingTypeDescription":"x"}}
		GET /thing-types/lamp => {"thingTypeDescription":"x","searchableAttributes":["k"]}
		PATCH /thing-types/lamp {"thingTypeProperties":{"mqtt5Configuration":{}}} => 400 ...mqtt5
		PATCH /thing-types/none => 404
		POST /things/a
		POST /thing-groups/new
		GET /thing-groups/new => "thingGroupProperties":{}
		UPDATE"thingGroupsToAdd":["g0","none"]} => 404
		GET /things/a/thing-groups => "thingGroups":[]
		UPDATE"thingGroupsToAdd":[TEN]}
		UPDATE"thingGroupsToAdd":["new"]} => 410
		UPDATE"thingGroupsToAdd":["new"],"thingGroupsToRemove":["new"]} => 400
		UPDATE"thingGroupsToAdd":["new"],"thingGroupsToRemove":[TEN]}
		GET /thing-groups/g9/things => "things":[]
		GET /thing-groups/new/things => "things":["a"]
		POST /policies/p {"policyDocument":` + policy("Allow iot:* thing/a") + "}"))
	s.do("POST", "/thing-keys", object{"name": "of-a", "policies": []string{"p"}}, &s.key)
	s.script(`PUT /thing-groups/updateThingGroupsForThing \
			{"thingName":"a","thingGroupsToAdd":["g0"]} => 403 ...thinggroup/g0`)
}

func TestCertificatesAndPolicies(t *testing.T) {
	t.Parallel()
	s := start(t)
	pair := selfSigned(s, "cn", time.Hour)
	cert, document := s.register(pair), `{"policyDocument":`+policy("Allow * *")+"}"
	s.script(strings.NewReplacer("CERT", cert, "ID", cert[5:], "DOCUMENT", document,
		"PEM", quote(string(pair.CertPEM())), "CSR", quote(s.csr())).Replace(`
		POST /certificate/register {"certificatePem":PEM} => 409 ..."resourceId":"ID"
		POST /certificate/register {"certificatePem":"x"} => 400 CertificateValidationException
		POST /certificates {"certificateSigningRequest":CSR} => "certificatePem":"-----BEGIN
		GET /certificates => "status":"INACTIVE"
		POST /policies/p {"policyDocument":"{\"Other\":1}"} => 400 MalformedPolicyException
		POST /policies/p DOCUMENT
		POST /policies/p DOCUMENT => 409
		POST /policies/p/version DOCUMENT => "isDefaultVersion":false
		PATCH /policies/p/version/2
		GET /policies/p => "policyVersionId":"2"
		DELETE /policies/p/version/2 => 409 DeleteConflictException
		DELETE /policies/p => 409
		DELETE /policies/p/version/1
		GET /policies/p/version/1 => 404
		GET /policies/p/version => [{"createDate":...,"isDefaultVersion":true,"versionId":"2"}]
		PUT /target-policies/p {"target":"cert/none"} => 404
		PUT /target-policies/p {"target":"CERT"}
		POST /policy-targets/p => "targets":["arn:aws:iot:us-east-1:000000000000:CERT"]
		POST /attached-policies/cert%2FID => "policyName":"p"
		DELETE /policies/p => 409 ...attached to CERT
		POST /things/a
		PUT /things/a/principals ^CERT
		GET /things/a/principals => CERT
		GET /principals/things ^CERT => "things":["a"]
		DELETE /things/a => 400 ...detach it first
		DELETE /certificates/ID => 406 CertificateStateException
		PUT /certificates/ID?newStatus=REVOKED
		PUT /certificates/ID?newStatus=ACTIVE => 406
		DELETE /certificates/ID?forceDelete=true => 409 ...the thing a
		DELETE /things/a/principals ^CERT
		DELETE /certificates/ID => 409 ...the policy p
		POST /target-policies/p {"target":"CERT"}
		GET /certificates/ID => "status":"REVOKED"
		DELETE /certificates/ID
		DELETE /policies/p
		GET /policies => "policies":[]`))
}

func (s *site) csr() string {
	der, err := x509.CreateCertificateRequest(rand.Reader, new(x509.CertificateRequest),
		selfSigned(s, "", time.Hour).Key)
	s.check(err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der}))
}

const template = `{
	"Parameters": {"Floor": {"Type": "String"}, "Id": {"Type": "String"}},
	"Resources": {
		"thing": {"Type": "AWS::IoT::Thing", "OverrideSettings": {"AttributePayload": "FAIL"},
			"Properties": {"ThingName": "lamp", "AttributePayload": {"floor": {"Ref": "Floor"}}}},
		"cert": {"Type": "AWS::IoT::Certificate",
			"Properties": {"CertificateId": {"Ref": "AWS::IoT::Certificate::Id"}}},
		"policy": {"Type": "AWS::IoT::Policy", "Properties": {"PolicyName": "all"}}}}`

func TestProvisioningWithACSRInCBOR(t *testing.T) {
	t.Parallel()
	s := start(t)
	claim := selfSigned(s, "claim", time.Hour)
	principal := s.register(claim)
	s.script(`POST /policies/all {"policyDocument":` + policy("Allow * *") + `}
		PUT /target-policies/all {"target":"` + principal + `"}
		POST /provisioning-templates {"templateName":"t","templateBody":"{}"} \
			=> 400 ...one certificate
		POST /provisioning-templates {"templateName":"t","templateBody":` + quote(template) + `}
		PATCH /provisioning-templates/t \
			{"preProvisioningHook":{"targetArn":"http://127.0.0.1:1"}} => 400 ...flow_allow_hosts
		GET /provisioning-templates => "enabled":false`)
	c := s.login(s.dial(secure, claim), "new", "", mqtt.Success)
	ask := func(topic string, request object, want string) (response map[string]any) {
		t.Helper()
		payload, err := cbor.Marshal(request)
		s.check(err)
		c.Publish(topic, string(payload), 0)
		p := c.Message()
		s.check(cbor.Unmarshal(p.Payload, &response))
		code, _ := response["errorCode"].(string)
		s.has(string(p.Topic)+" "+code, topic+"/"+want)
		return response
	}
	const create, provision = "$aws/certificates/create-from-csr/cbor",
		"$aws/provisioning-templates/t/provision/cbor"
	ask(create, object{"certificateSigningRequest": "x"}, "rejected InvalidCSR")
	var made object
	register := func(parameters object, want string) string {
		t.Helper()
		made = ask(create, object{"certificateSigningRequest": s.csr()}, "accepted")
		made["parameters"] = parameters
		ask(provision, made, want)
		return s.send(nil, "GET /certificates/"+made["certificateId"].(string))
	}
	register(object{"Floor": "1"}, "rejected TemplateDisabled")
	s.script(`PATCH /provisioning-templates/t {"enabled":true}`)
	register(object{}, "rejected InvalidParameters")
	s.has(register(object{"Floor": "1", "AWS::IoT::Certificate::Id": principal[5:]}, "accepted"),
		`"status":"ACTIVE"`)
	device := "cert/" + made["certificateId"].(string)
	s.script(`POST /target-policies/all {"target":"` + device + `"}`)
	s.has(fmt.Sprint(ask(provision, made, "accepted")), "thingName:lamp")
	ask(provision, object{
		"certificateOwnershipToken": made["certificateOwnershipToken"],
		"parameters":                object{"Floor": "9"},
	}, "rejected InvalidCertificateOwnershipToken")
	s.script("POST /attached-policies/" + url.PathEscape(device) + ` => "policies":[]`)
	s.script("DELETE /things/lamp/principals ^" + device)
	ask(provision, made, "rejected InvalidCertificateOwnershipToken")
	s.has(register(object{"Floor": "2"}, "rejected ResourceRegistrationFailure"),
		"PENDING_ACTIVATION")
	made["parameters"] = object{"Floor": "1"}
	ask(provision, made, "rejected InvalidCertificateOwnershipToken")
	byCSR := strings.NewReplacer("FAIL", "REPLACE", "AWS::IoT::Certificate::Id", "Id",
		"CertificateId", "CertificateSigningRequest")
	s.script(`POST /things {"parameters":{"Floor":"4","Id":` + quote(s.csr()) + `},"templateBody":` +
		quote(byCSR.Replace(template)) + `} => 200 ...BEGIN CERTIFICATE...:cert/
		GET /things/lamp/principals => :cert/`)
	byBackend := strings.NewReplacer("FAIL", "REPLACE", "AWS::IoT::Certificate::Id", "Id")
	s.script(`GET /principals/things ^` + principal + ` => "things":[]
		POST /things {"parameters":{"Floor":"3","Id":"` + principal[5:] + `"},"templateBody":` +
		quote(byBackend.Replace(template)) + `} => "thing":"arn:aws:iot:us-east-1:000000000000:thing/lamp"
		GET /things/lamp => "floor":"3"
		DELETE /provisioning-templates/t
		GET /provisioning-templates/t => 404`)
}

func TestAHookThatRevokesTheClaimOrFails(t *testing.T) {
	t.Parallel()
	s := start(t, "flow_allow_hosts 127.0.0.1")
	revoked, valid := selfSigned(s, "a", time.Hour), selfSigned(s, "b", time.Hour)
	first, answered := s.register(revoked), make(chan struct{}, 2)
	var broken atomic.Bool
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		s.send(nil, "PUT /certificates/"+first[5:]+"?newStatus=INACTIVE")
		if broken.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
		_, _ = io.WriteString(w, `{"allowProvisioning":true}`) // the broker reports an error
		answered <- struct{}{}
	}))
	defer hook.Close()
	s.script(`POST /policies/all {"policyDocument":` + policy("Allow * *") + `}
		PUT /target-policies/all {"target":"` + first + `"}
		PUT /target-policies/all {"target":"` + s.register(valid) + `"}
		POST /provisioning-templates {"templateName":"t","enabled":true,"templateBody":` +
		quote(template) + `,"preProvisioningHook":{"targetArn":"` + hook.URL + `"}}`)
	provision := func(claim *pki.Pair, floor string) *servertest.Client {
		c := s.login(s.dial(secure, claim), "new"+floor, "", mqtt.Success)
		c.Publish("$aws/certificates/create/json", "{}", 0)
		var made object
		s.check(json.Unmarshal(c.Message().Payload, &made))
		c.Publish("$aws/provisioning-templates/t/provision/json",
			fmt.Sprintf(`{"certificateOwnershipToken":%q,"parameters":{"Floor":%q}}`,
				made["certificateOwnershipToken"], floor), 0)
		<-answered
		return c
	}
	provision(revoked, "1")
	s.gets(provision(valid, "2"), "/accepted") // the template fails if the thing has another floor
	s.script(`GET /things/lamp => "floor":"2"`)

	broken.Store(true)
	s.gets(provision(valid, "2"), "/rejected")
	s.has(s.get("/problems"), "the provisioning hook of t fails: expected the status 200")
	broken.Store(false)
	s.gets(provision(valid, "2"), "/accepted")
	if all := s.get("/problems"); strings.Contains(all, "provisioning hook") {
		t.Errorf("the hook works, and the problems are %s", all)
	}
}

func TestTheManualListsTheOperations(t *testing.T) {
	t.Parallel()
	manual := string(testenv.ReadFile(t, "../../docs/things-api.md"))
	files, err := filepath.Glob("awsapi/*.go")
	if err != nil {
		t.Fatal(err)
	}
	var routes []byte
	for _, name := range files {
		routes = append(routes, testenv.ReadFile(t, name)...)
	}
	all := regexp.MustCompile(`"(\w+)", "[A-Z]+[ "]`).FindAllSubmatch(routes, -1)
	for _, m := range all {
		if !regexp.MustCompile(`\b` + string(m[1]) + `\b`).MatchString(manual) {
			t.Errorf("%s is missing", m[1])
		}
	}
	if len(all) < 70 {
		t.Errorf("only %d operations are found", len(all))
	}
}

// stored returns a record of each table, as JSON.
func stored(t *testing.T) []byte {
	s := start(t)
	s.script(`POST /thing-types/type {"thingTypeProperties":{"thingTypeDescription":"x"}}
		POST /things/lamp {"thingTypeName":"type","attributePayload":{"attributes":{"k":"v"}}}
		POST /thing-groups/group
		PUT /thing-groups/addThingToThingGroup {"thingName":"lamp","thingGroupName":"group"}
		POST /policies/policy {"policyDocument":` + policy("Allow * *") + `}
		PUT /target-policies/policy {"target":"user/ann"}
		PUT /things/lamp/principals ^` + s.register(selfSigned(s, "cn", time.Hour)) + `
		POST /provisioning-templates \
			{"templateName":"template","templateBody":` + quote(template) + `}
		PUT /jobs/job \
			{"targets":["thinggroup/group"],"document":"{\"a\":1}","targetSelection":"CONTINUOUS",\
			"timeoutConfig":{"inProgressTimeoutInMinutes":10000}}
		GET /jobs/job ~> "numberOfQueuedThings":1
		iotdata POST /things/lamp/shadow {"state":{"desired":{"on":true,"a":[1]}}}
		iotdata POST /things/lamp/shadow?name=named {"state":{}}
		iotdata POST /things/lamp/shadow?name=deleted {"state":{}}
		iotdata DELETE /things/lamp/shadow?name=deleted`)
	var lines []string
	for table := range strings.FieldsSeq(`/type /thing /group /member/group /policy /target/policy
		/principal /template /job /document /continuous /execution/job /tally/job /queue /shadow/
		/shadow/named /shadow/deleted /shadows $due/shadows`) {
		s.check(s.Broker().Store().Scan(store.Range{Table: "things/" + table},
			func(key string, data []byte) bool {
				lines = append(lines, "things/"+table+" "+key+" "+string(data)+"\n")
				return true
			}))
	}
	return []byte(strings.Join(lines, ""))
}

func TestStoredThingsStayReadable(t *testing.T) {
	t.Parallel()
	var now []byte
	if _, err := os.Stat("testdata/things-1.txt"); err != nil {
		now = stored(t)
	}
	s, text := start(t), golden.Read(t, "things-1.txt", now)
	newer := "things//thing newer {\"version\":2}\nthings//shadow/ newer {\"version\":2}\n"
	s.check(state.Commit(s.Broker().Store(), func(tx *store.Tx) error {
		for line := range strings.Lines(string(text) + newer) {
			words := strings.SplitN(strings.TrimSpace(line), " ", 3)
			if !json.Valid([]byte(words[2])) ||
				tx.Put(words[0], words[1], []byte(words[2])) != nil {
				t.Errorf("the line %s", line)
			}
		}
		return nil
	}))
	s.script(`GET /thing-types/type => "thingTypeDescription":"x"
		GET /thing-groups/group/things => "things":["lamp"]
		POST /policy-targets/policy => user/ann
		GET /provisioning-templates/template => AWS::IoT::Thing
		GET /jobs/job => "numberOfQueuedThings":1..."inProgressTimeoutInMinutes":10000
		iot-jobs-data PUT /things/lamp/jobs/$next \
			=> "approximateSecondsBeforeTimedOut":600000..."jobDocument":"{\"a\":1}"
		iotdata GET /things/lamp/shadow \
			=> "desired":{"a":[1],"on":true}..."on":{"timestamp":17..."version":1
		GET /principals/things ^user/bob ~> "things":["attached"]
		POST /thing-groups/old ~> 200
		GET /things/newer => 500 ...a newer version of Unio
		iotdata POST /things/newer/shadow {"state":{}} => 500 ...a newer version of Unio`)
	s.has(s.get("/things/lamp"), `"type":"type","groups":["group"],"attributes":{"k":"v"}`+
		`..."shadows":["","named"]..."subject":"CN=cn"`)
	s.has(s.get("/thing-keys"), `"name":"test"..."name":"test"`)
}
