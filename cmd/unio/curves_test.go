package main

import (
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestOutgoingTLSPrefersX25519ToP384(t *testing.T) {
	t.Parallel()
	offers := make(chan []tls.CurveID, 1)
	config := &tls.Config{
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			offers <- hello.SupportedCurves
			return nil, errors.New("the server only reads the offer")
		},
	}
	listener := testenv.Listen(t)
	go func() {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer func() { _ = conn.Close() }()
		_ = tls.Server(conn, config).HandshakeContext(t.Context())
	}()
	host, port, err := net.SplitHostPort(listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	clitest.Run(t, "pub", "-h", host, "-p", port, "--tls-use-os-certs", "-t", "a", "-n")

	curves := testenv.Receive(t, offers)
	x25519, p384 := slices.Index(curves, tls.X25519), slices.Index(curves, tls.CurveP384)
	if x25519 < 0 || p384 < x25519 {
		t.Errorf("the client offers %v, want X25519 before P-384", curves)
	}
}
