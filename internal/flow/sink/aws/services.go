package aws

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/lang/escape"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/value"
)

// destination is what the actions of all services have.
type destination struct {
	*connector
	name      string         // of the stream, the table, the queue, the bucket or the like
	key, body *lang.Template // each may be nil
}

// destination reads the keys of an action. option is the one with the name.
func (c *connector) destination(t sink.Table, option string) destination {
	d := destination{connector: c, name: t.Text(option)}
	if d.name == "" {
		t.Wrong(option, "expected %s, where the results go", option)
	} else if strings.Contains(d.name, "${") {
		t.Wrong(option, "expected a fixed name: only key and body are templates")
	}
	if body := t.Text("body"); body != "" {
		d.body = t.Template("body", body)
	}
	if c.service != "dynamodb" && c.service != "lambda" && t.Text("key") != "" {
		d.key = t.Template("key", t.Text("key"))
	}
	if c.service == "s3" {
		d.key.As(escape.ObjectKey)
		d.body.As(escape.ForFile(t.Text("key")))
	}
	return d
}

// record is a result.
type record struct {
	id, key string
	body    []byte
}

// record makes a record. usual is its key if the action has none.
func (d *destination) record(m *lang.Message, o lang.Output, usual string) (r record, err error) {
	var key []byte
	if d.key != nil {
		if key, err = d.key.Append(nil, o); err != nil {
			return r, err
		}
	}
	r.id, r.key = m.ID, cmp.Or(string(key), usual, m.ID)
	r.body, err = sink.Body(d.body, o)
	return r, err
}

type kinesis struct{ destination }

func (*kinesis) Most() int { return 500 }

func (k *kinesis) Make(m *lang.Message, o lang.Output) (sink.Record, error) {
	r, err := k.record(m, o, m.ClientID)
	return object{"PartitionKey": r.key, "Data": r.body}, err
}

func (k *kinesis) Send(ctx context.Context, all []sink.Record) error {
	var out struct{ Records []struct{ ErrorCode string } }
	err := k.call(ctx, "1.1", "Kinesis_20131202.PutRecords",
		object{"StreamName": k.name, "Records": all}, &out)
	if err != nil || len(out.Records) != len(all) {
		return cmp.Or(err, errIncomplete)
	}
	results := make(sink.Results, len(all))
	for i, r := range out.Records {
		if r.ErrorCode != "" { // a throttle, or a fault of the service
			results[i] = errors.New("the stream answers " + r.ErrorCode)
		}
	}
	return results.Err()
}

var errIncomplete = errors.New("the service has not taken all results")

type dynamoDB struct{ destination }

func (*dynamoDB) Most() int { return 25 }

func (d *dynamoDB) Make(m *lang.Message, o lang.Output) (sink.Record, error) {
	r, err := d.record(m, o, "")
	if err != nil {
		return nil, err
	}
	item, _ := value.Parse(string(r.body))
	if item.Kind() != value.Object {
		return nil, errors.New("expected an object in JSON as the item for DynamoDB")
	}
	return object{"PutRequest": object{"Item": attribute(item)["M"]}}, nil
}

// attribute returns a value with its type, as DynamoDB wants it.
func attribute(v value.Value) object {
	switch v.Kind() {
	case value.Bool:
		return object{"BOOL": v.Bool()}
	case value.Int, value.Float:
		digits, _ := v.AppendJSON(nil) // a number is not too long
		return object{"N": string(digits)}
	case value.Text:
		return object{"S": v.Text()}
	case value.Array:
		all := []object{}
		for item := range v.Items() {
			all = append(all, attribute(item))
		}
		return object{"L": all}
	case value.Object:
		all := object{}
		for key, member := range v.Members() {
			all[key] = attribute(member)
		}
		return object{"M": all}
	default:
		return object{"NULL": true}
	}
}

func (d *dynamoDB) Send(ctx context.Context, all []sink.Record) error {
	var out struct{ UnprocessedItems map[string][]sink.Record }
	err := d.call(ctx, "1.0", "DynamoDB_20120810.BatchWriteItem",
		object{"RequestItems": object{d.name: all}}, &out)
	if err != nil {
		return err
	}
	results := make(sink.Results, len(all))
	for _, rest := range out.UnprocessedItems { // of the one table
		for _, item := range rest {
			i := slices.IndexFunc(all, func(r sink.Record) bool { return sameJSON(r, item) })
			if i < 0 {
				return errIncomplete // an item that is put twice is there once
			}
			results[i] = errIncomplete
		}
	}
	return results.Err()
}

func sameJSON(a, b any) bool {
	x, err := json.Marshal(a)
	y, also := json.Marshal(b)
	return err == nil && also == nil && string(x) == string(y)
}

type sqs struct{ destination }

func (*sqs) Most() int { return 10 }

func (q *sqs) Make(m *lang.Message, o lang.Output) (sink.Record, error) {
	r, err := q.record(m, o, m.ClientID)
	if err == nil && !utf8.Valid(r.body) {
		err = errors.New("expected a text for SQS: use base64_encode")
	}
	return r, err
}

func (q *sqs) Send(ctx context.Context, all []sink.Record) error {
	entries := make([]object, len(all))
	for i, r := range all {
		r := r.(record)
		entries[i] = object{"Id": strconv.Itoa(i), "MessageBody": string(r.body)}
		if strings.HasSuffix(q.name, ".fifo") {
			entries[i]["MessageGroupId"], entries[i]["MessageDeduplicationId"] = r.key, r.id
		}
	}
	type entry struct {
		ID            int `json:"Id,string"`
		Code, Message string
		SenderFault   bool
	}
	var out struct{ Successful, Failed []entry }
	err := q.call(ctx, "1.0", "AmazonSQS.SendMessageBatch",
		object{"QueueUrl": q.name, "Entries": entries}, &out)
	if err != nil {
		return err
	}
	results := make(sink.Results, len(all))
	results.Fill(0, errIncomplete)
	for i, e := range slices.Concat(out.Successful, out.Failed) {
		switch err := fmt.Errorf("the queue answers %s: %s", e.Code, e.Message); {
		case e.ID < 0 || e.ID >= len(all):
		case i < len(out.Successful):
			results[e.ID] = nil
		case e.SenderFault && !aboutService.MatchString(e.Code):
			results[e.ID] = sink.Permanent(err)
		default:
			results[e.ID] = err
		}
	}
	return results.Err()
}

type s3 struct{ destination }

func (*s3) Most() int { return 1 }

func (s *s3) Make(m *lang.Message, o lang.Output) (sink.Record, error) {
	r, err := s.record(m, o, "")
	if slices.Contains(strings.Split(r.key, "/"), "..") {
		err = fmt.Errorf("the key %q leads out of its folder", r.key)
	}
	return r, err
}

// asPath makes of an escaped query the path that S3 checks the signature with.
var asPath = strings.NewReplacer("%2F", "/", "+", "%20")

func (s *s3) Send(ctx context.Context, all []sink.Record) error {
	r := all[0].(record)
	path := asPath.Replace(url.QueryEscape("/" + s.name + "/" + r.key))
	_, err := s.do(ctx, http.MethodPut, path, make(http.Header), r.body)
	return err
}
