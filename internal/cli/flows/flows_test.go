package flows

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/servertest"
)

// run runs "unio flow" and returns its output, its error and its status.
func run(stdin string, args ...string) (stdout, stderr string, status int) {
	var out bytes.Buffer
	cmd := Command()
	cmd.SilenceUsage, cmd.SilenceErrors = true, true // as below the root command
	cmd.SetArgs(args)
	cmd.SetIn(strings.NewReader(stdin))
	cmd.SetOut(&out)
	err := cmd.Execute()
	if err != nil {
		stderr = err.Error()
	}
	return out.String(), stderr, exit.Status(err)
}

func TestEvalPrintsTheResultOrWhyThereIsNone(t *testing.T) {
	t.Parallel()
	const hot = `SELECT clientid, payload.temp AS t FROM "plant/#" WHERE t > 30`
	for _, c := range []struct {
		args   []string
		status int
		want   string
	}{
		{[]string{hot, "-t", "plant/1", "-i", "c1", "-m", `{"temp":31.5}`}, 0, `{"clientid":"c1","t":31.5}` + "\n"},
		{[]string{hot, "-m", `{"temp":31.5}`, "--template", "${t}!"}, 0, "31.5!\n"},
		{[]string{hot, "-f", "-"}, 0, `{"t":99}` + "\n"},
		{[]string{hot, "-t", "cellar/1"}, 1, "no result: FROM matches plant/#, not the topic cellar/1"},
		{[]string{hot, "-m", `{"temp":20}`}, 1, "no result: the WHERE condition is not met"},
		{[]string{hot, "-m", "x"}, 1, "no result: the WHERE condition: line 1, column 18: the payload is not JSON, so it has no fields: byte 1: expected a value"},
		{
			[]string{"/* a comment */ SELECT a", "--profile", "aws", "-m", `{"a":1}`},
			0, `{"a":1}` + "\n",
		},
		{[]string{hot, "-m", `{"temp":"x"}`}, 1, "no result: the WHERE condition: line 1, column 59: a number cannot be compared with a text that is none"},
		{[]string{`FOREACH payload.a FROM "t"`, "-m", "{}"}, 1, "no result: FOREACH found no array, or no item that matches INCASE"},
		{[]string{`SELECT temp FROM "t"`}, 3, "line 1, column 8: there is no attribute temp: a field of the payload is payload.temp"},
		{[]string{"SELECT a FROM 't'", "--profile", "aws", "-m", `{"a":1}`}, 0, `{"a":1}` + "\n"},
		{[]string{"SELECT temp FROM 't'", "--profile", "azure"}, 3, `expected the profile emqx or aws, not "azure"`},
		{[]string{"upper('a') || 1"}, 0, `"A1"` + "\n"},
		{[]string{"payload.x", "-m", "{}"}, 0, "undefined\n"},
		{[]string{"1 / 0"}, 1, "line 1, column 3: division by zero"},
	} {
		out, problem, status := run(`{"temp":99}`, append([]string{"eval"}, c.args...)...)
		if got := out + problem; got != c.want || status != c.status {
			t.Errorf(
				"%q: status %d, want %d:\n%s\nwant:\n%s",
				c.args,
				status,
				c.status,
				got,
				c.want,
			)
		}
	}
}

const cases = `[flow.hot]
sql = 'SELECT payload.temp AS t FROM "a" WHERE t > 30'
[[case]]
topic = "a"
payload = '{"temp":31}'
want = '{"t":31}'
[[case]]
name = "cold"
topic = "a"
payload = '{"temp":30}'
want = '{"t":30}'
`

func TestTestTellsWhichCasesFail(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "flows.toml")
	servertest.Write(t, name, cases)
	out, _, status := run("", "test", name)
	want := name + ":7: cold: expected {\"t\":30}, not no result\n1 ok, 1 failed\n"
	if out != want || status != exit.Failure {
		t.Errorf("status %d:\n%s\nwant:\n%s", status, out, want)
	}
	out, _, status = run("", "check", name)
	if want := name + ": no errors in 1 flows and 2 cases\n"; out != want || status != exit.OK {
		t.Errorf("check: status %d: %s", status, out)
	}
}

func TestAFileWithAMistakeIsNamed(t *testing.T) {
	t.Parallel()
	name := filepath.Join(t.TempDir(), "flows.toml")
	servertest.Write(t, name, "[flow.a]\nsql = 'SELECT'\n")
	for _, command := range []string{"test", "check"} {
		out, problem, status := run("", command, name)
		want := name + ":2: sql: column 7: expected an expression, not the end"
		if out != "" || problem != want || status != exit.Invalid {
			t.Errorf("%s: status %d: %s%s\nwant %s", command, status, out, problem, want)
		}
	}
}

