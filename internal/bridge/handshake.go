package bridge

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/transport/certs"
	"github.com/uniomq/unio/internal/transport/client"
)

// A handshakeError is a failed TLS handshake with its cause and its remedy. Package errortext knows
// the form of its text.
type handshakeError struct {
	advice string
	cause  *client.TLSError
}

func (e *handshakeError) Error() string { return e.advice + " (" + e.cause.Error() + ")" }
func (e *handshakeError) Unwrap() error { return e.cause }

// open dials an address of the bridge with a dialer from newDialer. If the TLS handshake fails, it
// finds out why. shown is nil unless the server has shown its certificate.
func (b *settings) open(
	ctx context.Context, d *client.Dialer, a config.BridgeAddress,
) (_ net.Conn, shown *tls.ConnectionState, _ error) {
	if d.TLS != nil {
		check := d.TLS.VerifyConnection
		d.TLS.VerifyConnection = func(s tls.ConnectionState) error {
			shown = &s
			if check == nil {
				return nil
			}
			return check(s)
		}
	}
	nc, err := d.Dial(ctx)
	failed, ok := errors.AsType[*client.TLSError](err)
	if !ok || d.TLS == nil {
		return nc, shown, err
	}
	advice := b.adviceOnChain(ctx, a, err)
	if advice == "" && shown == nil {
		advice = b.adviceOnHello(ctx, *d, err)
	}
	if advice == "" {
		return nil, shown, err
	}
	if b.reach.Confined {
		advice = inPEM.Replace(advice)
	}
	return nil, shown, &handshakeError{advice, failed}
}

// adviceOnChain explains why the bridge has refused the server's certificate, or returns "".
func (b *settings) adviceOnChain(ctx context.Context, a config.BridgeAddress, err error) string {
	if d, found := certs.FindDefect(ctx, b.tlsOptions(a), err); found {
		return d.Cause + ": " + d.Remedy +
			", or put the server's own certificate into bridge_cafile"
	}
	if b.TLS.ByPort && errors.As(err, new(x509.UnknownAuthorityError)) {
		return "the server's certificate is not from a CA of the system: put its CA into " +
			"bridge_cafile"
	}
	return ""
}

// adviceOnHello explains why the server has ended a handshake before it has shown a certificate, or
// returns "". Some servers just close the connection if they share no cipher suite with a client.
func (b *settings) adviceOnHello(ctx context.Context, d client.Dialer, err error) string {
	// crypto/tls does not export the type of the alerts that it receives.
	isRefused := strings.HasSuffix(err.Error(), "remote error: tls: handshake failure") ||
		strings.HasSuffix(err.Error(), "remote error: tls: insufficient security level")
	if isRefused || isClosed(err) {
		if id, found := findSuite(ctx, d); found {
			name, list := certs.ListWith(id)
			return fmt.Sprintf("the server has none of the bridge's cipher suites, but %s: set "+
				"'bridge_ciphers %s'", name, list)
		}
	}
	switch {
	case isRefused:
		return "the server refuses all cipher suites that Unio has, their curves or signatures, or " +
			"the name in address: give it ECDHE, AES-GCM, P-256 and SHA-256, or use a TLS proxy"
	case b.TLS.ByPort && (isClosed(err) || errors.As(err, new(tls.RecordHeaderError))):
		return "the server does not answer with TLS, which is the default on port 8883: if it " +
			"has none, set 'bridge_tls_use_os_certs false'"
	}
	return ""
}

var errSuiteFound = errors.New("the server has chosen a cipher suite")

// findSuite offers a server the cipher suites that d does not, and returns the one that it chooses.
// The handshake ends there, so the server gets neither a certificate nor data.
func findSuite(ctx context.Context, d client.Dialer) (id uint16, found bool) {
	if d.TLS.MinVersion > tls.VersionTLS12 {
		return 0, false
	}
	others := certs.OtherSuites(d.TLS)
	if len(others) == 0 {
		return 0, false
	}
	d.TLS = d.TLS.Clone()
	d.TLS.CipherSuites, d.TLS.MaxVersion = others, tls.VersionTLS12
	d.TLS.InsecureSkipVerify = true // VerifyConnection refuses every server.
	d.TLS.VerifyConnection = func(s tls.ConnectionState) error {
		id = s.CipherSuite
		return errSuiteFound
	}
	_, err := d.Dial(ctx)
	return id, errors.Is(err, errSuiteFound)
}
