package things_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/internal/migrate/awsiot"
	"github.com/uniomq/unio/internal/testkit/awsproxy"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/transport/certs"
	"github.com/uniomq/unio/store"
)

// move is a migration between two sites, of which one stands in for AWS.
type move struct {
	*testing.T
	aws, unio *site
	proxy     *awsproxy.Proxy
	options   awsiot.Options
	// certificate is the id of the certificate of the thing lamp.
	certificate string
}

func (s *site) endpoint(name string) (awsiot.Endpoint, *http.Client, aws.Credentials) {
	key := aws.Credentials{AccessKeyID: s.key.ID, SecretAccessKey: s.key.Secret}
	client := &http.Client{Transport: &http.Transport{
		MaxIdleConnsPerHost: awsiot.Workers,
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			return s.dial(awsAPI, nil), nil
		},
	}}
	s.Cleanup(client.CloseIdleConnections)
	return awsiot.Endpoint{
		Name: name, Control: "http://host", Data: "http://host", Region: "eu-west-1", HTTP: client,
		Credentials: aws.CredentialsProviderFunc(
			func(context.Context) (aws.Credentials, error) { return key, nil }),
	}, client, key
}

func newMove(t *testing.T) *move {
	t.Helper()
	m := &move{T: t, aws: start(t), unio: start(t)}
	from, client, key := m.aws.endpoint(awsiot.AWS)
	m.proxy = &awsproxy.Proxy{Next: client.Transport, Key: key, Rate: 200, PageSize: 2}
	client.Transport = m.proxy
	to, _, _ := m.unio.endpoint(awsiot.Unio)
	m.options = awsiot.Options{
		From: from, To: to, Folder: t.TempDir(),
		Progress: func(string, int) {},
	}
	return m
}

// try runs a migration, and returns its notes and its summary with single spaces.
func (m *move) try(ctx context.Context, change func(*awsiot.Options)) (string, error) {
	var out strings.Builder
	o := m.options
	o.Note = func(line string) { out.WriteString(line + "\n") }
	if change != nil {
		change(&o)
	}
	report, err := awsiot.Run(ctx, o)
	err = errors.Join(err, report.Write(&out))
	return regexp.MustCompile(" +").ReplaceAllString(out.String(), " "), err
}

// run calls try, and checks that the output has some lines.
func (m *move) run(change func(*awsiot.Options), want ...string) string {
	m.Helper()
	out, err := m.try(m.Context(), change)
	if err != nil || m.proxy.Writes.Load() > 0 {
		m.Fatalf("%v, and %d writes to AWS\n%s", err, m.proxy.Writes.Load(), out)
	}
	for _, line := range want {
		m.unio.has(out, line)
	}
	return out
}

const movedTemplate = `{"Parameters":{"N":{"Type":"String"},"AWS::IoT::Certificate::Id":{"Type":"String"}},` +
	`"Resources":{"c":{"Type":"AWS::IoT::Certificate","Properties":{` +
	`"CertificateId":{"Ref":"AWS::IoT::Certificate::Id"},"Status":"ACTIVE"}}}}`

