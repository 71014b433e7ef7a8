package transport

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/pki"
)

func TestATLSClientHasNoGoroutineBeforeItsHello(t *testing.T) {
	pair, err := pki.Issue(&x509.Certificate{NotAfter: time.Now().Add(time.Hour)}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	key, _ := pair.KeyPEM() // the listener refuses a missing key
	pem := filepath.Join(t.TempDir(), "pem")
	servertest.Write(t, pem, string(pair.CertPEM())+string(key))
	cfg := servertest.Configure(t, "connect_timeout 3600",
		fmt.Sprintf("listener %d 127.0.0.1", testenv.FreePort(t)), "certfile "+pem, "keyfile "+pem)
	address := serving(t, cfg).Addrs()[1].String()
	dial := func() *tls.Conn {
		nc, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = nc.Close() })
		return tls.Client(nc, &tls.Config{InsecureSkipVerify: true})
	}
	silent, last := dial(), dial()
	if err := last.Handshake(); err != nil { // the silent one was accepted before it
		t.Fatal(err)
	}
	testenv.Until(t, "no handshake runs", func() bool { return frames("(*conn).shake(") == 0 })
	if err := silent.Handshake(); err != nil {
		t.Error(err)
	}
}
