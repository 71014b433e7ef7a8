package httpapi

import (
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
	"github.com/uniomq/unio/internal/transport/httpfiles"
	"github.com/uniomq/unio/internal/transport/httpserver"
)

// Default values of [Options], and limits.
const (
	DefaultMaxConnections = 100
	DefaultTimeout        = 10 * time.Second

	MaxBodyBytes = 64 << 10

	// The payloads of smallBodyBytes or more that one address publishes at the same time have at
	// most addressBodyBytes together. A larger one is read alone.
	smallBodyBytes   = 32 << 10
	addressBodyBytes = 4 << 20
)

// Options configure a [Server]. With the zero value, every request is allowed.
type Options struct {
	Listener string // the listener's name, for Authenticator and Authorizer
	// returns what the layers below HTTP know about a client; may be nil
	Identify      func(net.Conn) (*broker.Transport, error)
	Authenticator broker.Authenticator // nil: every client is accepted
	Authorizer    broker.Authorizer    // nil: everything is allowed
	// reports whether an accepted client has proved who it is; nil: no client has
	Vouched func(*broker.Client) bool
	Denied  func(broker.Access) // is called when the Authorizer denies something; may be nil
	Broker  *broker.Broker      // for the paths below /topics/; nil: they are files
	HTTPDir string              // a folder with files to serve; empty for none
	Log     *slog.Logger        // for failed logins and panics; nil: nothing is logged

	// MaxConnections limits the connections that are open at the same time. A new connection takes
	// the place of another one, as package httpserver describes. 0: DefaultMaxConnections.
	MaxConnections int
	// Timeout limits the time for a handshake, for a request, and for a password check, each
	// separately. The whole answer may take twice as long. For a file there is additional time that
	// depends on its size. 0: DefaultTimeout.
	Timeout time.Duration
}

// An Endpoint is a function of the API under one path.
type Endpoint struct {
	// Pattern is a pattern of http.ServeMux with a method and a path below /api/, for example "GET
	// /api/v1/version". GET includes HEAD. Any other method means that the request changes
	// something.
	Pattern string
	Handler http.Handler
	// Public endpoints are also open to clients that have not proved who they are, if the listener
	// and the access rules allow it.
	Public bool
}

// Server is the HTTP API of one listener.
type Server struct {
	o         Options
	mux       *http.ServeMux
	endpoints map[string]Endpoint // by pattern
	csrf      *http.CrossOriginProtection
	server    *httpserver.Server
	bodies    fairpool.Slots // They are bytes, by network.
}

// New returns a server without endpoints. It returns an error if HTTPDir is not a folder that can
// be read.
func New(o Options) (*Server, error) {
	if o.MaxConnections <= 0 {
		o.MaxConnections = DefaultMaxConnections
	}
	if o.Timeout <= 0 {
		o.Timeout = DefaultTimeout
	}
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	if o.HTTPDir != "" {
		if err := (httpfiles.Dir{Path: o.HTTPDir}).Check(); err != nil {
			return nil, err
		}
	}
	s := &Server{
		o: o, mux: http.NewServeMux(), endpoints: map[string]Endpoint{},
		csrf: http.NewCrossOriginProtection(),
	}
	s.bodies.SetLimits(0, addressBodyBytes)
	s.mux.HandleFunc("GET /", s.file)
	s.server = httpserver.New(httpserver.Options{
		Handler: http.HandlerFunc(s.serve), MaxConnections: o.MaxConnections, Timeout: o.Timeout,
	})
	return s, nil
}

// Mount adds endpoints. It must not be called after Serve.
func (s *Server) Mount(endpoints ...Endpoint) {
	for _, e := range endpoints {
		s.endpoints[e.Pattern] = e
		s.mux.Handle(e.Pattern, e.Handler)
	}
}

// Serve accepts connections on l until Close is called or l fails. Close closes l. After Close the
// error is nil.
func (s *Server) Serve(l net.Listener) error { return s.server.Serve(l) }

// Close closes the listener and all connections, and waits for their goroutines. It may be called
// several times.
func (s *Server) Close() { s.server.Close() }
