package things_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// ruleOf returns a topic rule with a statement, and the members of each action.
func ruleOf(sql string, actions ...string) string {
	for i := range actions {
		actions[i] = "{" + actions[i] + "}"
	}
	return `{"sql":` + quote(sql) + `,"actions":[` + strings.Join(actions, ",") + "]}"
}

const (
	fromIn = "SELECT * FROM 'in'"
	toOut  = `"republish":{"topic":"out","roleArn":"r"}`
	toSQS  = `"sqs":{"queueUrl":"q","roleArn":"r","useBase64":false}`
)

// recorder returns the URL of a web server, and the requests that it gets, as "PATH KEY BODY".
func recorder(t *testing.T) (string, <-chan string) {
	t.Helper()
	requests := make(chan string, 16)
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // A part of it fails the test.
		requests <- fmt.Sprint(r.URL.Path, " ", r.Header.Get("Authorization"), " ", string(body))
		_, _ = io.WriteString(w, `{"Successful":[{"Id":"0"}]}`)
	}))
	t.Cleanup(web.Close)
	return web.URL, requests
}

// addSQS creates the connector for the action sqs. query may name a tenant.
func (s *site) addSQS(query, url, key string) {
	s.Helper()
	s.do("PUT", "/connectors/aws-sqs"+query, object{
		"type": "sqs", "url": url, "region": "r", "access_key_id": key, "secret_access_key": "s",
	}, nil)
}

func TestATopicRuleRunsAndIsReturnedAsItWasGiven(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.script(`POST /rules/hot {"sql":"SELECT t FROM 'in/+' WHERE t > 30","description":"",\
			"awsIotSqlVersion":"2016-03-23","actions":[{"republish":{"topic":"out/${topic(2)}",\
			"qos":1,"roleArn":"r"}}],"errorAction":{"republish":{"topic":"failed"}}}
		POST /rules/hot ` + ruleOf(fromIn) + ` => 409 ResourceAlreadyExistsException
		POST /rules/shade ` + ruleOf("SELECT d AS state.desired",
		`"republish":{"topic":"$$aws/things/lamp/shadow/update"}`) + `
		POST /rules/idle {"sql":"SELECT * FROM 'in/+'","actions":[],"ruleDisabled":true}`)
	s.restart()
	s.script(`GET /rules/hot => {"actions":[{"republish":{"qos":1,"roleArn":"r",\
			"topic":"out/${topic(2)}"}}],"awsIotSqlVersion":"2016-03-23","createdAt":...,\
			"description":"","errorAction":{"republish":{"topic":"failed"}},"ruleDisabled":false,\
			"ruleName":"hot","sql":"SELECT t FROM 'in/+' WHERE t > 30"},"ruleArn":"...:rule/hot"}
		GET /rules?maxResults=1 => "nextToken":"hot"..."topicPattern":"in/+"}]
		GET /rules?nextToken=idle => "ruleName":"shade","topicPattern":""}]}
		GET /rules?ruleDisabled=true => [{"createdAt":...:rule/idle","ruleDisabled":true,\
			"ruleName":"idle","topicPattern":"in/+"}]
		GET /rules?topic=other => "rules":[]
		GET /rules/none => 401 UnauthorizedException
		PATCH /rules/none ` + ruleOf(fromIn) + ` => 401
		POST /rules/none/enable => 401
		DELETE /rules/none => 401`)
	c := s.connect("lamp", "", "out/#", lampShadow+"update/delta")
	c.Publish("in/a", `{"t":20}`, 0)
	c.Publish("in/a", `{"t":31}`, 0)
	s.gets(c, `out/a {"t":31}`)
	c.Publish("$aws/rules/hot/x/b", `{"t":32}`, 0)
	s.gets(c, `out/b {"t":32}`)
	c.Publish("$aws/rules/shade", `{"d":{"on":true}}`, 0)
	s.gets(c, `delta ..."on":true`)

	s.script("PATCH /rules/hot " + ruleOf("SELECT t AS u FROM 'in/+'", toOut))
	c.Publish("in/a", `{"t":1}`, 0)
	s.gets(c, `out {"u":1}`)
	s.script(`DELETE /rules/hot
		GET /rules/hot => 401`)
	if s.try("GET", "/flows/hot", nil, nil) == nil {
		t.Error("the flow has outlived its rule")
	}
}

