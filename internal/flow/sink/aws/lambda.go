package aws

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// lambda invokes a function asynchronously, as AWS IoT does. Lambda queues the event, and retries
// the function itself.
type lambda struct{ destination }

// functionName matches the name or the ARN of a function, also with a version or an alias.
var functionName = lazyregexp.New(`^\w[\w.:$-]*$`)

func newLambda(c *connector, t sink.Table) *lambda {
	if name := t.Text("function"); name != "" && !functionName.MatchString(name) {
		t.Wrong("function", "expected the name or the ARN of a function, not %.200q", name)
	}
	return &lambda{c.destination(t, "function")}
}

func (*lambda) Most() int { return 1 }

func (l *lambda) Make(m *lang.Message, o lang.Output) (sink.Record, error) {
	r, err := l.record(m, o, "")
	if err == nil && !json.Valid(r.body) {
		return nil, errors.New("expected JSON for Lambda: use base64_encode for a binary payload")
	}
	return r, err
}

func (l *lambda) Send(ctx context.Context, all []sink.Record) error {
	path := "/2015-03-31/functions/" + url.QueryEscape(l.name) + "/invocations"
	header := http.Header{"Content-Type": {"application/json"}, "X-Amz-Invocation-Type": {"Event"}}
	_, err := l.do(ctx, http.MethodPost, path, header, all[0].(record).body)
	return err
}