// fill creates a small fleet with an object of each kind in AWS.
func (m *move) fill() {
	pair := selfSigned(m.aws, "lamp", time.Hour)
	m.certificate = certs.Fingerprint(pair.Cert)
	cert := "cert/" + m.certificate
	pem := quote(string(pair.CertPEM()))
	m.aws.script(`POST /thing-types/old {"thingTypeProperties":{"thingTypeDescription":"d"}}
		POST /thing-groups/z {"tags":[{"Key":"k","Value":"v"}]}
		POST /thing-groups/a {"parentGroupName":"z",\
			"thingGroupProperties":{"thingGroupDescription":"d"}}
		POST /things/lamp {"thingTypeName":"old","attributePayload":{"attributes":{"k":"v"}}}
		POST /thing-types/old/deprecate
		POST /certificate/register-no-ca {"status":"ACTIVE","certificatePem":` + pem + `}
		PUT /things/lamp/principals?thingPrincipalType=EXCLUSIVE_THING ^` + cert + `
		POST /policies/p {"policyDocument":` + policy("Allow iot:Connect client/1") + `}
		POST /policies/p/version?setAsDefault=true {"policyDocument":` + policy("Allow * *") + `}
		POST /policies/p/version {"policyDocument":` + policy("Allow iot:Connect client/3") + `}
		DELETE /policies/p/version/1
		PUT /target-policies/p {"target":"` + cert + `"}
		PUT /target-policies/p {"target":"thinggroup/a"}
		POST /provisioning-templates {"templateName":"t","enabled":true,\
			"templateBody":` + quote(movedTemplate) + `}
		POST /rules/r {"sql":"SELECT * FROM 'in'",\
			"actions":[{"republish":{"topic":"out","roleArn":"x"}}]}
		iotdata POST /topics/a%20b%2F%2541?retain=true&qos=1 kept
		iotdata POST /things/lamp/shadow {"state":{"desired":{"on":true,"url":"a&b"}}}
		iotdata POST /things/lamp/shadow {"state":{"reported":{"n":12345678901234567890}}}
		iotdata POST /things/lamp/shadow?name=light {"state":{"desired":{"list":[1,2]}}}`)
	for i := range 9 {
		m.aws.script(fmt.Sprintf(`POST /things/t%d
			PUT /thing-groups/addThingToThingGroup {"thingName":"t%[1]d","thingGroupName":"a"}`, i))
	}
}

func TestAMigrationCopiesEachKindAndCanBeRepeated(t *testing.T) {
	t.Parallel()
	m := newMove(t)
	m.fill()
	all := []string{
		"types 1 0 0 0", "groups 2 0 0 0", "policies 1 0 0 0", "templates 1 0 0 0", "tags 1 0 0 0",
		"certificates 1 0 0 0", "things 10 0 0 0", "principals 1 0 0 0", "members 9 0 0 0",
		"attachments 2 0 0 0", "deprecations 1 0 0 0", "retained 1 0 0 0", "shadows 2 0 0 0",
		"rules 1 0 0 0",
	}
	m.run(func(o *awsiot.Options) { o.DryRun = true }, all...)
	m.unio.script(`GET /things => "things":[]
		GET /policies => "policies":[]
		GET /rules => "rules":[]
		GET /provisioning-templates => "templates":[]
		iotdata GET /things/lamp/shadow => 404`)
	m.run(nil, all...)
	if m.proxy.Throttled.Load() == 0 {
		t.Error("no request was throttled")
	}
	withoutTime := regexp.MustCompile(`"version":(\d+),"timestamp":\d+`)
	for _, request := range []string{
		"iotdata GET /things/lamp/shadow", "iotdata GET /things/lamp/shadow?name=light",
		"GET /policies/p/version", "GET /policies/p", "POST /policy-targets/p",
		"GET /things/lamp/principals-v2", "GET /thing-groups/z/things?recursive=true",
		"GET /tags?resourceArn=thinggroup/z",
	} {
		got := withoutTime.ReplaceAllString(m.unio.send(nil, request), "$1")
		want := withoutTime.ReplaceAllString(m.aws.send(nil, request), "$1")
		if got != want || !strings.HasPrefix(got, "200") {
			t.Errorf("%s:\ngot  %s\nwant %s", request, got, want)
		}
	}
	m.unio.script(`iotdata GET /retainedMessage/a%20b%2F%2541 => "payload":"a2VwdA=="..."qos":1
		GET /thing-types/old => "deprecated":true
		GET /certificates/` + m.certificate + ` => "SNI_ONLY"..."status":"ACTIVE"`)
	out := m.run(nil, "things 0 0 10 0")
	if regexp.MustCompile(`(?m)^\w+ (0 )?[1-9]`).MatchString(out) {
		t.Errorf("the second run has changed something:\n%s", out)
	}
	if left, _ := os.ReadDir(m.options.Folder); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
}

