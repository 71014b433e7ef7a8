package httpfiles

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"time"
)

// script is text that gzip makes much shorter.
var script = strings.Repeat("let a = 1;\n", 1000)

func bundle(t *testing.T) *Bundle {
	t.Helper()
	b, err := NewBundle(fstest.MapFS{
		"index.html":        {Data: []byte("<p>hello")},
		"assets/app.js":     {Data: []byte(script)},
		"assets/font.woff2": {Data: []byte("\x00font")},
	}, time.Second)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// get asks for a file with headers, and returns the answer; nil if there is no such file.
func get(b *Bundle, method, path string, headers ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, "http://x"+path, nil)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	if !b.Serve(w, r) {
		return nil
	}
	return w
}

func TestABundleServesItsFilesAndNothingElse(t *testing.T) {
	t.Parallel()
	b := bundle(t)
	for path, kind := range map[string]string{
		"/": "text/html; charset=utf-8", "/index.html": "text/html; charset=utf-8",
		"/assets/app.js": "text/javascript; charset=utf-8", "/assets/font.woff2": "font/woff2",
		"/assets": "", "/assets/": "", "/app.js": "", "/index.html/": "",
	} {
		a := get(b, http.MethodGet, path)
		if (a == nil) != (kind == "") || a != nil && a.Header().Get("Content-Type") != kind {
			t.Errorf("%s is answered by %+v", path, a)
		}
	}
	if get(b, http.MethodPost, "/") != nil {
		t.Error("POST gets a file")
	}
	_, err := NewBundle(fstest.MapFS{"a.unknown": {}}, 0)
	if err == nil {
		t.Error("a file has no type, and nobody is told")
	}
}

func TestTextIsPackedForWhoTakesIt(t *testing.T) {
	t.Parallel()
	b := bundle(t)
	for header, packed := range map[string]bool{
		"": false, "gzip": true, "br, GZIP;q=0.5": true, "gzip;q=0": false, "gzip; q=0.0": false,
		"deflate": false,
	} {
		a := get(b, http.MethodGet, "/assets/app.js", "Accept-Encoding", header)
		if got := a.Header().Get("Content-Encoding") == "gzip"; got != packed {
			t.Errorf("Accept-Encoding %q: packed is %v", header, got)
		}
		if a.Header().Get("Vary") != "Accept-Encoding" {
			t.Errorf("a cache may give the same to everybody: %v", a.Header())
		}
		text := io.Reader(a.Body)
		if packed {
			var err error
			if text, err = gzip.NewReader(text); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := io.ReadAll(text); err != nil || string(got) != script {
			t.Errorf("Accept-Encoding %q: %v, %d bytes", header, err, len(got))
		}
	}
	for _, path := range []string{"/assets/font.woff2", "/"} {
		a := get(b, http.MethodGet, path, "Accept-Encoding", "gzip")
		if a.Header().Get("Content-Encoding") != "" {
			t.Errorf("%s is packed, which makes it longer", path)
		}
	}
}

func TestABrowserGetsAFileOnce(t *testing.T) {
	t.Parallel()
	b := bundle(t)
	tags := map[string]bool{}
	var all sync.WaitGroup
	for range 4 { // the first requests may come together
		all.Go(func() { get(b, http.MethodGet, "/assets/app.js") })
	}
	all.Wait()
	for _, header := range []string{"gzip", "identity"} {
		a := get(b, http.MethodGet, "/assets/app.js", "Accept-Encoding", header)
		tag := a.Header().Get("ETag")
		if tags[tag] || a.Header().Get("Cache-Control") != "no-cache" {
			t.Errorf("%s: the headers are %v", header, a.Header())
		}
		tags[tag] = true
		again := get(b, http.MethodGet, "/assets/app.js", "Accept-Encoding", header,
			"If-None-Match", tag)
		if again.Code != http.StatusNotModified {
			t.Errorf("%s: the same file is sent again: %d", header, again.Code)
		}
	}
}
