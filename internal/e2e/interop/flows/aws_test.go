//go:build e2e && unix

package flows

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/uniomq/unio/internal/testkit/servers"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

const signed = "AWS4-HMAC-SHA256 Credential=mqtt/"

func (f *front) service(kind string) string {
	return connector(kind, f.url) +
		"\nregion = 'us-east-1'\naccess_key_id = 'mqtt'\nsecret_access_key_file = 'DIR/twice'"
}

// missing is the trouble of a table, a stream or a queue that does not exist.
func (f *front) missing(code string) []trouble {
	return f.with(code, always(http.StatusBadRequest, `{"__type":"`+code+`"}`))
}

func jsonOf(v any) string {
	text, _ := json.Marshal(v) // it was JSON before
	return string(text)
}

// emptyLevel is the message whose key in S3 has //.
var emptyLevel = []message{{"to": ""}}

const toBucket = "bucket = 'all'\nkey = 'a b/${place}/${n}'"

func (w *world) s3() *target {
	got := new(testenv.Buffer)
	f := w.standIn(signed, `^/all/a%20b/t?/7\d+ `+result+"$",
		func(r *http.Request, body string) (int, string) {
			if strings.Contains(r.URL.Path, "//") {
				return 400, "<Error><Code>XMinioInvalidObjectName</Code></Error>"
			}
			_, _ = got.Write([]byte(body))
			return 200, ""
		})
	return f.complete(target{
		name: "s3", connector: f.service("s3"), action: toBucket, content: got.String,
		bad:       emptyLevel,
		throttles: f.with("SlowDown", always(503, "<Error><Code>SlowDown</Code></Error>")),
		faults:    f.with("NoSuchBucket", always(404, "<Error><Code>NoSuchBucket</Code></Error>")),
	})
}

func (w *world) minIO() *target {
	at, objects := servers.Conda(*conda).MinIO(w.t, "all")
	f := w.front(passTo(at))
	return f.complete(target{
		name: "minio", connector: f.service("s3"), action: toBucket, bad: emptyLevel,
		content: func() string {
			all, _ := filepath.Glob(objects + "/a b/t/*/xl.meta") // the pattern is valid
			return strings.ReplaceAll(fmt.Sprint(all), objects, "")
		},
		faults: []trouble{{cause: "NoSuchBucket", set: func(on bool) {
			away := filepath.Join(objects, "..", "..", "away")
			if on {
				w.must(os.Rename(objects, away))
			} else {
				w.must(os.Rename(away, objects))
			}
		}}},
	})
}

func (w *world) sqs() *target {
	got := new(testenv.Buffer)
	// batch throttles the messages beyond a share of them.
	batch := func(share float64) handler {
		return func(_ *http.Request, body string) (int, string) {
			var in struct {
				Entries []struct{ ID, MessageBody string }
			}
			if err := json.Unmarshal([]byte(body), &in); err != nil {
				return http.StatusBadRequest, err.Error()
			}
			out := make(map[string][]message)
			for i, e := range in.Entries {
				list, entry := "Failed", message{"Id": e.ID}
				switch {
				case float64(i+1) > share*float64(len(in.Entries)):
					entry["Code"] = "RequestThrottled"
				case isBad(e.MessageBody):
					entry["Code"], entry["SenderFault"] = "InvalidMessageContents", true
				default:
					list = "Successful"
					_, _ = got.Write([]byte(e.MessageBody))
				}
				out[list] = append(out[list], entry)
			}
			return 200, jsonOf(out)
		}
	}
	f := w.standIn(signed, `^/ \{"Entries":\[\{"Id":"0",.*"QueueUrl":"t"\}$`, batch(1))
	return f.complete(target{
		name: "sqs", connector: f.service("sqs"), action: "queue_url = 't'", content: got.String,
		bad: noNumber, throttles: f.with("RequestThrottled", batch(0.5)),
		faults: f.missing("QueueDoesNotExist"),
	})
}

func (w *world) sns() *target {
	got := new(testenv.Buffer)
	refusal := func(code string) string {
		return "<ErrorResponse><Error><Code>" + code + "</Code></Error></ErrorResponse>"
	}
	f := w.standIn(signed, `^/ Action=Publish&Message=[^&]+&TopicArn=t&Version=2010-03-31$`,
		func(_ *http.Request, body string) (int, string) {
			form, err := url.ParseQuery(body)
			if err != nil || isBad(form.Get("Message")) {
				return http.StatusBadRequest, refusal("ParameterValueInvalid")
			}
			_, _ = got.Write([]byte(form.Get("Message")))
			return 200, "<PublishResponse/>"
		})
	return f.complete(target{
		name: "sns", connector: f.service("sns"), action: "target_arn = 't'", content: got.String,
		bad: noNumber, throttles: f.with("Throttling", always(400, refusal("Throttling"))),
		faults: f.with("NotFound", always(404, refusal("NotFound"))),
	})
}