func TestARepeatedMigrationFollowsChangesAndKeepsWhatOnlyUnioHas(t *testing.T) {
	t.Parallel()
	m := newMove(t)
	m.fill()
	m.run(nil)
	m.unio.script(`POST /things/own
		PUT /thing-groups/addThingToThingGroup {"thingName":"own","thingGroupName":"a"}
		PUT /target-policies/p {"target":"user/ann"}`)
	m.aws.script(`PATCH /things/lamp {"attributePayload":{"attributes":{"other":"w"}}}
		PUT /certificates/` + m.certificate + `?newStatus=REVOKED
		POST /target-policies/p {"target":"cert/` + m.certificate + `"}
		PATCH /policies/p/version/3
		PUT /thing-groups/removeThingFromThingGroup {"thingName":"t0","thingGroupName":"a"}
		DELETE /things/t1
		POST /rules/r/disable
		POST /provisioning-templates/t/versions?setAsDefault=true \
			{"templateBody":` + quote(movedTemplate+" ") + `}
		iotdata DELETE /things/lamp/shadow?name=light`)
	m.run(nil, "Only in Unio (things): own", "Only in Unio (things): t1",
		"Only in Unio (shadows): lamp/light")
	m.unio.script(`GET /things/lamp => "attributes":{"other":"w"}..."thingTypeName":"old"
		GET /certificates/` + m.certificate + ` => REVOKED
		POST /attached-policies/cert%2F` + m.certificate + ` => "policies":[]
		POST /policy-targets/p => user/ann
		GET /policies/p => client/3
		GET /thing-groups/a/things => ["own","t1","t2",
		GET /provisioning-templates/t => "defaultVersionId":2
		GET /rules/r => "ruleDisabled":true`)

	// Against an empty account, everything goes.
	empty := newMove(t)
	m.proxy.Next, m.proxy.Key = empty.proxy.Next, empty.proxy.Key
	m.run(func(o *awsiot.Options) { o.Delete = true; o.DryRun = true }, "Deleted (things): own")
	m.unio.script("GET /things/own")
	m.run(func(o *awsiot.Options) { o.Delete = true; o.Only = []string{"policies"} },
		"Left (policies): p: ...but kept for user/ann")
	m.unio.script(`POST /attached-policies/thinggroup%2Fa => "policies":[]
		POST /target-policies/p {"target":"user/ann"}`)
	m.run(func(o *awsiot.Options) { o.Delete = true }, "groups 0 0 0 2 0", "things 0 0 0 11 0")
	for _, list := range []string{
		"GET /things", "GET /thing-types", "GET /thing-groups", "GET /policies", "GET /rules",
		"GET /certificates", "GET /provisioning-templates", "iotdata GET /retainedMessage",
	} {
		m.unio.script(list + " => :[]")
	}
}

func TestAnInterruptedMigrationResumes(t *testing.T) {
	t.Parallel()
	m := newMove(t)
	m.fill()
	ctx, interrupt := context.WithCancel(t.Context())
	_, err := m.try(ctx, func(o *awsiot.Options) {
		o.Progress = func(kind string, _ int) {
			if kind == "principals" {
				interrupt()
			}
		}
	})
	if !errors.Is(err, context.Canceled) {
		t.Fatalf("the first attempt: %v", err)
	}
	m.aws.script("PUT /certificates/" + m.certificate + "?newStatus=REVOKED")
	out := m.run(nil, "Resuming", "things 0 0 0 10 0", "certificates 0 1 0 0 0",
		"shadows 2 0 0 0 0")
	if strings.Contains(out, "Only in Unio") {
		t.Errorf("resumed objects count as missing in AWS:\n%s", out)
	}
}

func TestAMigrationNamesWhatItLeaves(t *testing.T) {
	t.Parallel()
	m := newMove(t)
	m.fill()
	m.aws.script(`PUT /target-policies/p {"target":"user/ann"}
		PUT /jobs/j {"targets":["thing/lamp"],"document":"{}"}`)
	m.unio.do("PUT", "/flows/r",
		object{"sql": "SELECT * FROM 'x'", "actions": []object{{"topic": "y"}}}, nil)
	m.unio.script(`POST /thing-groups/a`)
	m.run(nil, "Left (attachments): p with user/ann: only certificates",
		"Left (groups): a: it has another parent", "Left (rules): r: Unio refuses...no topic rule",
		"Not copied: jobs in progress (1)", "shadows 2 0 0 0")
}

