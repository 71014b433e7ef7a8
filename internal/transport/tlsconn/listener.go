package tlsconn

import (
	"crypto/tls"
	"net"
)

// Listener accepts connections that speak TLS. Accept does no handshake; the goroutine of the
// connection does it later.
type Listener struct {
	net.Listener
	config *tls.Config
}

// NewListener returns a Listener that accepts from inner. config must have a certificate or a way
// to get one, and must not be changed.
func NewListener(inner net.Listener, config *tls.Config) *Listener {
	return &Listener{inner, config}
}

// Accept returns the next connection, a *Conn.
func (l *Listener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return Server(nc, l.config), nil
}
