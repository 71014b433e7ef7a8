// Package aws puts results into services of AWS: Kinesis, DynamoDB, SQS, and S3 with its relatives.
// Each needs one request, so the package takes only the signatures from the SDK.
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
	"regexp"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/uniomq/unio/internal/sink"
)

type connector struct {
	sink.Client
	service, region, url string
	credentials          aws.Credentials
	signer               *v4.Signer
}

// Kind returns the kind of connector for a service: kinesis, dynamodb, sqs or s3.
func Kind(service string) sink.Kind {
	return func(t sink.Table) sink.Connector {
		var o struct {
			Region string `toml:"region"`
			URL    string `toml:"url"`
			Key    string `toml:"access_key_id"`
			sink.TLS
		}
		if !t.Decode(&o) {
			return nil
		}
		c := &connector{
			Client: sink.NewClient(t, &o.TLS), service: service, region: o.Region,
			url: cmp.Or(strings.TrimSuffix(o.URL, "/"),
				"https://"+service+"."+o.Region+".amazonaws.com"),
			credentials: aws.Credentials{
				AccessKeyID: o.Key, SecretAccessKey: t.Secret("secret_access_key"),
				SessionToken: t.Secret("session_token"),
			},
			signer: v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true }),
		}
		if o.Region == "" || !c.credentials.HasKeys() {
			t.Wrong("region", "expected region, access_key_id and the secret secret_access_key")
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
	}
	return &s3{c.destination(t, "bucket")}
}

// aboutData finds the errors that are about what was sent. The status does not tell: a missing
// table and too many requests have 400, too.
var aboutData = regexp.MustCompile(`ValidationException|SerializationException|` +
	`InvalidArgumentException|InvalidMessageContents|InvalidParameterValue|BatchRequestTooLong|` +
	`EntityTooLarge|KeyTooLong|InvalidURI`)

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
	err = c.signer.SignHTTP(ctx, c.credentials, req, sum, c.service, c.region, time.Now())
	if err != nil {
		return nil, err
	}
	status, answer, err := c.Do(req)
	if err != nil {
		return nil, err
	}
	err = sink.StatusError(status, answer)
	if status == http.StatusRequestEntityTooLarge ||
		status == http.StatusBadRequest && aboutData.Match(answer) {
		err = sink.Permanent(err)
	}
	return answer, err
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
	return json.Unmarshal(answer, out)
}