func TestOneRunFollowsChangesThatDependOnEachOther(t *testing.T) {
	t.Parallel()
	m := newMove(t)
	m.fill()
	const membership = `PUT /thing-groups/%sThingGroup {"thingName":"t0","thingGroupName":"%s"}`
	for i := range 9 {
		group := fmt.Sprint("g", i)
		m.aws.script("POST /thing-groups/" + group)
		m.aws.script(fmt.Sprintf(membership, "addThingTo", group))
	}
	m.run(nil)
	m.aws.script(fmt.Sprintf(membership, "removeThingFrom", "g8") + `
		POST /thing-groups/b
		` + fmt.Sprintf(membership, "addThingTo", "b") + `
		POST /thing-types/old/deprecate {"undoDeprecate":true}
		POST /things/a {"thingTypeName":"old"}
		POST /thing-types/old/deprecate
		DELETE /things/lamp/principals ^cert/` + m.certificate + `
		PUT /things/a/principals?thingPrincipalType=EXCLUSIVE_THING ^cert/` + m.certificate)
	if out := m.run(nil); strings.Contains(out, "Left") {
		t.Error(out)
	}
	m.unio.script(`GET /things/a/principals => ` + m.certificate + `
		GET /thing-groups/b/things => t0
		GET /thing-types/old => "deprecated":true`)
}

func TestARefusedChangeSwitchesTheOldTemplateOff(t *testing.T) {
	t.Parallel()
	m := newMove(t)
	m.fill()
	m.run(nil)
	m.aws.script(`DELETE /provisioning-templates/t
		POST /provisioning-templates {"templateName":"t","type":"JITP","templateBody":` +
		quote(movedTemplate) + "}")
	m.run(nil, "Left (templates): t: ...keeps the old template, disabled")
	m.unio.script(`GET /provisioning-templates/t => "enabled":false`)
}

func TestADeviceThatWasProvisionedInUnioKeepsItsRights(t *testing.T) {
	t.Parallel()
	m := newMove(t)
	m.fill()
	pair := selfSigned(m.aws, "new", time.Hour)
	id := certs.Fingerprint(pair.Cert)
	m.aws.script(`POST /certificate/register {"status":"PENDING_ACTIVATION","certificatePem":` +
		quote(string(pair.CertPEM())) + "}")
	m.run(nil)
	m.unio.script(`PUT /certificates/` + id + `?newStatus=ACTIVE
		PUT /target-policies/p {"target":"cert/` + id + `"}
		PUT /things/t0/principals ^cert/` + id)
	m.run(nil, "Left (certificates): "+id+": it is pending in AWS")
	m.unio.script("POST /policy-targets/p => " + id + "\nGET /things/t0/principals => " + id)
}

func TestADeletionFreesWhatAnotherChangeNeeds(t *testing.T) {
	t.Parallel()
	m := newMove(t)
	m.fill()
	m.aws.script(`POST /thing-groups/g
		PUT /target-policies/p {"target":"thinggroup/g"}`)
	m.run(nil)
	m.aws.script(`POST /target-policies/p {"target":"thinggroup/g"}
		DELETE /thing-groups/g
		PATCH /thing-groups/a {"thingGroupProperties":{"thingGroupDescription":""}}
		DELETE /things/lamp/principals ^cert/` + m.certificate + `
		DELETE /things/lamp
		PUT /things/t0/principals?thingPrincipalType=EXCLUSIVE_THING ^cert/` + m.certificate)
	if out := m.run(func(o *awsiot.Options) { o.Delete = true }); strings.Contains(out, "Left") {
		t.Error(out)
	}
	m.unio.script(`GET /things/t0/principals => ` + m.certificate + `
		GET /thing-groups/g => 404
		GET /thing-groups/a => "thingGroupProperties":{}`)
}

// forcing answers the requests whose paths have a text with an error.
type forcing struct {
	http.RoundTripper
	path, errorType string
	status          int
}

func (f forcing) RoundTrip(r *http.Request) (*http.Response, error) {
	if !strings.Contains(r.URL.Path, f.path) {
		return f.RoundTripper.RoundTrip(r)
	}
	header := http.Header{"X-Amzn-Errortype": {f.errorType}}
	return &http.Response{StatusCode: f.status, Header: header, Body: http.NoBody}, nil
}

