package flow_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// sender returns a function that sends some values of the client c1 as one batch. It returns a
// letter for the result of each: taken, permanent, doubtful, or error.
func sender(t *testing.T, connector, action string) func(values ...string) string {
	t.Helper()
	f, err := flowfile.Parse("", []byte(flowTo(connector, action)), flow.Kinds)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Close)
	a := f.Flows["f"].Actions[0]
	return func(values ...string) (letters string) {
		var all []sink.Record
		for i, v := range values {
			m := &lang.Message{ID: fmt.Sprint(i), Topic: "a", ClientID: "c1", Payload: payloadOf(v)}
			if err := f.Flows["f"].Statement.Run(m, func(o lang.Output) error {
				r, err := a.Make(m, o)
				all = append(all, r)
				return err
			}); err != nil {
				t.Fatal(err)
			}
		}
		err := a.Send(t.Context(), all)
		each, ok := errors.AsType[sink.Results](err)
		if !ok {
			each = make(sink.Results, len(all))
			each.Fill(0, err)
		}
		for _, err := range each {
			switch {
			case err == nil:
				letters += "t"
			case sink.IsPermanent(err):
				letters += "p"
			case sink.IsDoubtful(err):
				letters += "d"
			default:
				t.Logf("%.200v", err)
				letters += "e"
			}
		}
		return letters
	}
}

func TestAWSHasAResultForEachRecord(t *testing.T) {
	t.Parallel()
	secret := filepath.Join(t.TempDir(), "secret")
	servertest.Write(t, secret, "s")
	for _, c := range []struct {
		kind, action string
		status       int
		answer, want string
	}{
		{
			"kinesis", "stream = 's'", 200,
			`{"Records":[{},{"ErrorCode":"ProvisionedThroughputExceededException"},{}]}`, "tet",
		},
		{
			"dynamodb", "table = 't'\nbody" + object, 200,
			`{"UnprocessedItems":{"t":[{"PutRequest":{"Item":{"v":{"S":"b"}}}}]}}`, "tet",
		},
		{"dynamodb", "table = 't'", 400, `{"__type":"#ResourceNotFoundException"}`, "eee"},
		{
			"sqs", "queue_url = 'q'", 200, `{"Successful":[{"Id":"2"}],"Failed":[{"Id":"1"},` +
				`{"Id":"0","Code":"InvalidMessageContents","SenderFault":true}]}`, "pet",
		},
		{"sns", "target_arn = 't'", 200, "<PublishResponse/>", "t"},
		{"sns", "target_arn = 't'", 404, "<Code>NotFound</Code>", "e"},
		{"sns", "target_arn = 't'", 400, "<Code>InvalidParameter</Code>", "d"},
		{"lambda", "function = 'f'", 202, "", "t"},
		{"lambda", "function = 'f'", 404, `{"Message":"Function not found: f"}`, "e"},
		{"lambda", "function = 'f'", 413, `{"Type":"User"}`, "p"},
		{"lambda", "function = 'f'", 429, `{"Reason":"CallerRateLimitExceeded"}`, "e"},
		{"s3", "bucket = 'b'", 400, "<Code>XMinioInvalidObjectName</Code>", "p"},
		{"s3", "bucket = 'b'", 403, "<Code>AccessDenied</Code>", "d"},
		{"s3", "bucket = 'b'", 503, "<Code>SlowDown</Code>", "e"},
	} {
		web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(c.status)
			_, _ = io.WriteString(w, c.answer)
		}))
		send := sender(t, fmt.Sprintf("type = %q\nurl = %q\nregion = 'r'\naccess_key_id = 'k'\n"+
			"secret_access_key_file = %q", c.kind, web.URL, secret), c.action)
		if got := send([]string{"a", "b", "c"}[:len(c.want)]...); got != c.want {
			t.Errorf("%s, %s: got %s, want %s", c.kind, c.answer, got, c.want)
		}
		web.Close()
	}
}

