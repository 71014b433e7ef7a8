// Package aws puts results into services of AWS: Kinesis, DynamoDB, SQS, SNS, Lambda, and S3 with
// its relatives. Each needs one request, so the package takes only the signatures and the
// credentials from the SDK.
package aws

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/lib/sigv4"
)

type connector struct {
	sink.Client
	service, region, url string
	credentials          aws.CredentialsProvider
	signer               *v4.Signer
}

// Kind returns the kind of connector for a service: kinesis, dynamodb, sqs, sns, lambda or s3.
func Kind(service string) sink.Kind {
	return func(t sink.Table) sink.Connector {
		var o struct {
			Region string `toml:"region"`
			URL    string `toml:"url"`
			identity
			sink.TLS
		}
		if !t.Decode(&o) {
			return nil
		}
		usualURL := "https://" + sigv4.Host(service, o.Region)
		c := &connector{
			Client: sink.NewClient(t, &o.TLS), service: service, region: o.Region,
			url:         cmp.Or(strings.TrimSuffix(o.URL, "/"), usualURL),
			credentials: o.provider(t, o.Region),
			signer: v4.NewSigner(func(o *v4.SignerOptions) {
				// All services but S3 expect a signature over a path that is escaped twice.
				o.DisableURIPathEscaping = service == "s3"
			}),
		}
		if o.Region == "" {
			t.Wrong("region", "expected a region such as 'eu-west-1'")
		}
		if u, err := url.Parse(c.url); err != nil || u.Scheme != "http" && u.Scheme != "https" {
			t.Wrong("url", "expected https://HOST[:PORT] or http://HOST[:PORT]")
		} else {
			o.CheckScheme(t, u, "https")
		}
		return c
	}
}

// Action implements sink.Connector.
func (c *connector) Action(t sink.Table) sink.Action {
	switch c.service {
	case "kinesis":
		return &kinesis{c.destination(t, "stream")}
	case "dynamodb":
		return &dynamoDB{c.destination(t, "table")}
	case "sqs":
		return &sqs{c.destination(t, "queue_url")}
	case "sns":
		return newSNS(c, t)
	case "lambda":
		return newLambda(c, t)
	}
	return &s3{c.destination(t, "bucket")}
}

// aboutData finds the errors that are about what was sent. The status does not tell: a missing
// table and too many requests have 400, too.
var aboutData = lazyregexp.New(`ValidationException|SerializationException|` +
	`InvalidArgumentException|InvalidMessageContents|InvalidParameterValue|BatchRequestTooLong|` +
	`EntityTooLarge|KeyTooLong|InvalidURI|Invalid(Object|Resource)Name|ObjectExistsAsDirectory|` +
	`ParentIsObject|InvalidRequestContent|ParameterValueInvalid`)

// aboutService finds those that are not.
var aboutService = lazyregexp.New(`Throttl|Throughput|LimitExceeded|SlowDown|NotFound|` +
	`NonExistent|DoesNotExist|NoSuchBucket|Token|Signature|AccessKey|Unrecognized|Skew|KMS|Timeout|` +
	`Function not found`)

// do signs a request, sends it, and returns the answer.
func (c *connector) do(
	ctx context.Context, method, path string, header http.Header, body []byte,
) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, c.url+path, bytes.NewReader(body))
	if err != nil {
		return nil, sink.Permanent(sink.WithoutURL(err))
	}
	sum := fmt.Sprintf("%x", sha256.Sum256(body))
	req.Header = header
	req.Header.Set("X-Amz-Content-Sha256", sum)
	key, err := c.credentials.Retrieve(ctx)
	if err != nil {
		return nil, fmt.Errorf("no credentials for AWS: %w", err)
	}
	err = c.signer.SignHTTP(ctx, key, req, sum, c.service, c.region, time.Now())
	if err != nil {
		return nil, err
	}
	a, err := c.Do(req)
	if err != nil {
		return nil, err
	}
	if key.SessionToken != "" { // an error about the signature quotes it
		a.Body = bytes.ReplaceAll(a.Body, []byte(key.SessionToken), []byte("***"))
	}
	err = a.Err()
	switch cache, _ := c.credentials.(*aws.CredentialsCache); {
	case a.Status < 400, a.Unavailable():
	case a.Status == http.StatusRequestEntityTooLarge, a.Status < 500 && aboutData.Match(a.Body):
		err = sink.Permanent(err)
	case cache != nil && bytes.Contains(a.Body, []byte("ExpiredToken")):
		cache.Invalidate()
	case !aboutService.Match(a.Body): // a policy may deny one key only
		err = sink.Doubtful(err)
	}
	return a.Body, err
}

// object is a part of a request in JSON.
type object = map[string]any

// call calls an operation in a version of the JSON protocol.
func (c *connector) call(ctx context.Context, version, operation string, in object, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return sink.Permanent(err)
	}
	answer, err := c.do(ctx, http.MethodPost, "/", http.Header{
		"Content-Type": {"application/x-amz-json-" + version}, "X-Amz-Target": {operation},
	}, body)
	if err != nil {
		return err
	}
	// A response has a few values for each record, or repeats the records.
	return sink.DecodeJSON(answer, 4*bytes.Count(body, []byte(",")), out)
}
