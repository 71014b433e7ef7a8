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
	"github.com/uniomq/unio/internal/admin/direct"
	"github.com/uniomq/unio/internal/lib/plainjson"
	"github.com/uniomq/unio/internal/lib/sigv4"
	"github.com/uniomq/unio/internal/things/fleet"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/jobs"
	"github.com/uniomq/unio/internal/things/login"
	"github.com/uniomq/unio/internal/things/provision"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/rules"
	"github.com/uniomq/unio/internal/things/shadow"
	"github.com/uniomq/unio/internal/things/shard"
	"github.com/uniomq/unio/internal/things/streams"
	"github.com/uniomq/unio/internal/things/tags"
	"github.com/uniomq/unio/internal/transport"
	"github.com/uniomq/unio/internal/transport/httpserver"
)

const (
	// maxBody is the size of the largest request body, in bytes.
	maxBody = 256 << 10
	// maxSmallBody is the size up to which a body is read without waiting for a slot.
	maxSmallBody = 16 << 10
	// defaultMaxConnections applies to a listener without max_connections.
	defaultMaxConnections = 512
	requestTimeout        = 15 * time.Second
)

// Services are the device services behind the APIs, and what the APIs need to serve them.
type Services struct {
	// Log is the broker's log.
	Log *slog.Logger
	// Audit writes an event to the audit log.
	Audit func(event string, attrs ...slog.Attr)
	// Authenticator checks the callers, as it checks MQTT clients.
	Authenticator broker.Authenticator
	// Logins applies the policies of the callers.
	Logins *login.Logins
	// Broker is the MQTT broker of this node.
	Broker *broker.Broker
	// Ready returns an error while the device services cannot be used yet.
	Ready func() error

	// Shards reads the stored data of things, and bounds the requests of each tenant.
	Shards *shard.Service
	// Registry has the things, groups, certificates and policies.
	Registry *registry.Registry
	// Shadows has the shadows of the things.
	Shadows *shadow.Shadows
	// Jobs has the jobs and their executions.
	Jobs *jobs.Jobs
	// Streams has the file streams.
	Streams *streams.Streams
	// Provisioning has the provisioning templates, and applies them.
	Provisioning *provision.Provisioning
	// Fleet searches things, and ends their connections.
	Fleet *fleet.Fleet
	// Direct sends a message to one client.
	Direct *direct.Sender
	// Rules has the topic rules.
	Rules *rules.Rules
	// Tags has the tags of all resources.
	Tags *tags.Tags
}

// server is the HTTP handler of one listener.
type server struct {
	*Services
	// listener is the configuration of that listener.
	listener config.Listener
	// identify returns what the TLS handshake has shown about the client of a connection.
	identify func(net.Conn) (*broker.Transport, error)
	// routes are all operations. The first that matches a request is used.
	routes []route
}

// Server returns the server of one listener. identify returns what TLS says about a client.
func (v *Services) Server(
	l config.Listener, identify func(net.Conn) (*broker.Transport, error),
) transport.HTTPServer {
	return httpserver.New(httpserver.Options{
		Handler:        &server{Services: v, listener: l, identify: identify, routes: v.routes()},
		Timeout:        requestTimeout,
		MaxConnections: cmp.Or(max(l.MaxConnections, 0), defaultMaxConnections),
	})
}

// request is a request whose caller has been authenticated.
type request struct {
	iot.Call
	// client stands for the caller where the broker's rules and limits apply.
	client *broker.Client
	// http is the HTTP request. Its body has been read already.
	http *http.Request
	// body is the whole body of the request.
	body []byte
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer func() {
		if v := recover(); v != nil {
			s.Log.Error("things: a request has caused a panic", slog.Any("panic", v),
				slog.String("stack", string(debug.Stack())))
			panic(http.ErrAbortHandler)
		}
	}()
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	out, err := s.serve(ctx, w, r)
	status := http.StatusOK
	h := w.Header()
	if err != nil {
		e := iot.ErrorOf(err)
		o := iot.Object{"message": e.Message}
		maps.Copy(o, e.Details)
		out = o
		status = e.Kind.Status()
		h.Set("X-Amzn-ErrorType", string(e.Kind)+"Exception")
	}
	body, isRaw := out.([]byte)
	if !isRaw {
		// Encoding cannot fail, because a result has only the types of JSON.
		body, _ = plainjson.Marshal(out)
	}
	if string(body) == "null" {
		body = []byte("{}")
	}
	h.Set("Content-Type", "application/json")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Amzn-RequestId", registry.NewID())
	w.WriteHeader(status)
	// Writing fails only if the caller has left.
	_, _ = w.Write(body)
}

