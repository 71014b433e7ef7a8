package sigv4_test

import (
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/uniomq/unio/internal/lib/sigv4"
)

func TestAPresignedURLIsThatOfTheSDK(t *testing.T) {
	t.Parallel()
	now := time.Now()
	got := sigv4.S3Key{ID: "id", Secret: "secret", Region: "eu-west-1"}.PresignGet(url.URL{
		Scheme: "https", Host: "store:9000", Path: "/bucket/a b+ä&?.bin", RawQuery: "versionId=1+2",
	}, now, time.Minute)
	r, err := http.NewRequest(http.MethodGet,
		"https://store:9000/bucket/a%20b%2B%C3%A4%26%3F.bin?versionId=1%202&X-Amz-Expires=60", nil)
	if err != nil {
		t.Fatal(err)
	}
	signer := v4.NewSigner(func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true })
	key := aws.Credentials{AccessKeyID: "id", SecretAccessKey: "secret"}
	want, _, err := signer.PresignHTTP(t.Context(), key, r, "UNSIGNED-PAYLOAD", "s3", "eu-west-1",
		now)
	if got != want || err != nil {
		t.Errorf("got  %s\nwant %s: %v", got, want, err)
	}
}
