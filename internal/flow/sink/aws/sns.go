package aws

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"unicode/utf8"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
)

// maxSNSMessage is the size of the largest message of SNS, in bytes. A topic takes only
// usualSNSMessage unless its MaximumMessageSize was changed.
const maxSNSMessage, usualSNSMessage = 1 << 20, 256 << 10

// sns publishes to a topic of SNS, or to the endpoint of a mobile application.
type sns struct {
	destination
	// perProtocol is true if a message is a JSON object with a text for each protocol.
	perProtocol bool
}

func newSNS(c *connector, t sink.Table) *sns {
	format := t.Text("message_format")
	if format != "" && format != "raw" && format != "json" {
		t.Wrong("message_format", "expected raw or json, not %.40q", format)
	}
	return &sns{c.destination(t, "target_arn"), format == "json"}
}

func (*sns) Most() int { return 1 }

// Make refuses the messages that SNS would. Its own error, InvalidParameter, does not say whether
// the message or the target is wrong.
func (s *sns) Make(m *lang.Message, o lang.Output) (sink.Record, error) {
	r, err := s.record(m, o, m.ClientID)
	switch {
	case err != nil:
		return nil, err
	case !utf8.Valid(r.body):
		return nil, errors.New("expected a text for SNS: use base64_encode")
	case len(r.body) == 0 || len(r.body) > maxSNSMessage:
		return nil, errors.New("expected a message of 1 byte to 1 MiB for SNS")
	case s.perProtocol && !hasDefaultText(r.body):
		return nil, errors.New(`message_format json needs a JSON object with a text in "default"`)
	}
	return r, nil
}

func hasDefaultText(message []byte) bool {
	var texts map[string]json.RawMessage
	err := json.Unmarshal(message, &texts)
	return err == nil && strings.HasPrefix(string(texts["default"]), `"`)
}

func (s *sns) Send(ctx context.Context, all []sink.Record) error {
	r := all[0].(record)
	form := url.Values{"Action": {"Publish"}, "Version": {"2010-03-31"}}
	form.Set("Message", string(r.body))
	if strings.Contains(s.name, ":endpoint/") {
		form.Set("TargetArn", s.name)
	} else {
		form.Set("TopicArn", s.name)
	}
	if s.perProtocol {
		form.Set("MessageStructure", "json")
	}
	if strings.HasSuffix(s.name, ".fifo") {
		form.Set("MessageGroupId", r.key)
		form.Set("MessageDeduplicationId", r.id)
	}
	header := http.Header{"Content-Type": {"application/x-www-form-urlencoded; charset=utf-8"}}
	_, err := s.do(ctx, http.MethodPost, "/", header, []byte(form.Encode()))
	if err != nil && isTooLongForTopic(r.body, err) {
		// The error of do would blame the target, so only its text is kept.
		return sink.Permanent(errors.New(err.Error() + "; check the topic's MaximumMessageSize"))
	}
	return err
}

// isTooLongForTopic reports whether an error is about the size of one message, which must then not
// hold up the others.
func isTooLongForTopic(message []byte, err error) bool {
	text := err.Error()
	return strings.Contains(text, "InvalidParameter") &&
		(len(message) > usualSNSMessage || strings.Contains(text, "Message too long"))
}
