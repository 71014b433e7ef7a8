//go:build e2e && unix

package flows

import (
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/testkit/servers"
)

// handler answers a request to a web server.
type handler func(r *http.Request, body string) (status int, answer string)

// front is a load balancer before a web server. It passes on one request at a time.
type front struct {
	*world
	url string

	mu      sync.Mutex
	server  handler
	instead handler // nil: the server answers
	busy    bool
	resume  time.Time // that Retry-After has asked for
	demoted bool
	stale   map[string]bool // connections that still lead to the former primary
}

func (w *world) front(server handler) *front {
	f := &front{world: w, server: server, stale: make(map[string]bool)}
	f.url = "https://" + w.secure(w.serve(func(rw http.ResponseWriter, r *http.Request) {
		if body, err := io.ReadAll(r.Body); err == nil {
			status, answer := f.answer(rw.Header(), r, string(body))
			rw.WriteHeader(status)
			_, _ = io.WriteString(rw, answer)
		}
	}))
	return f
}

func (f *front) answer(h http.Header, r *http.Request, body string) (int, string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Now().Before(f.resume) {
		f.t.Errorf("a request to %s has come before the end of Retry-After", r.URL)
	}
	switch {
	case f.busy:
		h.Set("Retry-After", "1")
		f.resume = time.Now().Add(time.Second)
		return http.StatusTooManyRequests, ""
	case f.demoted, f.stale[r.RemoteAddr]:
		f.stale[r.RemoteAddr] = true
		return http.StatusServiceUnavailable, ""
	case f.instead != nil:
		return f.instead(r, body)
	}
	return f.server(r, body)
}

func (f *front) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

// complete adds the troubles that all web servers have to a target.
func (f *front) complete(to target) *target {
	flag := func(cause string, b *bool) trouble {
		return trouble{cause: cause, set: func(on bool) { f.locked(func() { *b = on }) }}
	}
	to.throttles = append([]trouble{flag("429", &f.busy)}, to.throttles...)
	to.failovers = append(to.failovers, flag("503", &f.demoted))
	return &to
}

// with is a trouble in which another handler answers.
func (f *front) with(cause string, h handler) []trouble {
	return []trouble{{cause: cause, set: func(on bool) {
		f.locked(func() {
			if f.instead = nil; on {
				f.instead = h
			}
		})
	}}}
}

func always(status int, answer string) handler {
	return func(*http.Request, string) (int, string) { return status, answer }
}

// passTo returns a handler that asks a real server.
func passTo(address string) handler {
	return func(r *http.Request, body string) (int, string) {
		req, err := http.NewRequest(r.Method, "http://"+address+r.URL.RequestURI(),
			strings.NewReader(body))
		if err != nil {
			return http.StatusBadRequest, err.Error()
		}
		req.Host, req.Header = r.Host, r.Header.Clone()
		req.Header.Del("Accept-Encoding")
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			return http.StatusBadGateway, err.Error()
		}
		defer res.Body.Close()
		answer, err := io.ReadAll(res.Body)
		if err != nil {
			return http.StatusBadGateway, err.Error()
		}
		return res.StatusCode, string(answer)
	}
}

// ask sends a request as the user mqtt. header has names and values.
func (w *world) ask(method, to, body string, header ...string) string {
	req, err := http.NewRequest(method, "http://"+to, nil)
	w.must(err)
	req.SetBasicAuth("mqtt", servers.Password)
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	status, answer := passTo(req.Host)(req, body)
	if status != http.StatusOK {
		w.t.Fatalf("%s: %d: %s", to, status, answer)
	}
	return answer
}

// standIn returns a front for a handler that gets only the requests that have a kind of
// authorization, and whose path and body match a pattern.
func (w *world) standIn(authorization, pattern string, h handler) *front {
	fits := regexp.MustCompile(pattern)
	return w.front(func(r *http.Request, body string) (int, string) {
		if got := r.Header.Get("Authorization"); !strings.HasPrefix(got, authorization) {
			return http.StatusUnauthorized, got
		}
		if !fits.MatchString(r.URL.EscapedPath() + " " + body) {
			w.t.Errorf("expected %s, got %s %.500s", pattern, r.URL, body)
		}
		return h(r, body)
	})
}
