package admin

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/internal/transport/httpserver"
)

// Limits of one listener.
const (
	defaultConnections = 100
	// defaultUnixConnections lets the most callers of "unio ask" arrive at once. Strangers cannot
	// open a Unix socket.
	defaultUnixConnections = 2048
	timeout                = 10 * time.Second
	maxBody                = 1 << 20 // bytes
	// maxHeader fits a client id or a topic of 65,535 bytes of which each takes three in a URL.
	maxHeader      = 3*65535 + httpserver.MaxHeaderBytes
	maxForeignBody = 8 << 10 // of somebody who has not logged in
)

// Server answers the requests to one admin listener.
type Server struct {
	api       *API
	name      string
	unix, tls bool
	cookie    string // the name of the session cookie
	csrf      *http.CrossOriginProtection
	proxies   httpserver.Proxies
	hint      sync.Once // about a proxy that is not trusted
	http      *httpserver.Server
}

func newServer(a *API, l config.Listener) *Server {
	s := &Server{
		api: a, name: l.Name(), unix: l.Port == 0, tls: l.TLS.On(),
		// browsers send a cookie to all ports of a host, and there may be several brokers
		cookie: fmt.Sprint(cookiePrefix, l.Port),
		csrf:   http.NewCrossOriginProtection(), proxies: l.ForwardedFor,
	}
	most := l.MaxConnections
	if most <= 0 {
		most = defaultConnections
		if s.unix {
			most = defaultUnixConnections
		}
		most = min(most, resources.OpenFiles().Operators())
	}
	s.http = httpserver.New(httpserver.Options{
		Handler: http.HandlerFunc(s.serve), MaxConnections: most, Timeout: timeout,
		MaxHeaderBytes: maxHeader,
	})
	return s
}

// Serve answers requests until Close is called or l fails.
func (s *Server) Serve(l net.Listener) error { return s.http.Serve(l) }

// Close closes the connections, and waits for their goroutines.
func (s *Server) Close() { s.http.Close() }

// serve checks a request, finds out who has sent it, and answers it.
func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	defer s.recoverPanic(r)
	s.setHeaders(w.Header())
	if p := s.checkOrigin(r); p != nil {
		w.Header().Set("Connection", "close")
		if p.Status == http.StatusMisdirectedRequest &&
			strings.Contains(r.Header.Get("Accept"), "text/html") {
			writeUnknownHost(w, r.Host)
			return
		}
		p.Write(w)
		return
	}
	if start := s.api.starting; start != nil && start.answers(w, r, s.api.done) {
		return
	}
	client, p := s.clientOf(r)
	if p != nil {
		p.Write(w)
		return
	}
	ctx := context.WithValue(r.Context(), serverKey{}, s)
	ctx = context.WithValue(ctx, secureKey{}, s.usesTLS(r))
	r = r.WithContext(context.WithValue(ctx, clientKey{}, client))
	caller, p := s.identify(r)
	if p != nil {
		p.Write(w)
		return
	}
	limit := int64(maxForeignBody)
	if caller != nil {
		limit = maxBody
		httpserver.KeepFor(r, caller.Party())
		if caller.Tenant != "" {
			defer s.api.admit(r.Context(), caller)()
		}
		r = r.WithContext(context.WithValue(r.Context(), callerKey{}, caller))
	}
	r.Body = http.MaxBytesReader(w, r.Body, limit)
	out := &answer{ResponseWriter: w}
	if isSafe(r.Method) {
		s.api.mux.ServeHTTP(out, r)
		return
	}
	record := &record{}
	out.begins = func(status int) { s.api.warnOfLoss(w.Header(), record, status) }
	s.api.mux.ServeHTTP(out, r.WithContext(context.WithValue(r.Context(), recordKey{}, record)))
	if !record.unrecorded {
		s.api.report(r, caller, record, cmp.Or(out.status, http.StatusOK))
	}
	if record.afterAnswer != nil {
		_ = http.NewResponseController(w).Flush() // It fails if the client has disconnected.
		record.afterAnswer()
	}
}

// serverKey is the context key of the *Server.
type serverKey struct{}

