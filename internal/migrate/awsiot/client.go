package awsiot

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"golang.org/x/time/rate"

	"github.com/uniomq/unio/internal/lib/backoff"
	"github.com/uniomq/unio/internal/lib/clock"
)

const (
	// maxResponse is the size of the largest response, in bytes.
	maxResponse = 4 << 20
	// attemptTimeout bounds one attempt at a request.
	attemptTimeout = 30 * time.Second
	// firstBackoff and maxBackoff bound the pause before a request is repeated.
	firstBackoff = 50 * time.Millisecond
	maxBackoff   = 10 * time.Second
	// throttledPatience is how long a request is repeated while AWS throttles it, and
	// failedPatience how long in all other cases.
	throttledPatience = 10 * time.Minute
	failedPatience    = time.Minute
	// noticeAfter is how long a request is repeated before the user is told, and the time between
	// two such notices.
	noticeAfter = 10 * time.Second
)

// The names of the two sides.
const (
	AWS  = "AWS"
	Unio = "Unio"
)

// Endpoint is one side of a migration: AWS, or a listener of Unio that serves AWS's API.
type Endpoint struct {
	// Name is AWS or Unio.
	Name string
	// Control is the URL of the control plane.
	Control string
	// Data is the URL of the data plane. If it is empty, the control plane is asked for it.
	Data string
	// Region is the region that requests are signed for.
	Region string
	// Credentials sign the requests.
	Credentials aws.CredentialsProvider
	// HTTP sends the requests.
	HTTP aws.HTTPClient
}

// client calls the operations of an Endpoint. It repeats requests that are throttled or fail.
type client struct {
	Endpoint
	signer *v4.Signer
	// report is told of requests that take long, as often as notices allows.
	report  *Report
	notices rate.Sometimes
	// pacers maps the name of each operation to its *pacer, because each has a quota of its own.
	pacers sync.Map
	// hasAnswered is true after the first response. Until then a failure is not repeated, because
	// it is more likely a wrong address than an outage.
	hasAnswered bool
}

func newClient(e Endpoint, report *Report) *client {
	e.Control = strings.TrimRight(e.Control, "/")
	e.Data = strings.TrimRight(e.Data, "/")
	return &client{
		Endpoint: e, signer: v4.NewSigner(),
		report: report, notices: rate.Sometimes{Interval: noticeAfter},
	}
}

// connect checks the address and the credentials, and finds the data plane. Call it before the
// client is shared.
func (c *client) connect(ctx context.Context) error {
	_, err := c.get(ctx, listThings.request().with("maxResults", "1"))
	if err != nil {
		return err
	}
	c.hasAnswered = true
	if c.Data != "" {
		return nil
	}
	found, err := c.get(ctx, describeEndpoint.request().with("endpointType", "iot:Data-ATS"))
	if err != nil {
		return err
	}
	address := found.text("endpointAddress")
	if address == "" {
		return fmt.Errorf("%s names no endpoint for iot-data: give --data-endpoint-url", c.Name)
	}
	c.Data = "https://" + address
	return nil
}

// get sends a request, and returns its response as an object.
func (c *client) get(ctx context.Context, r request) (object, error) {
	text, err := c.call(ctx, r)
	if err != nil {
		return nil, err
	}
	var out object
	if err := json.Unmarshal(text, &out); err != nil {
		return nil, fmt.Errorf("%s answers %s with %.60q: expected JSON", c.Name, r.name, text)
	}
	return out, nil
}

// find is like get, but returns nil if the object does not exist.
func (c *client) find(ctx context.Context, r request) (object, error) {
	out, err := c.get(ctx, r)
	if isMissing(err) {
		return nil, nil
	}
	return out, err
}

// do sends a request whose response is not needed.
func (c *client) do(ctx context.Context, r request) error {
	_, err := c.call(ctx, r)
	return err
}

// call sends a request until it gets a final response, and returns its body.
func (c *client) call(ctx context.Context, r request) ([]byte, error) {
	found, _ := c.pacers.LoadOrStore(r.name, new(pacer))
	pace := found.(*pacer)
	began := time.Now()
	mayHaveRun := false
	for retries := 0; ; retries++ {
		if !clock.Sleep(ctx, pace.reserve(time.Now())) {
			return nil, ctx.Err()
		}
		sent := time.Now()
		body, err := c.attempt(ctx, r)
		refused, isRefusal := errors.AsType[*refusal](err)
		patience := failedPatience
		longest := backoff.Delay(firstBackoff, maxBackoff, retries)
		pause := longest/2 + rand.N(longest/2)
		switch {
		case err == nil:
			pace.speedUp()
			return body, nil
		case isRefusal && refused.isThrottling():
			pace.slowDown(sent, time.Now())
			if c.Name == AWS {
				patience = throttledPatience
			}
			pause = max(pause, refused.retryAfter)
		case isRefusal && mayHaveRun && strings.HasPrefix(refused.code, "ResourceAlreadyExists"):
			return nil, nil
		case isRefusal && refused.status < http.StatusInternalServerError:
			pace.speedUp()
			return nil, err
		case !isRefusal && (!c.hasAnswered || isUntrusted(err)):
			return nil, err
		default:
			mayHaveRun = true
		}
		if time.Since(began) > patience {
			return nil, err
		}
		if time.Since(began) > noticeAfter {
			c.notices.Do(func() { c.report.say("Trying again: %v", err) })
		}
		if !clock.Sleep(ctx, pause) {
			return nil, ctx.Err()
		}
	}
}

func isUntrusted(err error) bool {
	_, is := errors.AsType[*tls.CertificateVerificationError](err)
	return is
}

// attempt sends a request once.
func (c *client) attempt(ctx context.Context, r request) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	signed, err := c.sign(ctx, r)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.Name, err)
	}
	response, err := c.HTTP.Do(signed)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be reached: %w", c.Name, err)
	}
	defer func() { _ = response.Body.Close() }() // It was only read.
	body, err := io.ReadAll(http.MaxBytesReader(nil, response.Body, maxResponse))
	if err != nil {
		return nil, fmt.Errorf("the response of %s to %s: %w", c.Name, r.name, err)
	}
	if response.StatusCode/100 == 2 {
		return body, nil
	}
	return nil, newRefusal(c.Name, r.name, response, body)
}

// sign returns a request with its signature.
func (c *client) sign(ctx context.Context, r request) (*http.Request, error) {
	base, service := c.Control, "iot"
	if r.isData {
		base, service = c.Data, "iotdata"
	}
	out, err := http.NewRequestWithContext(ctx, r.method, base+r.path, bytes.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	out.URL.RawQuery = strings.ReplaceAll(url.Values(r.query).Encode(), "+", "%20")
	maps.Copy(out.Header, r.header)
	credentials, err := c.Credentials.Retrieve(ctx)
	if err != nil {
		return nil, fmt.Errorf("expected credentials as the aws CLI finds them, such as in "+
			"AWS_PROFILE or AWS_ACCESS_KEY_ID: %w", err)
	}
	hash := sha256.Sum256(r.body)
	return out, c.signer.SignHTTP(ctx, credentials, out, hex.EncodeToString(hash[:]), service,
		c.Region, clock.Now())
}