// serve authenticates and authorizes a request, and returns the result of its operation.
func (s *server) serve(ctx context.Context, w http.ResponseWriter, r *http.Request) (any, error) {
	if r.ContentLength < 0 || r.ContentLength > maxSmallBody {
		// The address is empty for a Unix socket.
		address, _, _ := net.SplitHostPort(r.RemoteAddr)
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
		return nil, iot.Unavailable.Errorf("things need 'things true' on all nodes")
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
	route, params, err := s.findRoute(r, signature)
	if err != nil {
		return nil, err
	}
	req := &request{iot.Call{Context: ctx, Tenant: c.TenantName()}, c, r, body}
	end, err := s.Shards.BeginRequest(req.Call)
	if err != nil {
		return nil, err
	}
	defer end()
	if err := route.bind(req, params); err != nil {
		return nil, err
	}
	var details []slog.Attr
	if route.name == sendDirectMessage {
		topic := params.text("topic")
		if err := s.Logins.BindDirectMessage(ctx, c, topic); err != nil {
			return nil, err
		}
		details = append(details, slog.String("topic", topic))
	}
	resource := route.resourceOf(params)
	var out any
	resources := append([]string{resource}, route.mentionedResources(params)...)
	err = login.MayCall(c, resources, route.actions()...)
	if err == nil && params.hasTags() {
		err = login.MayCall(c, []string{resource}, "iot:TagResource")
	}
	if err == nil {
		out, err = route.handle(req, params)
	}
	if route.isAudited() || iot.Is(err, iot.Forbidden) {
		s.audit(c, route.name, resource, err, details)
	}
	return out, err
}

// audit writes an operation and its result to the audit log.
func (s *server) audit(
	c *broker.Client, operation, resource string, err error, details []slog.Attr,
) {
	result := "ok"
	if err != nil {
		result = string(iot.ErrorOf(err).Kind)
	}
	s.Audit("aws_api", append([]slog.Attr{
		slog.String("user", c.Username), slog.String("tenant", c.TenantName()),
		slog.String("address", c.RemoteAddr.String()), slog.String("operation", operation),
		slog.String("resource", resource), slog.String("result", result),
	}, details...)...)
}

var errUnauthenticated = iot.Forbidden.Errorf("expected a signature with an access key, or an active " +
	"certificate, and no suspended tenant; 'unio thing key add' creates a key")

// logIn returns the client of a request. Its tenant is held until ctx ends. signature may be nil.
func (s *server) logIn(
	ctx context.Context, r *http.Request, signature *sigv4.Signature,
) (*broker.Client, error) {
	conn := httpserver.ConnOf(r.Context()).Conn
	t, err := s.identify(conn)
	if err != nil || signature == nil && t.Fingerprint == "" && t.Offer == nil {
		return nil, errUnauthenticated
	}
	c := &broker.Client{
		Listener: s.listener.Name(), RemoteAddr: conn.RemoteAddr(), LocalAddr: conn.LocalAddr(),
		Transport: t,
	}
	if tenantOf := transport.TenantOf(s.listener.Tenants); tenantOf != nil {
		c.Tenant = tenantOf(c)
	}
	if signature != nil {
		// Encoding cannot fail: a signature has only strings, and times with a year of four digits.
		text, _ := json.Marshal(signature)
		serverName := cmp.Or(t.Offer, new(broker.Offer)).ServerName
		t.Offer = &broker.Offer{Signature: string(text), ServerName: serverName}
		if name := registry.TenantOfKey(signature.Key); name != "" && c.Tenant == nil {
			c.Tenant = &broker.Tenant{Name: name}
		}
	}
	if err := s.Authenticator.Authenticate(ctx, c, nil); err != nil {
		return nil, refusalOf(err)
	}
	_, id, proved := strings.Cut(login.PrincipalOf(c), "/")
	c.ID = id
	if !proved {
		return nil, errUnauthenticated
	}
	return c, nil
}

// refusalOf converts the error of a login, so that the caller learns only what is wrong with its
// own signature or certificate.
func refusalOf(err error) error {
	r, ok := errors.AsType[*auth.Refusal](err)
	if !ok || r.Decision.Failed() {
		return err
	}
	if last := r.Decision.Said[len(r.Decision.Said)-1]; last.Backend == auth.PoliciesName {
		return iot.Forbidden.Errorf("%s", last.Answer.Reason)
	}
	return errUnauthenticated
}