func serverOf(ctx context.Context) *Server { return ctx.Value(serverKey{}).(*Server) }

func isSafe(method string) bool {
	return method == http.MethodGet || method == http.MethodHead || method == http.MethodOptions
}

// setHeaders sets what browsers may do with any answer.
func (s *Server) setHeaders(h http.Header) {
	ancestors := "'none'"
	if own := s.api.settings.Load().FrameAncestors; len(own) > 0 {
		ancestors = "'self' " + strings.Join(own, " ")
	} else {
		h.Set("X-Frame-Options", "DENY")
	}
	h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; "+
		"font-src 'self'; img-src 'self' data: blob:; connect-src 'self'; base-uri 'none'; "+
		"form-action 'self'; require-trusted-types-for 'script'; frame-ancestors "+ancestors)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
}

// checkOrigin refuses requests that a browser has sent for somebody else's page.
func (s *Server) checkOrigin(r *http.Request) *Problem {
	if !s.unix && !s.leadsHere(r) && !s.proxyChecksHost(r) {
		return NewProblem(http.StatusMisdirectedRequest, "unknown_host", fmt.Sprintf(
			"%q is not a host name of this broker; 'admin_host NAME' in its configuration adds one",
			r.Host))
	}
	like := *r
	if r.Header.Get("Origin") != "" && r.URL.Path != callbackPath { // others send browsers there
		like.Method = http.MethodPost // CrossOriginProtection lets all reading pass
	}
	if s.csrf.Check(&like) != nil {
		return NewProblem(http.StatusForbidden, "foreign_origin",
			"cross-site requests are refused")
	}
	return nil
}

// leadsHere reports whether the host of a request is a name of this broker: localhost, an address,
// or one of Settings.Hosts. An attacker can make a name lead here, but not an address. It need not
// be that of the connection: a container does not know the address of its machine.
func (s *Server) leadsHere(r *http.Request) bool {
	host := r.Host
	if h, port, err := net.SplitHostPort(host); err == nil {
		if _, err := strconv.ParseUint(port, 10, 16); err != nil {
			return false
		}
		host = h
	}
	host = strings.ToLower(strings.Trim(host, "[]"))
	_, err := netip.ParseAddr(host)
	return err == nil || host == "localhost" || strings.HasSuffix(host, ".localhost") ||
		slices.ContainsFunc(s.api.settings.Load().Hosts,
			func(own string) bool { return strings.EqualFold(own, host) })
}

// Panicked logs a panic while something was answered. Call it where the panic was recovered.
func (a *API) Panicked(what string, value any) {
	a.o.Log.Error(fmt.Sprintf("panic while answering %s: %v\n%s", what, value, debug.Stack()))
}

// recoverPanic logs a panic, and closes only the connection that caused it.
func (s *Server) recoverPanic(r *http.Request) {
	if v := recover(); v != nil {
		if v != http.ErrAbortHandler { //nolint:errorlint // net/http's own value, not wrapped
			s.api.Panicked(fmt.Sprintf("%s %q", r.Method, r.URL.Path), v)
		}
		panic(http.ErrAbortHandler)
	}
}

// answer remembers the status. Its Write has no errors, unless it is faithful: there is nothing to
// do about a client that has disconnected, and huma would write them to the standard error output.
type answer struct {
	http.ResponseWriter
	status   int
	faithful bool
	begins   func(status int) // may be nil
}

// begin notes the status, unless the answer has one.
func (a *answer) begin(status int) {
	if a.status == 0 && a.begins != nil {
		a.begins(status)
	}
	a.status = cmp.Or(a.status, status)
}

func (a *answer) WriteHeader(status int) {
	a.begin(status)
	a.ResponseWriter.WriteHeader(status)
}

func (a *answer) Write(p []byte) (int, error) {
	a.begin(http.StatusOK)
	n, err := a.ResponseWriter.Write(p)
	if a.faithful {
		return n, err
	}
	return len(p), nil
}

// Unwrap serves http.ResponseController.
func (a *answer) Unwrap() http.ResponseWriter { return a.ResponseWriter }
