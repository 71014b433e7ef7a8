package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"runtime/debug"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/transport/httpfiles"
	"github.com/uniomq/unio/internal/transport/httpserver"
	"github.com/uniomq/unio/topic"
)

// ClientID is the client id of all clients of the HTTP API. Mosquitto has the same.
const ClientID = "http-api"

// apiPrefix is the beginning of the paths of all endpoints. As in Mosquitto, a path with this
// prefix is never that of a file, not even with other capital letters.
const apiPrefix = "/api/"

// The texts of refusals are those of Mosquitto.
const (
	notFoundText  = "Not found.\n"
	notAuthorized = "Not authorised\n"
	invalidMethod = "Invalid HTTP Method\n"
)

// serve checks a request and answers it.
func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	defer s.recoverPanic(r)
	h := w.Header()
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("X-Frame-Options", "SAMEORIGIN")
	if name, ok := s.topicOf(r); ok {
		s.serveTopic(w, r, name)
		return
	}
	api := inAPI(r.URL.Path)
	if api {
		h.Set("Cache-Control", "no-store")
		h.Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
	}
	r.Body = http.MaxBytesReader(w, r.Body, MaxBodyBytes)
	_, pattern := s.mux.Handler(r)
	switch {
	case pattern == "" && r.Method != http.MethodGet && r.Method != http.MethodHead:
		// before the check of the client, as in Mosquitto
		h.Set("Allow", s.allow(r))
		refuse(w, http.StatusMethodNotAllowed, invalidMethod)
	case !isCanonical(r, api):
		refuse(w, http.StatusNotFound, notFoundText)
	case s.csrf.Check(r) != nil:
		refuse(w, http.StatusForbidden, "Requests for another site are refused.\n")
	case !s.admit(r, pattern):
		h.Set("WWW-Authenticate", `Basic realm="Unio API", charset="UTF-8"`)
		refuse(w, http.StatusUnauthorized, notAuthorized)
	default:
		s.mux.ServeHTTP(w, r)
	}
}

// recoverPanic logs a panic, and closes only the connection that caused it.
func (s *Server) recoverPanic(r *http.Request) {
	if v := recover(); v != nil {
		if v != http.ErrAbortHandler { //nolint:errorlint // net/http's own value, not wrapped
			s.o.Log.Error(fmt.Sprintf("panic while answering %s %q: %v\n%s",
				r.Method, r.URL.Path, v, debug.Stack()))
		}
		panic(http.ErrAbortHandler)
	}
}

// refuse answers a request that is not allowed, and closes the connection. So clients without
// permission do not use up the limited number of connections.
func refuse(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Connection", "close")
	answer(w, status, text)
}

func answer(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write([]byte(text)) // fails if the client has disconnected
}

func inAPI(urlPath string) bool {
	return len(urlPath) >= len(apiPrefix) && strings.EqualFold(urlPath[:len(apiPrefix)], apiPrefix)
}

// isCanonical reports whether the path of a request has the only valid spelling, and can be a
// topic.
func isCanonical(r *http.Request, api bool) bool {
	p := r.URL.Path
	if api && r.URL.EscapedPath() != p {
		return false
	}
	clean := path.Clean(p)
	if strings.HasSuffix(p, "/") && clean != "/" {
		clean += "/"
	}
	return clean == p && topic.ValidName(p) == nil
}

// allow returns the methods that a path supports, for the Allow header.
func (s *Server) allow(r *http.Request) string {
	methods := []string{http.MethodGet, http.MethodHead}
	for _, m := range []string{
		http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete,
	} {
		other := *r
		other.Method = m
		if _, pattern := s.mux.Handler(&other); pattern != "" {
			methods = append(methods, m)
		}
	}
	return strings.Join(methods, ", ")
}

// admit authenticates the client and reports whether it may make the request.
func (s *Server) admit(r *http.Request, pattern string) bool {
	c, err := s.client(r)
	if err != nil || !s.authorize(r, c, pattern) {
		return false
	}
	httpserver.KeepFor(r, ownerOf(r, c))
	return true
}

// ownerOf returns for whose share of the connections a request counts: its address, together with
// its user if that has logged in. So the users behind one proxy do not count as one.
func ownerOf(r *http.Request, c *broker.Client) string {
	owner := httpserver.ConnOf(r.Context()).Network().String()
	if c.LoggedIn {
		owner += " " + c.Username
	}
	return owner
}

