package awsiot

import (
	"bytes"
	"cmp"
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
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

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
	// throttledPatience is how long a request is repeated while it is throttled, and failedPatience
	// how long while the server fails or cannot be reached.
	throttledPatience = 10 * time.Minute
	failedPatience    = time.Minute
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
	// pacers maps the name of each operation to its *pacer, because each has a quota of its own.
	pacers sync.Map
	// hasAnswered is true after the first response. Until then a failure is not repeated, because
	// it is more likely a wrong address than an outage.
	hasAnswered bool
}

func newClient(e Endpoint) *client {
	e.Control = strings.TrimRight(e.Control, "/")
	e.Data = strings.TrimRight(e.Data, "/")
	return &client{Endpoint: e, signer: v4.NewSigner()}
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
	c.Data = "https://" + found.text("endpointAddress")
	return err
}

// refusal is an error response.
type refusal struct {
	// side and operation say who has refused what.
	side, operation string
	// status is the HTTP status, and code the type of the error, such as ThrottlingException.
	status int
	code   string
	// body is the response, whose member "message" is the server's explanation.
	body object
	// retryAfter is the pause that the server has asked for, or zero.
	retryAfter time.Duration
}

func (r *refusal) Error() string {
	return fmt.Sprintf("%s refuses %s with %d %.60s: %.500s", r.side, r.operation, r.status, r.code,
		cmp.Or(r.body.text("message"), r.body.text("Message"), "it gives no reason"))
}

func (r *refusal) isThrottling() bool {
	return r.status == http.StatusTooManyRequests || strings.HasPrefix(r.code, "Throttling") ||
		strings.HasPrefix(r.code, "TooManyRequests")
}

// isAboutObject reports whether the refusal concerns one object, so that others can be copied.
func (r *refusal) isAboutObject() bool {
	return r.status >= http.StatusBadRequest && r.status < http.StatusInternalServerError &&
		r.status != http.StatusUnauthorized && r.status != http.StatusForbidden && !r.isThrottling()
}

// isMissing reports whether an error says that an object does not exist.
func isMissing(err error) bool {
	r, ok := errors.AsType[*refusal](err)
	if !ok {
		return false
	}
	// AWS answers so for a topic rule that does not exist.
	isUnknownRule := r.operation == getTopicRule.name && strings.HasPrefix(r.code, "Unauthorized")
	return isUnknownRule ||
		r.status == http.StatusNotFound && !strings.HasPrefix(r.code, "UnknownOperation")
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
	for backoff := firstBackoff; ; backoff = min(2*backoff, maxBackoff) {
		if !clock.Sleep(ctx, pace.reserve(time.Now())) {
			return nil, ctx.Err()
		}
		sent := time.Now()
		body, err := c.attempt(ctx, r)
		refused, isRefusal := errors.AsType[*refusal](err)
		patience := failedPatience
		pause := backoff/2 + rand.N(backoff/2)
		switch {
		case err == nil:
			pace.speedUp()
			return body, nil
		case isRefusal && refused.isThrottling():
			pace.slowDown(sent, time.Now())
			patience = throttledPatience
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
	refused := &refusal{side: c.Name, operation: r.name, status: response.StatusCode}
	// A proxy may answer with something else than JSON, and then the status must do.
	_ = json.Unmarshal(body, &refused.body)
	refused.code, _, _ = strings.Cut(response.Header.Get("X-Amzn-Errortype"), ":")
	seconds, _ := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 16)
	refused.retryAfter = min(time.Duration(seconds)*time.Second, time.Minute)
	return nil, refused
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