func TestADisabledTopicRuleSendsOnlyWhatItHasQueued(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.script("POST /rules/r " + ruleOf(fromIn, toOut))
	listener, c := s.connect("listener", "", "out"), s.connect("c", "")
	s.do("POST", "/flows/r/pause", nil, nil)
	c.Publish("in", `{"n":1}`, 1)
	s.script(`POST /rules/r/disable
		GET /rules/r => "ruleDisabled":true`)
	s.has(s.get("/flows"), `"topic_rule":"disabled"`)
	c.Publish("in", `{"n":2}`, 1)
	s.publishes(c, "$aws/rules/r", false)
	s.do("POST", "/flows/r/resume", nil, nil)
	s.gets(listener, `{"n":1}`)
	s.script("POST /rules/r/enable")
	c.Publish("in", `{"n":3}`, 1)
	s.gets(listener, `{"n":3}`)
}

func TestWhatATopicRuleCannotDoIsRefusedByName(t *testing.T) {
	t.Parallel()
	s := newSite(t, "acl_file DIR/acl")
	s.file("acl", "user topic-rules\ntopic read in\ntopic write out\n")
	s.run()
	s.do("POST", "/thing-keys", object{"name": "test", "admin": true}, &s.key)
	action := func(text string) string { return ruleOf(fromIn, text) }
	for _, c := range [][2]string{
		{action(`"firehose":{"roleArn":"r"}`), `action 1: the action \"firehose\" is not`},
		{action(`"sqs":{"queueUrl":"q","useBase64":true}`), "sqs: Unio does not support useBase64"},
		{action(`"s3":{"bucketName":"b","key":"k","cannedAcl":"private"}`), "support cannedAcl"},
		{action(`"kafka":{"topic":"t","partition":"1"}`), "support partition"},
		{action(`"republish":{"topic":"out","headers":{"messageExpiry":"1"}}`), "headers.messageE"},
		{action(`"republish":{"topic":"out","qos":"1"}`), "support qos"},
		{action(`"lambda":{"functionArn":"${f}"}`), "function cannot be a template"},
		{action(toOut + "," + toSQS), "expected an object with one action"},
		{action(`"republish":[]`), "expected an object with one action"},
		{action(toSQS), "a connector with the name aws-sqs"},
		{action(`"http":{"url":"http://127.0.0.1/in"}`), "flow_allow_hosts 127.0.0.1"},
		{action(`"republish":{"topic":"other"}`), "topic-rules may not publish to other"},
		{ruleOf("SELECT * FROM 'other'", toOut), "topic-rules may not ... other"},
		{ruleOf("SELECT FROM", toOut), "SqlParseException"},
		{ruleOf("SELECT get_secret('a') AS s FROM 'in'", toOut), "get_secret"},
		{`{"sql":"SELECT 1","errorAction":{"iotEvents":{}}}`, `errorAction: ...\"iotEvents\"`},
		{`{"sql":"SELECT 1","awsIotSqlVersion":"2015-10-08"}`, "only the SQL of 2016-03-23"},
		{`{"sql":"SELECT 1","other":1}`, `support \"other\"`},
	} {
		s.has(s.send(nil, "POST /rules/r "+c[0]), "400 ..."+c[1])
	}
	s.script(`POST /rules/a+b ` + action(toOut) + ` => 400 ...ruleName
		GET /rules => "rules":[]
		POST /rules/r ` + action(toOut) + `
		PATCH /rules/r ` + action(toSQS) + ` => 400
		GET /rules/r => "republish"`)
	s.has(s.get("/flows/r"), `"topic":"out"`)
}