func TestAnErrorOfAWSIsNotTakenForAMissingObject(t *testing.T) {
	t.Parallel()
	m := newMove(t)
	m.fill()
	next := m.proxy.Next
	m.proxy.Next = forcing{next, "/rules/", "UnauthorizedException", http.StatusUnauthorized}
	m.run(nil, "Left (rules): r: GetTopicRule is denied")
	m.proxy.Next = forcing{next, "/shadow", "", http.StatusNotFound}
	out, err := m.try(t.Context(), func(o *awsiot.Options) {
		o.Only = []string{"shadows"}
		o.Delete = true
	})
	if err == nil || !strings.Contains(err.Error(), "with 404") {
		t.Errorf("%v\n%s", err, out)
	}
	m.unio.script("iotdata GET /things/lamp/shadow")
}

func TestAnImportKeepsTheChangesOfBothSidesOfAShadow(t *testing.T) {
	t.Parallel()
	s := start(t)
	device := s.connect("lamp", "", lampShadow+"update/delta")
	imports := func(state, metadata string, version int, extra, want string) {
		t.Helper()
		s.script(fmt.Sprintf(`PUT /unio/import/shadows/lamp {%s"document":{"state":%s,`+
			`"metadata":%s,"version":%d}} => %s`, extra, state, metadata, version, want))
	}
	const get, update = "iotdata GET /things/lamp/shadow => ", "iotdata POST /things/lamp/shadow "
	imports(`{"desired":{"a":1},"delta":{"a":1}}`, `{"desired":{"a":{"timestamp":5}}}`, 20, "", "created")
	s.gets(device, `{"state":{"a":1},"metadata":{"a":{"timestamp":5}},"version":20`)
	s.script(update + `{"state":{"reported":{"a":1}}} => "version":21`)
	imports(`{"desired":{"a":1}}`, `{"desired":{"a":{"timestamp":5}}}`, 20, "", "unchanged")

	// The source has a new desired state, and has removed a value from it.
	imports(`{"desired":{"b":2}}`, "{}", 21, "", "changed")
	s.gets(device, `{"state":{"b":2}..."version":22`)
	s.script(get + `{"desired":{"b":2},"reported":{"a":1},"delta"`)

	// The device has reported on both sides.
	imports(`{"desired":{"b":2},"reported":{"a":0,"b":2}}`, `{"reported":{"a":{"timestamp":6}}}`,
		30, "", "merged")
	s.script(get + `"reported":{"a":1,"b":2}},..."version":30`)
	imports(`{"reported":{"a":0}}`, "{}", 30, `"replace":true,`, "changed")
	s.script(get + `{"state":{"reported":{"a":0}},..."version":31`)

	s.script("iotdata DELETE /things/lamp/shadow")
	imports(`{"reported":{"a":0}}`, "{}", 30, "", "unchanged")
	s.script(get + "404")
	imports(`{"reported":{"a":0}}`, "{}", 31, "", "created")

	// The source sets a value again after it was changed here.
	s.script(update + `{"state":{"reported":{"a":1}}}`)
	imports(`{"reported":{"a":0}}`, `{"reported":{"a":{"timestamp":9000000000}}}`, 32, "", "merged")
	s.script(get + `"reported":{"a":0}`)
	imports(`{"other":{}}`, "{}", 1, "", "400 ...invalid node")
	imports(`{}`, "{}", 0, "", "400 ...expected a version")
}

func TestTheRecordOfAnImportStaysReadable(t *testing.T) {
	t.Parallel()
	s := start(t)
	const table = "things//imported-shadow/"
	const request = `PUT /unio/import/shadows/%s {"document":{"state":{"desired":{"a":1}},"version":7}} => %s`
	s.script(fmt.Sprintf(request, "lamp", "created"))
	now, _, err := s.Broker().Store().Get(table, "lamp")
	s.check(err)
	s.check(state.Commit(s.Broker().Store(), func(tx *store.Tx) error {
		return tx.Put(table, "deleted", golden.Read(t, "shadow-import-1.json", now))
	}))
	s.script(fmt.Sprintf(request, "deleted", "unchanged"))
}

