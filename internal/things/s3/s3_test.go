package s3_test

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/s3"
)

func newStore(t *testing.T, cfg config.S3, log *bytes.Buffer) *s3.Store {
	t.Helper()
	cfg.KeyFile = testenv.WriteFile(t, filepath.Join(t.TempDir(), "key"), "id:secret\n")
	s := s3.New(slog.New(slog.NewTextHandler(log, nil)))
	use, err := s.Prepare(cfg)
	if err != nil {
		t.Fatal(err)
	}
	use()
	t.Cleanup(s.Close)
	return s
}

// Presign sends no request, so the hosts here are only text.
func TestEachFormOfALinkLeadsToTheConfiguredStore(t *testing.T) {
	t.Parallel()
	s := newStore(t, config.S3{
		Endpoint: "http://inner.test:9000", DeviceEndpoint: "https://outer.test:443",
	}, new(bytes.Buffer))
	for _, link := range []string{
		"s3://b.1/a b/c", "https://s3.amazonaws.com/b.1/a%20b/c",
		"https://s3.eu-west-1.amazonaws.com/b.1/a+b/c",
		"https://s3-eu-west-1.amazonaws.com/b.1/a b/c",
		"https://b.1.s3.dualstack.cn-north-1.amazonaws.com.cn/a b/c",
		"http://inner.test:9000/b.1/a b/c", "https://outer.test/b.1/a b/c?versionId=1",
	} {
		got, err := s.Presign("", link, time.Minute)
		if !strings.HasPrefix(got, "https://outer.test/b.1/a%20b/c?X-Amz-") ||
			strings.Contains(got, "versionId=1") != strings.Contains(link, "versionId") {
			t.Errorf("%s: got %s, %v", link, got, err)
		}
	}
	for _, link := range []string{
		"https://other.test/b/c", "s3://b", "s3://u@b/c", "b/c", "",
		"https://outer.test/b/c?acl", "https://outer.test/b/c#d", "https://outer.test/b/100%",
	} {
		if got, err := s.Presign("", link, time.Minute); !iot.Is(err, iot.InvalidRequest) {
			t.Errorf("%s: got %s, %v", link, got, err)
		}
	}
}

func TestAnS3LinkHasNoEscapes(t *testing.T) {
	t.Parallel()
	s := newStore(t, config.S3{Endpoint: "http://store.test"}, new(bytes.Buffer))
	for key, path := range map[string]string{
		"a%20b": "a%2520b?", "100%": "100%25?", "a?b": "a%3Fb?", "a#b": "a%23b?",
		"%2e%2e/c": "%252e%252e/c?", "a?versionId=1": "a?",
	} {
		got, err := s.Presign("", "s3://b/"+key, time.Minute)
		if !strings.HasPrefix(got, "http://store.test/b/"+path) {
			t.Errorf("%s: got %s, %v", key, got, err)
		}
	}
	if _, err := s.Locate("", "s3://b/a/../c"); err == nil {
		t.Error("a key with the level .. was accepted")
	}
}

func TestATenantStaysInItsFolder(t *testing.T) {
	t.Parallel()
	cfg := config.S3{Endpoint: "http://store.test"}
	if _, err := newStore(t, cfg, new(bytes.Buffer)).Locate("a", "s3://a/x"); err == nil {
		t.Error("a tenant may use the store without things_s3_tenant_folder")
	}
	cfg.TenantFolder = "b/t"
	s := newStore(t, cfg, new(bytes.Buffer))
	if _, err := s.Locate("a", "s3://b/t/a/x..y"); err != nil {
		t.Error(err)
	}
	for _, path := range []string{
		"b/x", "b/t/ab/x", "b/t/a", "b/t/a/", "b/t/A/x", "c/t/a/x", "b/t/a/../c/x",
		"b/t/a/%2e%2e/c/x", "b/t/a/x%0A",
		"b/t/a/..%2Fc/x", "b/t/a/.. /c/x", "b/t/a/..;/c/x", "b/t/a/..%5Cc/x", "b/t/a//x",
	} {
		if _, err := s.Presign("a", "http://store.test/"+path, time.Minute); err == nil {
			t.Errorf("%s was signed", path)
		}
	}
	if s.Allow("a", s3.Object{Bucket: "b/t/a/..", Key: "x"}) == nil {
		t.Error("a bucket with slashes was accepted")
	}
}

func TestWhatAStoreMayRespond(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		status             int
		contentRange, body string
		want               iot.Kind
	}{
		"the range":      {206, "bytes 2-3/9", "cd", ""},
		"a missing one":  {404, "", "", iot.NotFound},
		"a denial":       {403, "", "<Error><Code>AccessDenied</Code></Error>", s3.Denied},
		"a shorter one":  {416, "", "", s3.Changed},
		"a wrong secret": {403, "", "<E><Code>SignatureDoesNotMatch</Code></E>", iot.Unavailable},
		"a redirection":  {307, "", "", iot.Unavailable},
		"no range":       {200, "", "abcd", iot.Unavailable},
		"another range":  {206, "bytes 0-1/9", "ab", iot.Unavailable},
		"a wrong size":   {206, "bytes 2-3/-9", "cd", iot.Unavailable},
		"a long body":    {206, "bytes 2-3/9", "cde", iot.Unavailable},
		"a short range":  {206, "bytes 2-2/9", "cd", iot.Unavailable},
		"a short body":   {206, "bytes 2-3/9", "c", iot.Unavailable},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			respond := func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("ETag", "e")
				w.Header().Set("Location", "/again")
				w.Header().Set("Content-Range", c.contentRange)
				w.WriteHeader(c.status)
				_, _ = w.Write([]byte(c.body))
			}
			server := httptest.NewServer(http.HandlerFunc(respond))
			defer server.Close()
			var log bytes.Buffer
			s := newStore(t, config.S3{Endpoint: server.URL}, &log)
			for range 2 {
				part, err := s.Read(iot.Call{Context: t.Context()},
					s3.Object{Bucket: "b", Key: "k"}, "e", 2, 2)
				if c.want == "" && string(part.Data) != "cd" ||
					c.want != "" && !iot.Is(err, c.want) {
					t.Fatalf("got %q and %v", part.Data, err)
				}
			}
			wantLines := 0
			if c.want == iot.Unavailable {
				wantLines = 1
			}
			faults, _ := s.Faults()
			if faults != 2*wantLines || strings.Count(log.String(), "\n") != wantLines {
				t.Errorf("%d faults, and the log has: %s", faults, &log)
			}
		})
	}
}

func TestTheLogHasNoSignedURL(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		panic(http.ErrAbortHandler)
	}))
	defer server.Close()
	var log bytes.Buffer
	s := newStore(t, config.S3{Endpoint: server.URL}, &log)
	_, err := s.Read(iot.Call{Context: t.Context()}, s3.Object{Bucket: "b", Key: "k"}, "", 0, 1)
	if err == nil || log.Len() == 0 || strings.Contains(log.String(), "Signature") {
		t.Errorf("got %v, and the log has: %s", err, &log)
	}
}

func TestAnEscapedPlusStaysAPlus(t *testing.T) {
	t.Parallel()
	s := newStore(t, config.S3{Endpoint: "http://store.test"}, new(bytes.Buffer))
	for link, want := range map[string]string{
		"https://b.s3.amazonaws.com/1%2B2+3 4": "1+2 3 4", "s3://b/1+2": "1+2",
	} {
		if got, err := s.Locate("", link); got.Key != want || err != nil {
			t.Errorf("%s: got %q, %v", link, got.Key, err)
		}
	}
}
