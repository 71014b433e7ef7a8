// Package httpserver is what the HTTP servers of a broker have in common: how many connections
// there may be, how long each step may take, and the handshake of the layers below HTTP.
//
// If there are too many connections, the server closes one that has not proved anything yet, of the
// address that has most of them. So connections that only stay open keep nobody out, and neither
// does a flood from one address. A handler calls [Keep] when it has accepted who sent a request,
// or [KeepFor] if those who are accepted must share the connections, too.
//
// Serve runs in the caller's goroutine. net/http starts one for each connection. Close waits for
// all of them.
package httpserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"
)

// MaxHeaderBytes limits the request line and the headers together; net/http adds 4 KiB.
// IdleTimeout is the longest time between two requests.
const (
	MaxHeaderBytes = 16 << 10
	IdleTimeout    = time.Minute
)

// Options configure a [Server].
type Options struct {
	Handler http.Handler
	// MaxConnections limits the connections that are open at the same time.
	MaxConnections int
	// Timeout limits the time for a handshake and for a request, each separately. An answer may
	// take twice as long, unless the handler extends it with http.ResponseController.
	Timeout time.Duration
	// MaxHeaderBytes replaces the constant of this name, unless it is 0.
	MaxHeaderBytes int
}

// Server is an HTTP server for one listener or several.
type Server struct {
	o      Options
	server http.Server

	mu       sync.Mutex
	open     []*Conn // the oldest first; mu guards it
	setAside int     // This is how many of open SetAside has marked; mu guards it.
	wg       sync.WaitGroup
	close    sync.Once
}

// New returns a server.
func New(o Options) *Server {
	s := &Server{o: o}
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	s.server = http.Server{
		Handler:                      http.HandlerFunc(s.handle),
		Protocols:                    protocols,
		DisableGeneralOptionsHandler: true,
		ReadTimeout:                  o.Timeout,
		WriteTimeout:                 2 * o.Timeout,
		IdleTimeout:                  IdleTimeout,
		MaxHeaderBytes:               cmp.Or(o.MaxHeaderBytes, MaxHeaderBytes),
		ConnState:                    s.stateChanged,
		ConnContext: func(ctx context.Context, nc net.Conn) context.Context {
			return context.WithValue(ctx, connKey{}, nc)
		},
		// clients could fill the log with it; the handlers log panics
		ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError),
	}
	return s
}

// Serve accepts connections on l until Close is called or l fails. Close closes l. After Close the
// error is nil.
func (s *Server) Serve(l net.Listener) error {
	err := s.server.Serve(limitedListener{l, s})
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return fmt.Errorf("HTTP server: %w", err)
}

// Close closes the listeners and all connections, and waits for their goroutines. It may be called
// several times. A connection that a handler has taken (http.Hijacker) belongs to the handler, but
// Close waits for the handler, too.
func (s *Server) Close() {
	s.close.Do(func() { _ = s.server.Close() }) // an error of the listener no longer matters
	s.wg.Wait()
}

// handle calls the handler.
func (s *Server) handle(w http.ResponseWriter, r *http.Request) {
	defer func() {
		if ConnOf(r.Context()).taken {
			s.wg.Done()
		}
	}()
	s.o.Handler.ServeHTTP(w, r)
	if c := ConnOf(r.Context()); !c.taken {
		// net/http sends a short answer only now. If slow work had used up the time for it, the
		// client would not learn that its change was made.
		_ = c.SetWriteDeadline(time.Now().Add(s.o.Timeout)) // It fails if the client has left.
	}
}

// stateChanged counts net/http's goroutines. Each connection has one from StateNew to StateClosed.
// If a handler takes the connection (http.Hijacker), net/http does not report StateClosed, and the
// goroutine ends with the handler.
func (s *Server) stateChanged(nc net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		s.wg.Add(1)
	case http.StateClosed:
		s.wg.Done()
	case http.StateHijacked:
		nc.(*Conn).taken = true
	case http.StateActive, http.StateIdle:
		nc.(*Conn).setIdle(state == http.StateIdle)
	}
}