func TestAnImportTellsItsVersionAndNeverGoesBack(t *testing.T) {
	t.Parallel()
	s := start(t)
	device := s.connect("lamp", "", lampShadow+"update/accepted")
	imports := func(door string, at, version int, want string) {
		t.Helper()
		s.script(fmt.Sprintf(`PUT /unio/import/shadows/lamp {"document":{"version":%d,`+
			`"state":{"desired":{"door":%q,"a":1}},`+
			`"metadata":{"desired":{"door":{"timestamp":%d}}}}} => %s`, version, door, at, want))
	}
	imports("open", 5, 20, "created")
	s.gets(device, `"version":20`)
	imports("locked", 6, 21, "changed")
	s.gets(device, `{"state":{"desired":{"door":"locked"}},..."version":21`)
	imports("open", 5, 20, "unchanged")
	imports("locked", 6, 30, "changed")
	s.gets(device, `{"state":{},..."version":30`)
	// The shadow of the source was deleted, and has begun again.
	imports("ajar", 7, 1, "changed")
	s.gets(device, `"ajar"..."version":31`)
}

// stalling calls meanwhile once, after AWS has made its first answer about the shadow of lamp.
type stalling struct {
	http.RoundTripper
	meanwhile func()
	hasCalled atomic.Bool
}

func (s *stalling) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := s.RoundTripper.RoundTrip(r)
	if r.URL.Path == "/things/lamp/shadow" && s.hasCalled.CompareAndSwap(false, true) {
		s.meanwhile()
	}
	return response, err
}

// overlap runs a migration with --delete. After it has read the shadow of lamp, a script changes
// that in AWS, and a whole second migration runs.
func (m *move) overlap(script string) {
	m.Helper()
	deleting := func(o *awsiot.Options) { o.Delete, o.Only = true, []string{"shadows"} }
	hasRead, mayGoOn, done := make(chan struct{}), make(chan struct{}), make(chan error, 1)
	slow := &stalling{RoundTripper: m.proxy, meanwhile: func() {
		close(hasRead)
		<-mayGoOn
	}}
	folder := m.TempDir()
	go func() {
		_, err := m.try(m.Context(), func(o *awsiot.Options) {
			deleting(o)
			o.Folder, o.From.HTTP = folder, &http.Client{Transport: slow}
		})
		done <- err
	}()
	<-hasRead
	m.aws.script(script)
	m.run(deleting)
	close(mayGoOn)
	m.unio.check(<-done)
}

func TestOverlappingRunsKeepTheOrderOfAShadowAndItsDeletion(t *testing.T) {
	t.Parallel()
	const (
		set    = `iotdata POST /things/lamp/shadow {"state":{"desired":{"door":%q}}}`
		get    = "iotdata GET /things/lamp/shadow => "
		remove = "iotdata DELETE /things/lamp/shadow"
	)
	m := newMove(t)
	m.aws.script("POST /things/lamp\n" + fmt.Sprintf(set, "locked"))
	m.run(nil)
	m.aws.script(fmt.Sprintf(set, "open"))
	m.overlap(remove)
	m.unio.script(get + "404")

	m.aws.script(fmt.Sprintf(set, "ajar"))
	m.run(nil)
	m.unio.script(get + `"ajar"`)
	m.aws.script(remove)
	m.overlap(fmt.Sprintf(set, "locked"))
	m.unio.script(get + `"locked"`)
}

// enriching adds an mqtt5Configuration to each thing type in a response.
type enriching struct{ next http.RoundTripper }

func (e enriching) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := e.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(response.Body)
	enriched := strings.ReplaceAll(string(text), `"thingTypeProperties":{`,
		`"thingTypeProperties":{"mqtt5Configuration":{"propagatingAttributes":[{"a":"b"}]},`)
	err = errors.Join(err, response.Body.Close())
	response.Body, response.ContentLength = io.NopCloser(strings.NewReader(enriched)), -1
	response.Header.Del("Content-Length")
	return response, err
}

func TestATypeForMQTT5AndManyNamedShadowsAreCopied(t *testing.T) {
	t.Parallel()
	m := newMove(t)
	m.proxy.Next, m.proxy.PageSize = enriching{m.proxy.Next}, 50
	m.aws.script(`POST /thing-types/t {"thingTypeProperties":{"thingTypeDescription":"d"}}
		POST /things/lamp {"thingTypeName":"t"}`)
	for i := range 120 {
		m.aws.script(fmt.Sprintf(`iotdata POST /things/lamp/shadow?name=n%d {"state":{}}`, i))
	}
	m.run(nil, "Left (types): the mqtt5Configuration of t", "shadows 120 ")
	m.unio.script(`GET /things/lamp => "thingTypeName":"t"`)
}
