package sigv4_test

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/uniomq/unio/internal/lib/sigv4"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

var now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// signed returns the bytes of a random request that AWS's SDK has signed.
func signed(t testing.TB, r *rand.Rand) []byte {
	t.Helper()
	word := func() string {
		return []string{"a", "a b", "a/b", "ä", "%2F", "$x", "a+b", "~", "a=&", "*"}[r.IntN(10)]
	}
	query, body := url.Values{}, strings.Repeat(word(), r.IntN(3))
	for range r.IntN(3) {
		query.Set(word(), word())
	}
	request, err := http.NewRequest(http.MethodPost,
		"http://host:8443/topics/"+url.PathEscape(word())+"?"+query.Encode(),
		strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("X-Amzn-Principal", "one  "+url.PathEscape(word()))
	key := aws.Credentials{AccessKeyID: "KEY", SecretAccessKey: "secret"}
	sum := fmt.Sprintf("%x", sha256.Sum256([]byte(body)))
	if r.IntN(2) == 0 {
		err = v4.NewSigner().SignHTTP(t.Context(), key, request, sum, "iot", "any", now)
	} else {
		var to string
		to, _, err = v4.NewSigner().PresignHTTP(t.Context(), key, request, sum, "iot", "any", now)
		request.URL, _ = url.Parse(to)
	}
	var out bytes.Buffer
	if err = errors.Join(err, request.Write(&out)); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func verify(text []byte, secret string, at time.Time) error {
	r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(text)))
	if err != nil {
		return err
	}
	body, _ := io.ReadAll(r.Body) // what is missing does not match
	s, err := sigv4.Read(r, body)
	if err != nil {
		return err
	}
	if s.Key != "KEY" || s.Service() != "iot" {
		return errors.New("another key or service")
	}
	return s.Verify(secret, at)
}

func TestWhatTheSDKSignsIsValidAndNothingElse(t *testing.T) {
	t.Parallel()
	r := testenv.Random(t)
	for range 300 {
		text := signed(t, r)
		if err := verify(text, "secret", now.Add(sigv4.MaxSkew)); err != nil {
			t.Fatalf("%v:\n%s", err, text)
		}
		if !errors.Is(verify(text, "other", now), sigv4.ErrMismatch) ||
			verify(text, "secret", now.Add(sigv4.MaxSkew+time.Second)) == nil ||
			verify(text, "secret", now.Add(-sigv4.MaxSkew-time.Second)) == nil {
			t.Fatalf("valid with another secret, or at another time:\n%s", text)
		}
		for _, change := range [][2]string{
			{"POST", "PUT"},
			{"/topics/", "/topics/x"},
			{"Host: host", "Host: other"},
			{"20260301T120000Z", "20260301T120001Z"},
			{"any", "all"},
		} {
			other := bytes.Replace(text, []byte(change[0]), []byte(change[1]), 1)
			if verify(other, "secret", now) == nil {
				t.Fatalf("valid with %s:\n%s", change[1], text)
			}
		}
	}
}

func FuzzVerify(f *testing.F) {
	for seed := range uint64(8) {
		f.Add(signed(f, rand.New(rand.NewPCG(seed, 0))))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if verify(text, "unknown", now) == nil {
			t.Error("valid without the secret")
		}
	})
}
