package transport

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/transport/httpserver"
	"github.com/uniomq/unio/internal/transport/websocket"
)

// A Visitor is an MQTT client that has come through the admin listener, and is treated as if it had
// come to one of the MQTT listeners.
type Visitor struct {
	Listener string // its name
	// End ends the connection, with a cause as for broker.Disconnect. It does not wait.
	End func(cause error)
	// Gone is closed when the connection has ended.
	Gone <-chan struct{}
}

// visitor is the connection of a Visitor.
type visitor struct {
	*websocket.Conn
	http *httpserver.Conn
	once sync.Once
	gone chan struct{}
}

// NetConn returns nil. It hides the TLS of the admin listener: a certificate that counts there says
// nothing about an MQTT client.
func (*visitor) NetConn() net.Conn { return nil }

// Close implements net.Conn.
func (v *visitor) Close() error {
	err := v.Conn.Close()
	v.once.Do(func() {
		_ = v.http.Close() // the same socket; the HTTP server stops counting it
		close(v.gone)
	})
	return err
}

// ErrNoListener is the error for a listener that a Visitor cannot use.
var ErrNoListener = errors.New("clients of MQTT cannot come this way")

// Visit upgrades a request to an admin listener to MQTT over WebSocket. name is that of an MQTT
// listener; empty for the first one. client is the address that the broker sees. The error is
// ErrNoListener, or as for websocket.Upgrade.
func (s *Listening) Visit(
	w http.ResponseWriter, r *http.Request, name string, client net.Addr,
) (*Visitor, error) {
	i := slices.IndexFunc(s.listeners, func(l *openListener) bool {
		return l.api == nil && (name == "" || l.config.Name() == name)
	})
	if i < 0 {
		return nil, fmt.Errorf("%w: there is no MQTT listener %s", ErrNoListener, name)
	}
	l := s.listeners[i]
	if why := needsProof(s.present(l)); why != "" {
		return nil, fmt.Errorf("%w: the listener %s lets in only clients with %s", ErrNoListener,
			l.config.Name(), why)
	}
	c, err := websocket.Upgrade(w, r, client)
	if err != nil {
		return nil, err
	}
	v := &visitor{Conn: c, http: httpserver.ConnOf(r.Context()), gone: make(chan struct{})}
	return &Visitor{l.config.Name(), s.o.Broker.ServeConn(l, v), v.gone}, nil
}

// present returns the settings of a listener that are in force.
func (s *Listening) present(l *openListener) *config.Listener {
	if l.layers != nil {
		return l.layers.config.Load()
	}
	return &l.config
}

// needsProof returns what a client of a listener must prove before it speaks MQTT; "" for nothing.
func needsProof(l *config.Listener) string {
	switch {
	case l.TLS.RequireCertificate:
		return "a certificate"
	case l.TLS.PSKHint != "":
		return "a pre-shared key"
	case l.ProxyRequireTLS:
		return "TLS at a load balancer"
	}
	return ""
}
