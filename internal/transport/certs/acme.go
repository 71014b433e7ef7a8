package certs

import (
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/crypto/acme"
	"golang.org/x/crypto/acme/autocert"

	"github.com/uniomq/unio/internal/lib/backoff"
)

// ACME configures how to obtain a certificate by the protocol of RFC 8555. The operator who
// configures it agrees to the authority's terms.
type ACME struct {
	// the domains of the certificates; a client that names no server gets the certificate of the
	// first one
	Domains []string
	Email   string // where the authority sends its messages; may be ""
	// a folder for the account's key and the certificates; created if it is missing, only readable
	// by its owner
	CacheDir string
	// DirectoryURL is the URL of the authority; "" means Let's Encrypt.
	DirectoryURL string
}

func sameACME(a, b *ACME) bool {
	if a == nil || b == nil {
		return a == b
	}
	return slices.Equal(a.Domains, b.Domains) && a.Email == b.Email && a.CacheDir == b.CacheDir &&
		a.DirectoryURL == b.DirectoryURL
}

// acmeManager obtains and renews certificates: in the handshakes that need one, and by the timers
// of autocert.
type acmeManager struct {
	autocert *autocert.Manager
	first    string
}

func newACME(o *ACME) (*acmeManager, error) {
	if o == nil {
		return nil, nil
	}
	switch {
	case len(o.Domains) == 0:
		return nil, errors.New("ACME needs at least one domain")
	case o.CacheDir == "":
		return nil, errors.New(
			"ACME needs a folder for what it obtains: authorities limit how often one may ask")
	}
	for _, d := range o.Domains {
		if !strings.Contains(d, ".") || strings.ContainsAny(d, "*/: ") {
			return nil, fmt.Errorf("ACME: %q is no domain for which a certificate can be had; want for example mqtt.example.org", d)
		}
	}
	return &acmeManager{first: o.Domains[0], autocert: &autocert.Manager{
		Prompt:     autocert.AcceptTOS,
		Cache:      autocert.DirCache(o.CacheDir),
		HostPolicy: autocert.HostWhitelist(o.Domains...),
		Email:      o.Email,
		Client: &acme.Client{
			DirectoryURL: directoryURL(o), UserAgent: "unio", RetryBackoff: retryDelay,
		},
	}}, nil
}

// Limits of retryDelay.
const (
	quickRetries  = 10
	quickDelay    = 10 * time.Millisecond
	maxRetryDelay = 10 * time.Second
)

// retryDelay implements acme.Client.RetryBackoff. The client repeats a request with the status 400
// only if the authority has rejected its nonce. That is routine, and calls for an immediate retry
// (RFC 8555, 6.5). The default would wait for seconds, while a client's handshake runs out of time.
// Other failures get Retry-After or an exponential delay, and up to a second of jitter.
func retryDelay(attempt int, _ *http.Request, answer *http.Response) time.Duration {
	if answer.StatusCode == http.StatusBadRequest && attempt <= quickRetries {
		return quickDelay
	}
	delay := backoff.Delay(time.Second, maxRetryDelay, attempt-1)
	asked := answer.Header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(asked, 10, 31); err == nil {
		delay = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(asked); err == nil {
		delay = time.Until(at)
	}
	return max(delay, quickDelay) + rand.N(time.Second)
}

func directoryURL(o *ACME) string {
	if o.DirectoryURL != "" {
		return o.DirectoryURL
	}
	return autocert.DefaultACMEDirectory
}

// certificate implements tls.Config.GetCertificate. A client that connects to an IP address names
// no server, or names the address, which is not allowed as a name (RFC 6066, 3). Both get the
// certificate of the first domain.
func (m *acmeManager) certificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	if _, err := netip.ParseAddr(hello.ServerName); err == nil || hello.ServerName == "" {
		named := *hello
		named.ServerName = m.first
		hello = &named
	}
	return m.autocert.GetCertificate(hello)
}

// isChallenge reports whether an authority checks a domain in this handshake. For that it offers
// only the protocol of tls-alpn-01 (RFC 8737, 3).
func isChallenge(hello *tls.ClientHelloInfo) bool {
	return len(hello.SupportedProtos) == 1 && hello.SupportedProtos[0] == acme.ALPNProto
}

// challengeConfig returns the configuration for the handshake in which an authority checks a
// domain. It asks for no client certificate. Package tlsconn ends the connection after the
// handshake.
func (m *acmeManager) challengeConfig() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12, NextProtos: []string{acme.ALPNProto},
		GetCertificate:         m.autocert.GetCertificate,
		SessionTicketsDisabled: true,
	}
}
