// Package awsapi serves the HTTP APIs of AWS IoT: control plane, data plane and jobs. Callers log
// in like MQTT clients, with a signature or a certificate, and their policies decide.
package awsapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"runtime/debug"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/sigv4"
	"github.com/uniomq/unio/internal/things/fleet"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/jobs"
	"github.com/uniomq/unio/internal/things/login"
	"github.com/uniomq/unio/internal/things/provision"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shadow"
	"github.com/uniomq/unio/internal/things/shard"
	"github.com/uniomq/unio/internal/transport"
	"github.com/uniomq/unio/internal/transport/httpserver"
)

const (
	maxBody        = 256 << 10
	smallBody      = 16 << 10 // A larger body waits for a slot before it is read.
	maxConnections = 512      // without max_connections
	timeout        = 15 * time.Second
)

// Services are what the APIs offer.
type Services struct {
	Log           *slog.Logger
	Audit         func(event string, attrs ...slog.Attr)
	Authenticator broker.Authenticator
	Broker        *broker.Broker
	Ready         func() error // returns why there can be no things yet

	Shards       *shard.Service
	Registry     *registry.Registry
	Shadows      *shadow.Shadows
	Jobs         *jobs.Jobs
	Provisioning *provision.Provisioning
	Fleet        *fleet.Fleet
}

type server struct {
	*Services
	listener config.Listener
	identify func(net.Conn) (*broker.Transport, error)
	routes   []route
}

// Server returns the server of one listener. identify returns what TLS says about a client.
func (v *Services) Server(
	l config.Listener, identify func(net.Conn) (*broker.Transport, error),
) transport.HTTPServer {
	return httpserver.New(httpserver.Options{
		Handler: &server{v, l, identify, v.routes()}, Timeout: timeout,
		MaxConnections: cmp.Or(max(l.MaxConnections, 0), maxConnections),
	})
}

// request is a request whose caller is known.
type request struct {
	iot.Call
	client *broker.Client
	http   *http.Request
	body   []byte
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer func() {
		if v := recover(); v != nil {
			s.Log.Error("things: a request has caused a panic", slog.Any("panic", v),
				slog.String("stack", string(debug.Stack())))
			panic(http.ErrAbortHandler)
		}
	}()
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	out, err := s.serve(ctx, w, r)
	status, h := http.StatusOK, w.Header()
	if err != nil {
		e := iot.ErrorOf(err)
		o := iot.Object{"message": e.Message}
		maps.Copy(o, e.Details)
		out, status = o, e.Kind.Status()
		h.Set("X-Amzn-ErrorType", string(e.Kind)+"Exception")
	}
	body, isRaw := out.([]byte)
	if !isRaw {
		body, _ = json.Marshal(out) // it has only what JSON has
	}
	if string(body) == "null" {
		body = []byte("{}")
	}
	h.Set("Content-Type", "application/json")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Amzn-RequestId", registry.NewID())
	w.WriteHeader(status)
	_, _ = w.Write(body) // it fails if the caller has left
}

func (s *server) serve(ctx context.Context, w http.ResponseWriter, r *http.Request) (any, error) {
	if r.ContentLength < 0 || r.ContentLength > smallBody {
		address, _, _ := net.SplitHostPort(r.RemoteAddr) // A Unix socket has none.
		end, err := s.Shards.BeginLargeBody(ctx, address)
		if err != nil {
			return nil, err
		}
		defer end()
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if err != nil {
		return nil, iot.TooLarge.Errorf("expected a whole body of at most 256 KiB")
	}
	if err := s.Ready(); err != nil {
		return nil, iot.Unavailable.Errorf("things need all nodes upgraded, and with 'things true'")
	}
	signature, err := sigv4.Read(r, body)
	if err != nil && !errors.Is(err, sigv4.ErrUnsigned) {
		return nil, iot.Kind("IncompleteSignature").Errorf("%v", err)
	}
	c, err := s.logIn(ctx, r, signature)
	if err != nil {
		w.Header().Set("Connection", "close")
		return nil, err
	}
	httpserver.KeepFor(r, c.TenantName())
	route, params, err := s.find(r, signature)
	if err != nil {
		return nil, err
	}
	q := &request{iot.Call{Context: ctx, Tenant: c.TenantName()}, c, r, body}
	end, err := s.Shards.BeginRequest(q.Call)
	if err != nil {
		return nil, err
	}
	defer end()
	if err := route.bind(q, params); err != nil {
		return nil, err
	}
	resource := route.resourceOf(params)
	var out any
	resources := append([]string{resource}, route.mentions(params)...)
	if err = login.MayCall(c, resources, route.actions()...); err == nil {
		out, err = route.handle(q, params)
	}
	if route.plane == control && !route.reads() || iot.Is(err, iot.Forbidden) {
		s.audit(c, route.name, resource, err)
	}
	return out, err
}

func (s *server) audit(c *broker.Client, operation, resource string, err error) {
	result := "ok"
	if err != nil {
		result = string(iot.ErrorOf(err).Kind)
	}
	s.Audit("aws_api", slog.String("user", c.Username), slog.String("tenant", c.TenantName()),
		slog.String("address", c.RemoteAddr.String()), slog.String("operation", operation),
		slog.String("resource", resource), slog.String("result", result))
}

var errStranger = iot.Forbidden.Errorf("expected a signature with an access key, or an active " +
	"certificate, and no suspended tenant; 'unio thing key add' creates a key")

// logIn returns the client of a request. Its tenant is held until ctx ends. signature may be nil.
func (s *server) logIn(
	ctx context.Context, r *http.Request, signature *sigv4.Signature,
) (*broker.Client, error) {
	conn := httpserver.ConnOf(r.Context()).Conn
	t, err := s.identify(conn)
	if err != nil || signature == nil && t.Fingerprint == "" && t.Offer == nil {
		return nil, errStranger
	}
	c := &broker.Client{
		Listener: s.listener.Name(), RemoteAddr: conn.RemoteAddr(), LocalAddr: conn.LocalAddr(),
		Transport: t,
	}
	if of := transport.TenantOf(s.listener.Tenants); of != nil {
		c.Tenant = of(c)
	}
	if signature != nil {
		text, _ := json.Marshal(signature) // it has only texts and a time of four digits
		t.Offer = &broker.Offer{Signature: string(text)}
		if name := registry.TenantOfKey(signature.Key); name != "" && c.Tenant == nil {
			c.Tenant = &broker.Tenant{Name: name}
		}
	}
	if err := s.Authenticator.Authenticate(ctx, c, nil); err != nil {
		return nil, refusalOf(err)
	}
	_, id, proved := strings.Cut(login.PrincipalOf(c), "/")
	if c.ID = id; !proved {
		return nil, errStranger
	}
	return c, nil
}

// refusalOf tells a caller only what is wrong with its signature or certificate.
func refusalOf(err error) error {
	r, ok := errors.AsType[*auth.Refusal](err)
	if !ok || r.Decision.Failed() {
		return err
	}
	if last := r.Decision.Said[len(r.Decision.Said)-1]; last.Backend == auth.PoliciesName {
		return iot.Forbidden.Errorf("%s", last.Answer.Reason)
	}
	return errStranger
}