func TestRulesOfOthersAreImported(t *testing.T) {
	t.Parallel()
	republish := func(args string) string {
		return `{"id": "r", "sql": "SELECT * FROM 'a'", "actions": [{"function": "republish",
			"args": {"topic": "b", ` + args + `}}]}`
	}
	ofAWS := func(action string) string {
		return `{"sql": "SELECT * FROM 'a/+'", "actions": [{` + action + `}]}`
	}
	for _, c := range []struct{ rule, has, left string }{
		{`{"rule": {"ruleName": "hot", "sql": "SELECT t FROM 'a'", "actions": [
			{"republish": {"topic": "b/${t}", "qos": 1}}, {"http": {"url": "https://h/${t}"}}],
			"errorAction": {"republish": {"topic": "e"}}}}`, `path = "/${t}"`, ""},
		{
			`{"ruleArn": "arn:aws:iot:eu-west-1:1:rule/r", "rule": {"sql": "SELECT * FROM 'a'",
			"actions": [{"dynamoDBv2": {"putItem": {"tableName": "x"}}}]}}`,
			`region = "eu-west-1"`, "access_key_id",
		},
		{
			`{"data": [{"id": "r:1", "sql": "SELECT * FROM 'a'", "actions": ["kafka:k",
			{"function": "republish", "args": {"topic": "b", "qos": "${qos}"}}]}]}`,
			"[[flow.r_1.action]]", `by hand: "kafka:k"`,
		},
		{`{}`, "", `expected "rule"`},
		{republish(`"retain": "${flags.retain}"`), `retain = "${flags.retain}"`, ""},
		{republish(`"retain": "true"`), `retain = true`, ""},
		{republish(`"qos": "2"`), `qos = 2`, ""},
		{republish(`"qos": 0`), `qos = 0`, ""},
		{republish(`"qos": "${payload.q}"`), `qos = "${payload.q}"`, ""},
		{republish(`"mqtt_properties": {"Content-Type": "a/b"}`), `content_type = "a/b"`, ""},
		{republish(`"mqtt_properties": {"Response-Topic": "r"}`), "", "mqtt_properties.Response-Topic is not"},
		{republish(`"user_properties": "${pub_props.'User-Property'}"`), "", "args.user_properties is not"},
		{republish(`"user_properties": "${user_properties}", "direct_dispatch": false`), `payload = "${payload}"`, ""},
		{ofAWS(`"republish": {"topic": "b/${topic(2)}", "roleArn": "r"}`), `profile = "aws"`, ""},
		{
			`{"sql": "SELECT get_thing_shadow(clientid(), 'arn').state AS s FROM 'a'",
			"actions": [{"republish": {"topic": "b"}}]}`, "get_thing_shadow", "",
		},
		{`{"ruleName": "r", "topicRulePayload": {"sql": "SELECT a"}}`, "[flow.r]", ""},
		{ofAWS(`"republish": {"topic": "b", "headers": {"userProperties": [{"key": "k", "value": "${v}"}]}}`), `k = "${v}"`, ""},
		{ofAWS(`"republish": {"topic": "b", "headers": {"messageExpiry": "5"}}`), "", "headers.messageExpiry is not"},
		{ofAWS(`"http": {"url": "https://h/", "auth": {"sigv4": {"serviceName": "s"}}}`), "", "auth.sigv4.serviceName is not"},
		{ofAWS(`"kinesis": {"streamName": "s-${topic(2)}"}`), "", "stream cannot be a template"},
		{ofAWS(`"s3": {"bucketName": "b", "key": "k", "cannedAcl": "private"}`), "", "s3.cannedAcl is not"},
		{ofAWS(`"sqs": {"queueUrl": "q", "useBase64": true}`), "", "sqs.useBase64 is not"},
		{ofAWS(`"sns": {"targetArn": "t", "messageFormat": "JSON"}`), `message_format = "json"`, "region"},
		{ofAWS(`"lambda": {"functionArn": "f"}`), `function = "f"`, "region"},
		{`{"sql": "SELECT conn_props FROM '$events/client_connected'"}`, "", "always missing"},
	} {
		out, left, status := run(c.rule, "import", "-")
		if !strings.Contains(out, c.has) || !strings.Contains(left, c.left) ||
			status == 0 != (c.left == "") {
			t.Errorf("status %d, %s\n%s", status, left, out)
		}
	}
}