// authorize reports whether a client may make a request.
func (s *Server) authorize(r *http.Request, c *broker.Client, pattern string) bool {
	if e, ok := s.endpoints[pattern]; ok && !e.Public && (s.o.Vouched == nil || !s.o.Vouched(c)) {
		return false
	}
	a := broker.Access{
		Client: c, Action: broker.ActionReceive, Topic: []byte(r.URL.Path),
		Spelled: Spelled(r.URL.Path),
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		a.Action = broker.ActionPublish
	}
	if !s.allowed(broker.Access{Client: c, Action: broker.ActionConnect}) || !s.allowed(a) {
		return false
	}
	other := otherName(r.URL.Path)
	if a.Spelled > 0 || other == "" {
		return true
	}
	a.Topic, a.Alias = []byte(other), true
	return s.allowed(a)
}

// otherName returns the other path of the same file, if a folder is served by its index.html; "" if
// there is none.
func otherName(urlPath string) string {
	if strings.HasSuffix(urlPath, "/") {
		return urlPath + httpfiles.Index
	}
	if folder, ok := strings.CutSuffix(urlPath, "/"+httpfiles.Index); ok {
		return folder + "/"
	}
	return ""
}

// Spelled returns how many levels of a path an access rule must name without wildcards to allow it
// (broker.Access.Spelled). For paths of the API these are the levels of apiPrefix: an operator who
// allows all topics does not necessarily want to open the API.
func Spelled(urlPath string) uint8 {
	if inAPI(urlPath) {
		return uint8(strings.Count(apiPrefix, "/"))
	}
	return 0
}

func (s *Server) allowed(a broker.Access) bool {
	if s.o.Authorizer == nil || s.o.Authorizer.Authorize(a) {
		return true
	}
	if s.o.Denied != nil {
		s.o.Denied(a)
	}
	return false
}

var errNotAuthorized = errors.New("not authorised")

// client returns the client that has sent a request.
func (s *Server) client(r *http.Request) (*broker.Client, error) {
	nc := httpserver.ConnOf(r.Context())
	c := &broker.Client{
		ID: ClientID, Listener: s.o.Listener, RemoteAddr: nc.RemoteAddr(),
		LocalAddr: nc.LocalAddr(),
	}
	var password []byte
	if header := r.Header["Authorization"]; len(header) > 1 {
		return nil, errNotAuthorized
	}
	if name, secret, ok := r.BasicAuth(); ok {
		c.Username, c.HasUsername, password = name, true, []byte(secret)
	}
	if s.o.Identify != nil {
		t, err := s.o.Identify(nc.Conn)
		if err != nil {
			return nil, err
		}
		if c.Transport = t; t != nil && t.Username != "" {
			c.Username, c.HasUsername = t.Username, true
		}
	}
	if _, ok := s.topicOf(r); ok && c.Username != "" {
		c.ID = c.Username
	}
	if len(r.Header["X-Forwarded-For"]) > 0 {
		// the request comes through a proxy, so the address is the proxy's
		if c.Transport == nil {
			c.Transport = &broker.Transport{}
		}
		c.Transport.Forwarded = true
	}
	if s.o.Authenticator == nil {
		return c, nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.o.Timeout)
	defer cancel()
	err := s.o.Authenticator.Authenticate(ctx, c, password)
	if err != nil && c.HasUsername {
		// a request without a user name is normal: its answer makes the client ask for one
		s.o.Log.Info(fmt.Sprintf("HTTP client %v as %q is not authorised: %v",
			c.RemoteAddr, c.Username, err))
	}
	return c, err
}

// file serves the files of HTTPDir.
func (s *Server) file(w http.ResponseWriter, r *http.Request) {
	if s.o.HTTPDir == "" || inAPI(r.URL.Path) {
		answer(w, http.StatusNotFound, notFoundText)
		return
	}
	w.Header().Set("Content-Security-Policy", "frame-ancestors 'self'")
	httpfiles.Dir{Path: s.o.HTTPDir, Patience: 2 * s.o.Timeout}.ServeHTTP(w, r)
}
