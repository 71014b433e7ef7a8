// Package awsproxy makes a Unio stand in for AWS IoT Core, with the hardships that AWS's manual
// allows: quotas for each operation, short and empty pages, passing failures, and ARNs of another
// region and account.
package awsproxy

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"golang.org/x/time/rate"
)

// emptyPage begins the token of a page that the proxy has answered without items.
const emptyPage = "after-empty:"

// Proxy is an http.RoundTripper in front of a listener with AWS's API. It passes on only requests
// that read.
type Proxy struct {
	// Next sends requests to the listener.
	Next http.RoundTripper
	// Key is an access key of the listener, with which the changed requests are signed again.
	Key aws.Credentials
	// Rate is the number of requests per second for each operation.
	Rate rate.Limit
	// PageSize is the highest number of items in a page.
	PageSize int

	// Served, Throttled and Writes count the requests. Writes are refused.
	Served, Throttled, Writes atomic.Int64

	// limiters maps each operation to its *rate.Limiter.
	limiters sync.Map
	// requests and pages are counted to choose those that are refused, or are empty.
	requests, pages atomic.Int64
}

// RoundTrip implements http.RoundTripper.
func (p *Proxy) RoundTrip(r *http.Request) (*http.Response, error) {
	const throttleInterval, failureInterval, emptyInterval = 41, 97, 3
	if r.Method != http.MethodGet && !strings.HasPrefix(r.URL.Path, "/policy-targets/") {
		p.Writes.Add(1)
		return respond(http.StatusForbidden, "AccessDeniedException", "{}"), nil
	}
	limiter, _ := p.limiters.LoadOrStore(operationOf(r), rate.NewLimiter(p.Rate, 3))
	n := p.requests.Add(1)
	// Other users of an account can use up a quota, so even a slow client is throttled at times.
	if n%throttleInterval == 0 || !limiter.(*rate.Limiter).Allow() {
		p.Throttled.Add(1)
		return respond(http.StatusTooManyRequests, "ThrottlingException:http://internal/",
			`{"message":"Rate exceeded"}`), nil
	}
	if n%failureInterval == 0 {
		return respond(http.StatusServiceUnavailable, "ServiceUnavailableException", "{}"), nil
	}
	p.Served.Add(1)
	r = r.Clone(r.Context())
	query := r.URL.Query()
	for _, size := range []string{"maxResults", "pageSize"} {
		if query.Has(size) {
			query.Set(size, strconv.Itoa(p.PageSize))
		}
	}
	for name, next := range map[string]string{"nextToken": "nextToken", "marker": "nextMarker"} {
		token, followsEmpty := strings.CutPrefix(query.Get(name), emptyPage)
		if token == "" {
			continue
		}
		if !followsEmpty && p.pages.Add(1)%emptyInterval == 0 {
			return respond(http.StatusOK, "", fmt.Sprintf("{%q:%q}", next, emptyPage+token)), nil
		}
		query.Set(name, token)
	}
	r.URL.RawQuery = query.Encode()
	return p.forward(r)
}

// operationOf returns a text that is the same for the requests of one operation.
func operationOf(r *http.Request) string {
	levels := strings.Split(r.URL.EscapedPath(), "/")
	if len(levels) == 4 {
		return levels[1] + "/" + levels[3]
	}
	return fmt.Sprint(levels[1], len(levels))
}

// forward signs and sends a request, and changes the ARNs in its response.
func (p *Proxy) forward(r *http.Request) (*http.Response, error) {
	service := "iot"
	if strings.Contains(r.Header.Get("Authorization"), "/iotdata/") {
		service = "iotdata"
	}
	r.Header = http.Header{}
	err := v4.NewSigner().SignHTTP(r.Context(), p.Key, r, fmt.Sprintf("%x", sha256.Sum256(nil)),
		service, "eu-west-1", time.Now())
	if err != nil {
		return nil, err
	}
	response, err := p.Next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }() // It was only read.
	body, err := io.ReadAll(response.Body)
	body = bytes.ReplaceAll(body, []byte(":us-east-1:000000000000:"),
		[]byte(":eu-west-1:123456789012:"))
	return respond(response.StatusCode, response.Header.Get("X-Amzn-Errortype"), string(body)), err
}

func respond(status int, errorType, body string) *http.Response {
	return &http.Response{
		StatusCode: status, Header: http.Header{"X-Amzn-Errortype": {errorType}},
		Body: io.NopCloser(strings.NewReader(body)), ContentLength: int64(len(body)),
	}
}