func (w *world) lambda() *target {
	got := new(testenv.Buffer)
	f := w.standIn(signed, `^/2015-03-31/functions/f%3Alive/invocations `+result+"$",
		func(r *http.Request, body string) (int, string) {
			if isBad(body) || r.Header.Get("X-Amz-Invocation-Type") != "Event" {
				return http.StatusRequestEntityTooLarge, `{"Type":"User"}`
			}
			_, _ = got.Write([]byte(body))
			return http.StatusAccepted, ""
		})
	return f.complete(target{
		name: "lambda", connector: f.service("lambda"), action: "function = 'f:live'",
		content: got.String, bad: noNumber,
		faults: f.with("not found", always(404, `{"Message":"Function not found: f:live"}`)),
	})
}

// node starts dynalite or kinesalite, and returns its front and what calls its operations.
func (w *world) node(name, version, api string) (*front, func(operation, in string) []byte) {
	testenv.NPM(w.t, "js")
	p := testenv.Talk(w.t, exec.Command("node", "-e", `const s = require('./js/node_modules/`+name+
		`')({createTableMs: 0, createStreamMs: 0, ssl: false})
		s.keepAliveTimeout = 0
		s.listen(0, '127.0.0.1', () => console.log('127.0.0.1:' + s.address().port))`))
	address := p.Await(`^127\.0\.0\.1:\d+$`)
	return w.front(passTo(address)), func(operation, in string) []byte {
		return []byte(w.ask(http.MethodPost, address, in, "X-Amz-Target", api+"."+operation,
			"Content-Type", "application/x-amz-json-"+version, "X-Amz-Date", "20240101T000000Z",
			"Authorization", "AWS4-HMAC-SHA256 Credential=a, SignedHeaders=b, Signature=c"))
	}
}

func (w *world) dynamoDB() *target {
	f, call := w.node("dynalite", "1.0", "DynamoDB_20120810")
	call("CreateTable", `{"TableName": "all", "BillingMode": "PAY_PER_REQUEST",
		"AttributeDefinitions": [{"AttributeName": "id", "AttributeType": "S"},
			{"AttributeName": "v", "AttributeType": "N"}],
		"KeySchema": [{"AttributeName": "id", "KeyType": "HASH"},
			{"AttributeName": "v", "KeyType": "RANGE"}]}`)
	half := func(r *http.Request, body string) (int, string) {
		var in struct{ RequestItems map[string][]json.RawMessage }
		if err := json.Unmarshal([]byte(body), &in); err != nil {
			return http.StatusBadRequest, err.Error()
		}
		all := in.RequestItems["all"]
		if in.RequestItems["all"] = all[:len(all)/2]; len(all) > 1 {
			f.server(r, jsonOf(in))
		}
		return 200, jsonOf(message{"UnprocessedItems": message{"all": all[len(all)/2:]}})
	}
	return f.complete(target{
		name: "dynamodb", connector: f.service("dynamodb"), action: "table = 'all'", bad: noNumber,
		throttles: f.with("not taken all", half), faults: f.missing("ResourceNotFoundException"),
		content: func() string {
			var got strings.Builder
			for from := ""; ; {
				var page struct{ Items, LastEvaluatedKey json.RawMessage }
				w.must(json.Unmarshal(call("Scan",
					`{"TableName": "all", "AttributesToGet": ["n"]`+from+"}"), &page))
				if got.Write(page.Items); page.LastEvaluatedKey == nil {
					return got.String()
				}
				from = `, "ExclusiveStartKey": ` + string(page.LastEvaluatedKey)
			}
		},
	})
}

func (w *world) kinesis() *target {
	f, call := w.node("kinesalite", "1.1", "Kinesis_20131202")
	call("CreateStream", `{"StreamName": "t", "ShardCount": 1}`)
	half := func(r *http.Request, body string) (int, string) {
		var in struct {
			StreamName string
			Records    []json.RawMessage
		}
		if err := json.Unmarshal([]byte(body), &in); err != nil {
			return http.StatusBadRequest, err.Error()
		}
		out := make([]struct{ ErrorCode string }, len(in.Records))
		for i := len(out) / 2; i < len(out); i++ {
			out[i].ErrorCode = "ProvisionedThroughputExceededException"
		}
		if in.Records = in.Records[:len(out)/2]; len(out) > 1 {
			f.server(r, jsonOf(in))
		}
		return 200, jsonOf(message{"Records": out})
	}
	var got strings.Builder
	position := `"TRIM_HORIZON"`
	return f.complete(target{
		name: "kinesis", connector: f.service("kinesis"), action: "stream = 't'\nkey = '${text}'",
		bad: large(300), throttles: f.with("Throughput", half),
		faults: f.missing("ResourceNotFoundException"),
		content: func() string {
			var page struct {
				Records []struct {
					Data           []byte
					SequenceNumber string
				}
			}
			w.must(json.Unmarshal(call("GetRecords", string(call("GetShardIterator",
				`{"StreamName": "t", "ShardId": "shardId-000000000000", "ShardIteratorType": `+
					position+"}"))), &page))
			for _, r := range page.Records {
				got.Write(r.Data)
				position = `"AFTER_SEQUENCE_NUMBER", "StartingSequenceNumber": "` +
					r.SequenceNumber + `"`
			}
			return got.String()
		},
	})
}