func TestTheAdminAPICannotPartATopicRuleFromItsFlow(t *testing.T) {
	t.Parallel()
	s := start(t)
	flow := object{"sql": fromIn, "profile": "aws", "actions": []object{{"topic": "other"}}}
	s.do("PUT", "/flows/own", flow, nil)
	s.script(`POST /rules/r ` + ruleOf(fromIn, toOut) + `
		POST /rules/own ` + ruleOf(fromIn, toOut) + ` => 409 ...a flow that is no topic rule
		PATCH /rules/own ` + ruleOf(fromIn, toOut) + ` => 401
		DELETE /rules/own => 401`)
	s.has(fmt.Sprint(s.try("PUT", "/flows/r", flow, nil)), "belongs to a topic rule")
	s.do("DELETE", "/flows/r", nil, nil)
	s.script(`GET /rules => "rules":[]`)
	s.has(s.get("/flows/own"), `"topic":"other"`)
}

func TestTopicRulesOfATenantUseNothingOfTheBroker(t *testing.T) {
	t.Parallel()
	s := start(t, "flow_allow_hosts 127.0.0.1", "tenant_allow_hosts 127.0.0.2")
	url, requests := recorder(t)
	s.addSQS("", url, "operator")
	toWeb := `"http":{"url":"` + url + `/${topic()}","headers":[{"key":"Authorization","value":"k"}]}`
	s.script(`POST /rules/queue ` + ruleOf("SELECT * FROM 'queue'", toSQS) + `
		POST /rules/web ` + ruleOf("SELECT * FROM 'web'", toWeb))
	own := s.connect("c", "")
	own.Publish("queue", `{"n":1}`, 1)
	s.has(testenv.Receive(t, requests), `Credential=operator/...{\"n\":1}`)
	own.Publish("web", `{"n":2}`, 1)
	s.has(testenv.Receive(t, requests), `/web k {"n":2}`)

	operator := s.key
	c := s.addTenant("a", "out")
	s.script(`GET /rules => "rules":[]
		DELETE /rules/web => 401
		POST /rules/r ` + ruleOf(fromIn, toSQS) + ` => 400 ...a connector with the name aws-sqs
		POST /rules/r ` + ruleOf(fromIn, toWeb) + ` => 400 ...tenant_allow_hosts
		POST /rules/r ` + ruleOf(fromIn, toOut, toOut, toOut, toOut, toOut) + ` => 400 ...at most 4
		POST /rules/web ` + ruleOf(fromIn, toOut))
	own.Publish("in", `{"of":"broker"}`, 1)
	c.Publish("in", `{"of":"a"}`, 0)
	s.gets(c, `out {"of":"a"}`)
	for i := range 9 {
		s.script(fmt.Sprint("POST /rules/r", i, " ", ruleOf(fromIn)))
	}
	s.script("POST /rules/more " + ruleOf(fromIn) + " => 400 ...at most 10 flows")

	s.key = operator
	s.script("GET /rules/a+web => 400")
	s.deleteTenant("a")
	s.addTenant("a")
	s.script(`GET /rules => "rules":[]`)
}

func (s *site) deleteTenant(name string) {
	s.Helper()
	s.do("DELETE", "/tenants/"+name, nil, nil)
	testenv.Until(s.TB, name+" is gone",
		func() bool { return s.try("GET", "/tenants/"+name, nil, nil) != nil })
}

func TestATopicRuleAndItsTagsAreOnAllNodesWhenAChangeReturns(t *testing.T) {
	t.Parallel()
	nodes := cluster(t)
	a, b, c := nodes[0], nodes[1], nodes[2]
	a.script("POST /rules/r " + ruleOf(fromIn, toOut))
	b.script(`POST /tags {"resourceArn":"rule/r","tags":[{"Key":"k","Value":"v"}]}`)
	c.script(`GET /tags?resourceArn=rule/r => "Key":"k"`)
	listener, device := b.connect("listener", "", "out"), c.connect("device", "")
	if code := device.Publish("$aws/rules/r", `{"n":1}`, 1); code != mqtt.Success {
		t.Fatal(code)
	}
	b.gets(listener, `out {"n":1}`)
	b.script("POST /rules/r/disable")
	c.publishes(device, "$aws/rules/r", false)
	c.script("DELETE /rules/r")
	a.script("GET /rules/r => 401")
}
