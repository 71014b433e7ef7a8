package websocket

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/stack"
	"github.com/uniomq/unio/internal/transport/httpfiles"
)

// Defaults of [Options].
const (
	DefaultMaxFrame         = 256 << 20 // the largest packet of MQTT, rounded up
	DefaultMaxHeaderBytes   = 16 << 10
	DefaultHandshakeTimeout = 10 * time.Second
)

// Options configures a [Listener]. The zero value is valid.
type Options struct {
	// Signatures keeps the signature of a request that has one in its query (SigV4). It also
	// accepts the long Sec-WebSocket-Key of AWS's first device SDK for Python.
	Signatures bool
	// Origins are the allowed values of the Origin header (websockets_origin), compared exactly. If
	// it is empty, any value is allowed, and no value. Otherwise a connection whose request has
	// another Origin or none is closed without an answer.
	Origins []string
	// HTTPDir is a folder whose files are served to requests that do not ask for an upgrade
	// (http_dir). Empty: no files are served.
	HTTPDir string
	// MaxFrame is the longest payload of a data frame that a client may announce, in bytes. A frame
	// may carry several packets, so MaxFrame should be well above the limit for packets. 0:
	// DefaultMaxFrame.
	MaxFrame int64
	// MaxHeaderBytes limits the request line and the headers of a request together; net/http adds 4
	// KiB. 0: DefaultMaxHeaderBytes.
	MaxHeaderBytes int
	// HandshakeTimeout limits the time from accepting a connection to the answer to its upgrade
	// request. This includes the handshakes of the layers below. If the client sends other requests
	// first, the limit applies to each request, to each answer, and to the time between two
	// requests. [Conn.Began] returns when the time of an upgraded connection began. 0:
	// DefaultHandshakeTimeout.
	HandshakeTimeout time.Duration
	// Proxies are the proxies that are trusted to say the client's address in X-Forwarded-For. If
	// there are any, a connection without an IP address, which is one over a Unix socket, is
	// trusted, too. Empty: the header is ignored.
	Proxies []netip.Prefix
	// UntrustedProxy is called the first time that X-Forwarded-For comes from an address outside of
	// Proxies. It may be a proxy that the operator has forgotten to configure. May be nil.
	UntrustedProxy func(peer net.Addr)
	// Refused is called for each connection that ends without an upgrade because of what the client
	// sent or failed to send. Several goroutines may call it at the same time. May be nil.
	Refused func(client net.Addr, cause error)
}

// Listener is a net.Listener whose connections are [*Conn].
type Listener struct {
	inner         net.Listener
	o             Options
	server        http.Server
	upgraded      chan *Conn
	close         sync.Once
	untrustedOnce sync.Once       // calls UntrustedProxy
	requests      chan accepted   // for server
	ctx           context.Context // ended by Close
	cancel        context.CancelFunc
	ended         chan struct{} // closed when net/http has stopped accepting; err is set before
	err           error         // why net/http has stopped accepting
	// the accepting goroutines, and those of connections
	wg       sync.WaitGroup
	greeters stack.Workers[greeting] // the goroutine of accept waits for them
}

var _ net.Listener = (*Listener)(nil)

// New starts to accept connections on inner. The Listener then owns inner. If HTTPDir is not a
// folder that can be read, New returns an error and leaves inner open.
func New(inner net.Listener, o Options) (*Listener, error) {
	if o.MaxFrame <= 0 {
		o.MaxFrame = DefaultMaxFrame
	}
	if o.MaxHeaderBytes <= 0 {
		o.MaxHeaderBytes = DefaultMaxHeaderBytes
	}
	if o.HandshakeTimeout <= 0 {
		o.HandshakeTimeout = DefaultHandshakeTimeout
	}
	if o.HTTPDir != "" {
		if err := (httpfiles.Dir{Path: o.HTTPDir}).Check(); err != nil {
			return nil, err
		}
	}
	l := &Listener{
		inner: inner, o: o,
		upgraded: make(chan *Conn), requests: make(chan accepted), ended: make(chan struct{}),
	}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true) // RFC 8441, WebSocket over HTTP/2, is not offered
	l.server = http.Server{
		Handler:                      http.HandlerFunc(l.serve),
		Protocols:                    protocols,
		DisableGeneralOptionsHandler: true,
		ReadTimeout:                  o.HandshakeTimeout,
		WriteTimeout:                 o.HandshakeTimeout,
		IdleTimeout:                  o.HandshakeTimeout,
		MaxHeaderBytes:               o.MaxHeaderBytes,
		ConnState:                    l.stateChanged,
		ConnContext: func(ctx context.Context, nc net.Conn) context.Context {
			return context.WithValue(ctx, connKey{}, nc)
		},
		// Refused reports the errors that matter
		ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError),
	}
	l.wg.Go(l.accept)
	l.wg.Go(func() {
		l.err = l.server.Serve(httpListener{l})
		if errors.Is(l.err, http.ErrServerClosed) {
			l.err = net.ErrClosed
		}
		close(l.ended)
	})
	return l, nil
}

// connKey is the context key of a request's *httpConn.
type connKey struct{}

// Accept returns the next upgraded connection, a *Conn. After Close the error is net.ErrClosed. If
// the underlying listener fails, Accept returns its error.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.upgraded:
		return c, nil
	case <-l.ctx.Done():
		return nil, &net.OpError{
			Op: "accept", Net: l.Addr().Network(), Addr: l.Addr(), Err: net.ErrClosed,
		}
	case <-l.ended:
		return nil, fmt.Errorf("accept: %w", l.err)
	}
}

// Addr returns the address of the underlying listener.
func (l *Listener) Addr() net.Addr { return l.inner.Addr() }

// Close closes the underlying listener and every connection that Accept has not returned, and waits
// for their goroutines.
func (l *Listener) Close() error {
	err := error(&net.OpError{
		Op: "close", Net: l.Addr().Network(), Addr: l.Addr(), Err: net.ErrClosed,
	})
	l.close.Do(func() {
		l.cancel()
		err = l.inner.Close()
		_ = l.server.Close() // closes inner again
	})
	l.wg.Wait()
	return err
}

// stateChanged counts net/http's goroutines for connections. net/http reports StateNew before it
// starts a goroutine, and StateClosed as the last thing in it. The goroutine of an upgraded
// connection reports no StateClosed; it is counted until serve returns.
func (l *Listener) stateChanged(nc net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		l.wg.Add(1)
	case http.StateIdle:
		nc.(*httpConn).idle = true
	case http.StateClosed:
		defer l.wg.Done()
		l.report(nc.(*httpConn))
	default:
	}
}

func (l *Listener) refused(client net.Addr, cause error) {
	select {
	case <-l.ctx.Done(): // the listener has ended the connection, not the client
	default:
		if l.o.Refused != nil {
			l.o.Refused(client, cause)
		}
	}
}

// report reports a connection that has ended without a request.
func (l *Listener) report(hc *httpConn) {
	if cause := hc.failure(); cause != nil {
		l.refused(hc.RemoteAddr(), cause)
	}
}
