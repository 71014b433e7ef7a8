// Package sigv4 verifies AWS Signature Version 4, in a header or in a query, and makes presigned
// URLs for S3.
//
// Verifying takes two steps, so that the secret can be looked up in between, also on another node.
// [Read] reduces a request to a small [Signature], and [Signature.Verify] needs nothing else.
package sigv4

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

const (
	algorithm  = "AWS4-HMAC-SHA256"
	timeLayout = "20060102T150405Z"
	maxScope   = 256
	// MaxSkew is how far the time of a signature may be from the clock.
	MaxSkew = 5 * time.Minute
)

// The errors that callers tell apart.
var (
	ErrUnsigned = errors.New("the request has no signature")
	ErrMismatch = errors.New("the signature does not match: check the secret access key")
)

// Signature is what a request claims.
type Signature struct {
	Key      string // the access key id
	Scope    string // DATE/REGION/SERVICE/aws4_request
	Time     time.Time
	Received time.Time // when Read was called
	Sum      []byte
	// Requests has the hash of the canonical request, and that without the port of the host, as
	// aws-iot-device-sdk-v2 signs it.
	Requests []string
}

// Service returns the service that the request is signed for.
func (s *Signature) Service() string { return strings.Split(s.Scope+"///", "/")[2] }

// Read returns the signature of a request with its body.
func Read(r *http.Request, body []byte) (*Signature, error) {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, fmt.Errorf("the query: %w", err)
	}
	fields, err := fieldsOf(r, query)
	if err != nil {
		return nil, err
	}
	s := &Signature{Received: clock.Now()}
	s.Key, s.Scope, _ = strings.Cut(fields["Credential"], "/")
	if s.Time, err = time.Parse(timeLayout, fields["Date"]); err != nil {
		return nil, fmt.Errorf("expected X-Amz-Date like %s", timeLayout)
	}
	scope := strings.Split(s.Scope, "/")
	if len(fields["Credential"]) > maxScope || len(scope) != 4 || scope[0] != fields["Date"][:8] ||
		scope[3] != "aws4_request" {
		return nil, errors.New("expected the credential KEY/DATE/REGION/SERVICE/aws4_request, " +
			"with the date of X-Amz-Date")
	}
	if s.Sum, err = hex.DecodeString(fields["Signature"]); err != nil || len(s.Sum) != sha256.Size {
		return nil, errors.New("expected a signature of 64 hexadecimal digits")
	}
	headers := strings.Split(fields["SignedHeaders"], ";")
	if !slices.Contains(headers, "host") || !slices.IsSorted(headers) ||
		len(slices.Compact(slices.Clone(headers))) != len(headers) {
		return nil, errors.New("expected the signed headers in order, each once, with host")
	}
	sum := hash(body)
	s.Requests = []string{hash(canonical(r, query, headers, r.Host, sum))}
	if host, _, err := net.SplitHostPort(r.Host); err == nil {
		s.Requests = append(s.Requests, hash(canonical(r, query, headers, host, sum)))
	}
	return s, nil
}

// fieldsOf removes from query what is not signed.
func fieldsOf(r *http.Request, query url.Values) (map[string]string, error) {
	fields := make(map[string]string)
	kind, list, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	switch {
	case query.Has("X-Amz-Signature"):
		for _, name := range []string{"Credential", "Date", "SignedHeaders", "Signature"} {
			fields[name] = query.Get("X-Amz-" + name)
		}
		kind = query.Get("X-Amz-Algorithm")
		query.Del("X-Amz-Signature")
		query.Del("X-Amz-Security-Token") // AWS IoT's clients append it afterwards
	case kind == "":
		return nil, ErrUnsigned
	default:
		for field := range strings.SplitSeq(list, ",") {
			name, value, _ := strings.Cut(strings.TrimSpace(field), "=")
			fields[name] = value
		}
		fields["Date"] = r.Header.Get("X-Amz-Date")
	}
	if kind != algorithm {
		return nil, errors.New("expected the algorithm " + algorithm)
	}
	return fields, nil
}

func canonical(r *http.Request, query url.Values, headers []string, host, body string) []byte {
	var pairs [][]string
	for name, values := range query {
		for _, value := range values {
			pairs = append(pairs, []string{escape(name), escape(value)})
		}
	}
	slices.SortFunc(pairs, slices.Compare)
	// the path is encoded once more
	b := fmt.Appendf(nil, "%s\n%s\n", r.Method, strings.ReplaceAll(escape(Path(r)), "%2F", "/"))
	for i, pair := range pairs {
		if i > 0 {
			b = append(b, '&')
		}
		b = append(b, pair[0]+"="+pair[1]...)
	}
	b = append(b, '\n')
	for _, name := range headers {
		value := strings.Join(r.Header.Values(name), ",")
		switch name { // net/http moves these out of the header
		case "host":
			value = host
		case "transfer-encoding":
			value = strings.Join(r.TransferEncoding, ",")
		}
		b = fmt.Appendf(b, "%s:%s\n", name, strings.Join(strings.Fields(value), " "))
	}
	return fmt.Appendf(b, "\n%s\n%s", strings.Join(headers, ";"), body)
}

// Path returns the path of a request as it was sent.
func Path(r *http.Request) string {
	if r.URL.RawPath != "" {
		return r.URL.RawPath
	}
	return r.URL.EscapedPath()
}

func escape(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }

func hash(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

func mac(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

// signingKey derives the key for a scope from a secret.
func signingKey(secret, scope string) []byte {
	key := []byte("AWS4" + secret)
	for part := range strings.SplitSeq(scope, "/") {
		key = mac(key, part)
	}
	return key
}

// sign returns the signature for the hash of a canonical request. at is in the timeLayout.
func sign(key []byte, at, scope, request string) []byte {
	return mac(key, algorithm+"\n"+at+"\n"+scope+"\n"+request)
}

// Verify returns an error unless the signature was made with a secret, close to now.
func (s *Signature) Verify(secret string, now time.Time) error {
	key, at := signingKey(secret, s.Scope), s.Time.UTC().Format(timeLayout)
	if !slices.ContainsFunc(s.Requests, func(request string) bool {
		return hmac.Equal(s.Sum, sign(key, at, s.Scope, request))
	}) {
		return ErrMismatch
	}
	if now.Sub(s.Time).Abs() > MaxSkew {
		return fmt.Errorf("%s: %s is more than %v from %s", "Signature expired", // for the SDKs
			at, MaxSkew, now.UTC().Format(timeLayout))
	}
	return nil
}