// awsStandIn is STS, the services for the roles of instances and tasks, and S3. Its keys say where
// they come from.
func awsStandIn(signed *atomic.Value) http.HandlerFunc {
	const role = `{"Code":"Success","AccessKeyId":%q,"SecretAccessKey":"s","Token":"t",` +
		`"Expiration":"2999-01-01T00:00:00Z"}`
	return func(w http.ResponseWriter, r *http.Request) {
		_, key, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
		key, _, _ = strings.Cut(key, "/")
		switch path := r.URL.Path; {
		case path == "/":
			fmt.Fprintf(w, "<%sResponse><%[1]sResult><Credentials><AccessKeyId>%s</AccessKeyId>"+
				"<SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>"+
				"<Expiration>2999-01-01T00:00:00Z</Expiration></Credentials></%[1]sResult>"+
				"</%[1]sResponse>", r.FormValue("Action"), r.FormValue("RoleArn")+"-by-"+key+
				r.FormValue("WebIdentityToken")+r.FormValue("ExternalId"))
		case path == "/task":
			fmt.Fprintf(w, role, "task")
		case path == "/latest/api/token":
			w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "60")
			fmt.Fprint(w, "token")
		case strings.HasSuffix(path, "/security-credentials/"):
			fmt.Fprint(w, "mine")
		case strings.HasSuffix(path, "/security-credentials/mine"):
			fmt.Fprintf(w, role, "instance")
		default:
			signed.Store(key)
		}
	}
}

func TestAWSUsesTheCredentialsThatTheOperatorAsksFor(t *testing.T) {
	var signed atomic.Value
	web, dir := httptest.NewServer(awsStandIn(&signed)), t.TempDir()
	defer web.Close()
	for _, line := range os.Environ() {
		if name, _, _ := strings.Cut(line, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	config, token := filepath.Join(dir, "config"), filepath.Join(dir, "token")
	servertest.Write(t, config, "[profile plant]\naws_access_key_id = plant\n"+
		"aws_secret_access_key = s\n[profile bare]\nregion = r\n")
	servertest.Write(t, token, "jwt")
	t.Setenv("AWS_CONFIG_FILE", config)
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(dir, "none"))
	t.Setenv("AWS_ENDPOINT_URL", web.URL)
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", web.URL)
	s3 := fmt.Sprintf("type = 's3'\nregion = 'r'\nurl = %q\n", web.URL)
	keys := fmt.Sprintf("access_key_id = 'k'\nsecret_access_key_file = %q\n", token)
	for _, c := range []struct{ keys, task, want string }{
		{keys, "", "k"},
		{keys + "role_arn = 'role'\nexternal_id = '7'", "", "role-by-k7"},
		{"profile = 'plant'", "", "plant"},
		{"profile = 'plant'\nrole_arn = 'role'", "", "role-by-plant"},
		{"profile = 'bare'", "", ""},
		{fmt.Sprintf("web_identity_token_file = %q\nrole_arn = 'role'", token), "", "role-by-jwt"},
		{"credentials = 'default'", "", "instance"},
		{"credentials = 'default'", web.URL + "/task", "task"},
	} {
		t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", c.task)
		signed.Store("")
		got := sender(t, s3+c.keys, "bucket = 'b'")("a")
		if signed.Load() != c.want || got == "t" != (c.want != "") {
			t.Errorf("%s: %s with the key %q, want %q", c.keys, got, signed.Load(), c.want)
		}
	}
	for _, wrong := range []string{
		"", "role_arn = 'role'", keys + "profile = 'plant'", "profile = 'other'",
		"credentials = 'yes'", keys + "external_id = '7'",
	} {
		file := flowTo(s3+wrong, "bucket = 'b'")
		if _, err := flowfile.Parse("", []byte(file), flow.Kinds); err == nil {
			t.Errorf("%q is accepted", wrong)
		}
	}
	s := begin(t, dir, "")
	defer s.end()
	for key, v := range map[string]string{"credentials": "default", "profile": "plant"} {
		err := s.flows.SetConnector("c", flow.Keys{"type": "s3", "region": "r", key: v})
		if err == nil || !strings.Contains(err.Error(), "only a connector in flow_file") {
			t.Errorf("%s over the API: %v", key, err)
		}
	}
}

func TestSNSTakesWhatItsTopicAllows(t *testing.T) {
	t.Parallel()
	secret := testenv.WriteFile(t, filepath.Join(t.TempDir(), "secret"), "s")
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(r.FormValue("Message")) > 512<<10 {
			http.Error(w, "<Code>InvalidParameter</Code>", http.StatusBadRequest)
		}
	}))
	defer web.Close()
	send := sender(t, fmt.Sprintf("type = 'sns'\nurl = %q\nregion = 'r'\naccess_key_id = 'k'\n"+
		"secret_access_key_file = %q", web.URL, secret), "target_arn = 't'")
	if got := send(strings.Repeat("x", 300<<10)) + send(strings.Repeat("x", 600<<10)); got != "tp" {
		t.Errorf("got %s", got)
	}
}
