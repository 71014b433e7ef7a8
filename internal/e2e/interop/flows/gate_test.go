//go:build e2e && unix

package flows

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/testkit/faultynet"
	"github.com/uniomq/unio/internal/transport/pki"
)

// gate is an HTTP proxy before all targets. It also ends TLS for those that have none themselves.
type gate struct {
	network *faultynet.Proxy // between the broker and the proxy
	tls     *tls.Config      // of servers; it requires a client certificate
	pem     string           // the certificate of all servers and clients, and its key
	secured sync.Map         // by address: true for PostgreSQL, which asks before it begins TLS
	routes  sync.Map         // by address: the one that has taken its place
	tunnels sync.Map         // the address of each connection
}

func (w *world) openGate() {
	made, err := pki.Issue(&x509.Certificate{
		Subject:   pkix.Name{CommonName: "all"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
	}, nil, nil)
	w.must(err)
	key, err := made.KeyPEM()
	w.must(err)
	w.must(os.WriteFile(filepath.Join(w.dir, "cert"), made.CertPEM(), 0o600))
	w.must(os.WriteFile(filepath.Join(w.dir, "key"), key, 0o600))
	w.pem = string(made.CertPEM()) + string(key)
	pair, err := tls.X509KeyPair(made.CertPEM(), key)
	w.must(err)
	w.tls = &tls.Config{
		Certificates: []tls.Certificate{pair}, ClientCAs: x509.NewCertPool(),
		ClientAuth: tls.RequireAndVerifyClientCert,
	}
	w.tls.ClientCAs.AddCert(made.Cert)
	w.network, err = faultynet.Listen(w.serve(w.tunnel))
	w.must(err)
	w.t.Cleanup(w.network.Close)
}

// serve starts a web server, and returns its address.
func (w *world) serve(h http.HandlerFunc) string {
	s := httptest.NewServer(h)
	w.t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

// secure makes the broker need TLS for an address, and returns the address.
func (g *gate) secure(address string) string {
	g.secured.Store(address, false)
	return address
}

// drop ends the connections to an address.
func (g *gate) drop(address string) {
	for c, to := range g.tunnels.Range {
		if to == address {
			_ = c.(net.Conn).Close()
		}
	}
}

func (g *gate) tunnel(rw http.ResponseWriter, r *http.Request) {
	to, _ := g.routes.LoadOrStore(r.Host, r.Host)
	far, err := net.Dial("tcp", to.(string))
	if err != nil {
		rw.WriteHeader(http.StatusBadGateway)
		return
	}
	defer far.Close()
	g.tunnels.Store(far, r.Host)
	defer g.tunnels.Delete(far)
	near, _, err := http.NewResponseController(rw).Hijack()
	if err != nil {
		return
	}
	_, _ = io.WriteString(near, "HTTP/1.1 200 OK\r\n\r\n")
	if asks, secure := g.secured.Load(r.Host); secure {
		if asks.(bool) {
			_, _ = io.CopyN(io.Discard, near, 8)
			_, _ = io.WriteString(near, "S")
		}
		near = tls.Server(near, g.tls)
	}
	go func() {
		_, _ = io.Copy(near, far)
		_ = near.Close()
	}()
	_, _ = io.Copy(far, near)
}
