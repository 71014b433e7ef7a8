package otlp

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"time"

	collector "go.opentelemetry.io/proto/slim/otlp/collector/trace/v1"
	common "go.opentelemetry.io/proto/slim/otlp/common/v1"
	resource "go.opentelemetry.io/proto/slim/otlp/resource/v1"
	trace "go.opentelemetry.io/proto/slim/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/uniomq/unio/internal/lib/backoff"
	"github.com/uniomq/unio/internal/lib/clock"
)

const (
	queueSize = 4096 // spans that may wait
	batchSize = 512  // spans in one request
	// batchTime is how long a span waits for others, before they are sent together.
	batchTime = time.Second
	// requestTime is the time for one request.
	requestTime = 10 * time.Second
	// attempts is how often the same spans are sent, if the collector may accept them later.
	attempts = 3
	// The time before the second attempt, and the longest time between two attempts.
	firstWait, longestWait = time.Second, 10 * time.Second
	// lastTime is how long the last spans may take when the broker ends.
	lastTime = 2 * time.Second
)

// An exporter takes the spans from the queue, and sends them. One goroutine uses it.
type exporter struct {
	*Spans
	client   http.Client
	resource *resource.Resource
	scope    *common.InstrumentationScope
	failing  bool // the last spans could not be sent
}

func newExporter(s *Spans) *exporter {
	return &exporter{
		Spans: s, client: http.Client{Timeout: requestTime}, resource: resourceOf(s.version()),
		scope: &common.InstrumentationScope{Name: "github.com/uniomq/unio", Version: s.version()},
	}
}

// run sends spans until Close.
func (e *exporter) run() {
	defer e.client.CloseIdleConnections()
	for last := false; !last; {
		var batch []*trace.Span
		if batch, last = e.collect(); len(batch) > 0 {
			rejected, err := e.send(batch)
			e.report(int64(len(batch)), rejected, err)
		}
	}
}

// collect waits for spans, and returns some of them. last says that no more will come.
func (e *exporter) collect() (batch []*trace.Span, last bool) {
	var due <-chan time.Time // nil until there is a span
	for len(batch) < batchSize {
		select {
		case span := <-e.queue:
			e.release(&span)
			if batch = append(batch, span.message()); due == nil {
				due = time.After(batchTime)
			}
		case <-due:
			return batch, false
		case <-e.done:
			for len(batch) < batchSize {
				select {
				case span := <-e.queue:
					e.release(&span)
					batch = append(batch, span.message())
				default:
					return batch, true
				}
			}
		}
	}
	return batch, false
}

// report counts and logs what has become of n spans.
func (e *exporter) report(n, rejected int64, err error) {
	if err != nil {
		rejected = n
	}
	e.sent.Add(n - rejected)
	e.lost.Add(rejected)
	switch failing := err != nil; {
	case failing && !e.failing:
		e.Log.Warn(fmt.Sprintf("OpenTelemetry spans are being lost: %v.", err))
	case !failing && e.failing:
		e.Log.Info("OpenTelemetry spans are being sent again.")
	}
	e.failing = err != nil
}

// send sends spans. rejected is how many of them the collector does not want.
func (e *exporter) send(batch []*trace.Span) (rejected int64, err error) {
	body, err := proto.Marshal(&collector.ExportTraceServiceRequest{
		ResourceSpans: []*trace.ResourceSpans{{
			Resource: e.resource, ScopeSpans: []*trace.ScopeSpans{{Scope: e.scope, Spans: batch}},
		}},
	})
	if err != nil {
		return 0, err
	}
	for try := 1; ; try++ {
		var later time.Duration
		rejected, later, err = e.post(body)
		if err == nil || later < 0 || try == attempts {
			return rejected, err
		}
		wait := max(backoff.Delay(firstWait, longestWait, try-1), min(later, longestWait))
		if !clock.Sleep(e.ctx, wait) {
			return 0, err
		}
	}
}

// never, as the time after which to try again, says that this has no use.
const never = -1

// post sends one request. After an error, later is how long the collector wants to be left alone,
// or never.
func (e *exporter) post(body []byte) (rejected int64, later time.Duration, err error) {
	o := e.settings.Load()
	if o.url == "" {
		return 0, never, errors.New("the endpoint was removed")
	}
	r, err := http.NewRequestWithContext(e.ctx, http.MethodPost, o.url, bytes.NewReader(body))
	if err != nil {
		return 0, never, err
	}
	maps.Copy(r.Header, o.header)
	r.Header.Set("Content-Type", "application/x-protobuf")
	answer, err := e.client.Do(r)
	at := (&url.URL{Scheme: r.URL.Scheme, Host: r.URL.Host, Path: r.URL.Path}).String()
	if err != nil {
		if failed, ok := errors.AsType[*url.Error](err); ok {
			failed.URL = at // the rest may be secret
		}
		return 0, 0, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer))
	switch answer.StatusCode {
	case http.StatusOK:
		var result collector.ExportTraceServiceResponse
		if err == nil {
			err = proto.Unmarshal(text, &result)
		}
		if err != nil {
			return 0, never, nil // the spans have arrived
		}
		return result.GetPartialSuccess().GetRejectedSpans(), never, nil
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable,
		http.StatusGatewayTimeout:
		seconds, _ := strconv.Atoi(answer.Header.Get("Retry-After"))
		later = time.Duration(max(seconds, 0)) * time.Second
	default:
		later = never
	}
	return 0, later, fmt.Errorf("%s answers %s", at, answer.Status)
}

// maxAnswer is how many bytes of an answer are read.
const maxAnswer = 64 << 10
