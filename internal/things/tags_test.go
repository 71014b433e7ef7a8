package things_test

import (
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/transport/pki"
	"github.com/uniomq/unio/store"
)

const oneTag = `"tags":[{"Key":"k","Value":"v"}]`

// storedTags returns the records with the tags of a tenant, or of "", as lines "KEY RECORD".
func (s *site) storedTags(tenant string) (lines string) {
	s.Helper()
	s.check(s.Broker().Store().Scan(store.Range{Table: "things/" + tenant + "/tags"},
		func(key string, data []byte) bool {
			lines += key + " " + string(data) + "\n"
			return true
		}))
	return lines
}

func TestTagsBeginAndEndWithTheirResource(t *testing.T) {
	t.Parallel()
	s, _, _ := startWithBucket(t, 300)
	s.script("POST /things/lamp")
	ca, err := pki.Issue(&x509.Certificate{
		NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
		Subject: pkix.Name{CommonName: "ca"}, KeyUsage: x509.KeyUsageCertSign,
	}, nil, nil)
	s.check(err)
	caID := fmt.Sprintf("%x", sha256.Sum256(ca.Cert.Raw))
	for _, c := range []struct{ name, create, change, remove string }{
		{
			"thingtype/x", `POST /thing-types/x {TAGS}`,
			"POST /thing-types/x/deprecate", "DELETE /thing-types/x",
		},
		{
			"thinggroup/x", `POST /thing-groups/x {TAGS}`,
			"PATCH /thing-groups/x", "DELETE /thing-groups/x",
		},
		{
			"policy/x", `POST /policies/x {TAGS,"policyDocument":` + policy("Allow * *") + "}",
			"PATCH /policies/x/version/1", "DELETE /policies/x",
		},
		{
			"provisioningtemplate/x",
			`POST /provisioning-templates {TAGS,"templateName":"x","templateBody":` +
				quote(template) + "}",
			`PATCH /provisioning-templates/x {"enabled":true}`, "DELETE /provisioning-templates/x",
		},
		{
			"cacert/" + caID, `POST /cacertificate {TAGS,"certificateMode":"SNI_ONLY",` +
				`"caCertificate":` + quote(string(ca.CertPEM())) + "}",
			"PUT /cacertificate/" + caID + "?newStatus=INACTIVE", "DELETE /cacertificate/" + caID,
		},
		{
			"jobtemplate/x", `PUT /job-templates/x {TAGS,"description":"d","document":"{}"}`,
			"GET /job-templates/x", "DELETE /job-templates/x",
		},
		{
			"stream/x",
			`POST /streams/x {TAGS,"files":[{"s3Location":{"bucket":"fw","key":"image"}}]}`,
			`PUT /streams/x {"description":"d"}`, "DELETE /streams/x",
		},
		{
			"job/x", `PUT /jobs/x {TAGS,"targets":["thing/lamp"],"document":"{}"}`,
			"PUT /jobs/x/cancel", "DELETE /jobs/x?force=true",
		},
	} {
		list := "GET /tags?resourceArn=arn:aws:iot:r:1:" + c.name
		s.script(list + " => 404 ResourceNotFoundException")
		s.script(strings.Replace(c.create, "TAGS", `"tags":[{"Key":"?"}]`, 1) + " => 400 ...a key")
		s.script(list + " => 404")
		s.script(strings.Replace(c.create, "TAGS", oneTag, 1))
		s.script(c.change)
		s.script(list + " => {" + oneTag + "}")
		stored := s.storedTags("")
		if strings.Contains(stored, `"generation":""`) && c.name != "policy/x" {
			t.Errorf("a successor would get the tags of %s", stored)
		}
		s.script(c.remove)
		if left := s.storedTags(""); left != "" {
			t.Errorf("after the deletion of %s: %s", c.name, left)
		}
	}
}

func TestTagsAreChangedWithinTheLimitsOfAWS(t *testing.T) {
	t.Parallel()
	many := make([]string, 50)
	for i := range many {
		many[i] = fmt.Sprintf(`{"Key":"%d"}`, i)
	}
	s := start(t)
	s.script(strings.NewReplacer("ARN", `"resourceArn":"thinggroup/g"`,
		"MANY", strings.Join(many, ","), "LONG", strings.Repeat("ä", 256)).Replace(`
		POST /thing-groups/g {"tags":[]}
		POST /things/a {` + oneTag + `} => 400 ...does not support \"tags\"
		GET /tags?resourceArn=thing/a => 400 ...can have tags
		GET /tags?resourceArn=rule/none => 404
		POST /tags {ARN,"tags":[{"Key":"b c","Value":"1"},{"Key":"a","Value":"LONG"}]}
		POST /tags {ARN,"tags":[{"Key":"a","Value":"LONG!"}]} => 400 ...at most 256
		POST /tags {ARN,"tags":[{"Key":"aws:a"}]} => 400 ...reserved
		POST /tags {ARN,"tags":[{"Key":"a"},{"Key":"a"}]} => 400 ...once
		POST /tags {ARN,"tags":[MANY]} => 410 LimitExceededException
		POST /tags {ARN,"tags":[{"Key":"a"}]}
		GET /tags?resourceArn=thinggroup/g => [{"Key":"a","Value":""},{"Key":"b c","Value":"1"}]
		POST /untag {ARN,"tagKeys":["a","b c","none"]}
		GET /tags?resourceArn=thinggroup/g => {"tags":[]}
		POST /tags {ARN,"tags":[MANY]}
		POST /policies/p {"policyDocument":` + policy("Allow iot:CreateThingGroup thinggroup/*") + "}"))
	s.do("POST", "/thing-keys", object{"name": "creator", "policies": []string{"p"}}, &s.key)
	s.script(`POST /thing-groups/h {` + oneTag + `} => 403 ...iot:TagResource
		POST /thing-groups/h`)
}

func TestTagsPassNeitherToASuccessorNorToAnotherTenant(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.script(`POST /rules/r ` + ruleOf(fromIn) + `
		POST /tags {"resourceArn":"rule/r",` + oneTag + "}")
	s.do("DELETE", "/flows/r", nil, nil)
	s.script(`POST /rules/r ` + ruleOf(fromIn) + `
		GET /tags?resourceArn=rule/r => "tags":[]
		POST /thing-groups/g {"tags":[{"Key":"of the broker"}]}`)
	s.addTenant("a")
	s.script(`POST /thing-groups/g {` + oneTag + `}
		GET /tags?resourceArn=thinggroup/g => {` + oneTag + "}")
	s.has(s.storedTags("a"), "thinggroup/g")
	s.deleteTenant("a")
	if left := s.storedTags("a"); left != "" {
		t.Errorf("after the deletion of the tenant: %s", left)
	}
}

func TestStoredTagsStayReadable(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.script(`POST /policies/p {` + oneTag + `,"policyDocument":` + policy("Allow * *") + "}")
	was := golden.Read(t, "tags-1.txt", []byte(s.storedTags("")))
	key, record, _ := strings.Cut(strings.TrimSpace(string(was)), " ")
	s.script(`POST /untag {"resourceArn":"policy/p","tagKeys":["k"]}`)
	s.check(state.Commit(s.Broker().Store(),
		func(tx *store.Tx) error { return tx.Put("things//tags", key, []byte(record)) }))
	s.script("GET /tags?resourceArn=policy/p => " + oneTag)
}
