package sink

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/lib/limits/readlimit"
	"github.com/uniomq/unio/internal/transport/certs"
)

// TLS are the options of connectors about TLS. A connector embeds it in its own options.
type TLS struct {
	CA       string `toml:"ca"` // certificates as PEM, for connectors that may read no file
	CAFile   string `toml:"ca_file"`
	CertFile string `toml:"cert_file"`
	KeyFile  string `toml:"key_file"`
	Insecure bool   `toml:"insecure"` // any name in the certificate
}

// Config returns the configuration of TLS. It returns nil after a mistake.
func (o *TLS) Config(t Table) *tls.Config {
	if !t.Uses("ca_file", o.CAFile) || !t.Uses("cert_file", o.CertFile) ||
		!t.Uses("key_file", o.KeyFile) {
		return nil
	}
	client := certs.ClientOptions{
		Options: certs.Options{CAFile: o.CAFile, CertFile: o.CertFile, KeyFile: o.KeyFile},
		AnyName: o.Insecure,
	}
	if o.CA != "" {
		text := strings.TrimPrefix(o.CA, "\ufeff")
		switch {
		case o.CAFile != "":
			t.Wrong("ca", "expected either ca or ca_file")
			return nil
		case strings.Contains(text, "PRIVATE KEY-----"):
			t.Wrong("ca", "expected only certificates, and no private key")
			return nil
		case !x509.NewCertPool().AppendCertsFromPEM([]byte(text)):
			t.Wrong("ca", "expected a certificate that begins with -----BEGIN CERTIFICATE-----")
			return nil
		}
		const name = "the key ca"
		client.CAFile, client.Texts = name, map[string]string{name: text}
	}
	config, _, err := certs.ClientConfig(context.Background(), client)
	if err != nil {
		t.Wrong(o.caKey(), "%v", err)
		return nil
	}
	return config
}

// caKey returns the key that has the CA.
func (o *TLS) caKey() string {
	if o.CA != "" {
		return "ca"
	}
	return "ca_file"
}

// HasCertificates reports whether the options have a CA, a certificate or a key. Then the connector
// must not work without TLS.
func (o *TLS) HasCertificates() bool { return o.CA+o.CAFile+o.CertFile+o.KeyFile != "" }

// CheckScheme reports a URL whose scheme says that the files would not be used. secure is the
// scheme with TLS.
func (o *TLS) CheckScheme(t Table, u *url.URL, secure string) {
	if o.HasCertificates() && u.Scheme != secure {
		t.Wrong("url", "expected %s://, or no %s, cert_file and key_file: "+
			"%s:// is not encrypted", secure, o.caKey(), u.Scheme)
	}
}

// For returns the configuration of TLS for a server, or nil for none. TLS is used if on says so, if
// the options have certificates, or if a parameter of the URL asks for it.
func (o *TLS) For(t Table, u *url.URL, on bool) *tls.Config {
	verify, encrypt := on || o.HasCertificates(), false
	for name, values := range u.Query() {
		if !aboutTLS.MatchString(name) {
			continue
		}
		mode := strings.ToLower(name + "=" + values[0])
		switch {
		case len(values) == 1 && withoutTLS.MatchString(mode):
		case len(values) == 1 && unverifiedTLS.MatchString(mode):
			encrypt = true
		case len(values) == 1 && verifiedTLS.MatchString(mode):
			verify = true
		default:
			t.Wrong("url", "expected tls=true, tls=skip-verify or tls=false, not %s=%s",
				name, values[0])
		}
	}
	if !verify && !encrypt {
		return nil
	}
	config := o.Config(t)
	if config != nil {
		config.ServerName = u.Hostname()
		config.InsecureSkipVerify = config.InsecureSkipVerify || !verify
	}
	return config
}

// The parameters by which the URLs of common drivers ask for TLS.
const tlsParameter = `^(tls|ssl|usessl|ssl[-_]?mode)=`

var (
	aboutTLS      = lazyregexp.New(`(?i)tls|ssl`)
	withoutTLS    = lazyregexp.New(tlsParameter + `(false|0|disabled?)$`)
	unverifiedTLS = lazyregexp.New(tlsParameter + `(skip-verify|required?)$`)
	verifiedTLS   = lazyregexp.New(tlsParameter + `(true|1|verify[-_](ca|full|identity))$`)
)

// Client is the HTTP client of a connector. It follows no redirect, because that could lead
// anywhere, with the password.
type Client struct {
	transport *http.Transport
	limits    Limits
	slots     Slots
}

// NewClient returns the Client of a connector.
func NewClient(t Table, o *TLS) Client {
	limits := LimitsOf(t)
	transport := &http.Transport{
		DialContext: NewDialer(t), TLSClientConfig: o.Config(t), ForceAttemptHTTP2: true,
		IdleConnTimeout: 90 * time.Second, TLSHandshakeTimeout: DialTimeout,
		MaxIdleConnsPerHost:    limits.Connections(64), // an action has at most as many workers
		MaxResponseHeaderBytes: readlimit.MaxHeader,
	}
	if limits.OfTenant {
		transport.MaxResponseHeaderBytes = tenantHeader
		transport.MaxConnsPerHost = TenantSends
		transport.HTTP2 = &http.HTTP2Config{
			MaxReadFrameSize: tenantHeader, MaxReceiveBufferPerStream: int(limits.Response),
		}
	}
	return Client{transport, limits, limits.NewSlots()}
}

// tenantHeader is the limit for the header of a response to a tenant's connector, in bytes.
const tenantHeader = 16 << 10

// Close ends the connections that no request uses.
func (c Client) Close() { c.transport.CloseIdleConnections() }

// Connect opens and closes a connection, and sends no request: a webhook may act on any.
func (c Client) Connect(ctx context.Context, u *url.URL) error {
	dial, port := Dialer(c.transport.DialContext), "80"
	if u.Scheme == "https" {
		dial, port = dial.WithTLS(c.transport.TLSClientConfig), "443"
	}
	conn, err := dial(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port)))
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	return err
}

// maxAnswer is how much of an answer is read, in bytes.
const maxAnswer = 4 << 20

// Answer is what a web server has answered.
type Answer struct {
	Status int
	Body   []byte
	Pause  time.Duration // that Retry-After asks for
}

// Do sends a request, and reads the answer.
func (c Client) Do(req *http.Request) (Answer, error) {
	if err := c.slots.Acquire(req.Context()); err != nil {
		return Answer{}, err
	}
	defer c.slots.Release()
	res, err := c.transport.RoundTrip(req)
	if err != nil {
		return Answer{}, err
	}
	a := Answer{Status: res.StatusCode, Pause: retryAfter(res.Header)}
	// The response to a batch may have a status for each of its records.
	limit := min(maxAnswer, 2*c.limits.Response+4*req.ContentLength)
	a.Body, err = io.ReadAll(io.LimitReader(res.Body, limit))
	_ = res.Body.Close() // it was read
	if a.Status >= 500 || a.Status == http.StatusForbidden ||
		a.Status == http.StatusMisdirectedRequest {
		c.Close() // after a failover the name leads to another server
	}
	return a, err
}

// retryAfter reads Retry-After, which has seconds or a date (RFC 9110, 10.2.3).
func retryAfter(h http.Header) time.Duration {
	text := h.Get("Retry-After")
	if at, err := http.ParseTime(text); err == nil {
		now, err := http.ParseTime(h.Get("Date")) // the clocks may differ
		if err != nil {
			now = time.Now()
		}
		return max(at.Sub(now), 0)
	}
	seconds, _ := strconv.ParseUint(text, 10, 32) // 0 for no number, the most for too large a one
	return time.Duration(seconds) * time.Second
}

// Err returns nil for a success. Else it returns a plain error, with the pause.
func (a Answer) Err() error {
	if a.Status >= 200 && a.Status < 300 {
		return nil
	}
	text := strings.Join(strings.Fields(string(a.Body[:min(len(a.Body), 4096)])), " ")
	err := fmt.Errorf("the server responded %d %s: %s", a.Status, http.StatusText(a.Status), text)
	if a.Pause > 0 {
		return Throttled(err, a.Pause)
	}
	return err
}

// Unavailable reports whether the answer says that the server takes nothing for now.
func (a Answer) Unavailable() bool {
	switch a.Status {
	case http.StatusRequestTimeout, http.StatusMisdirectedRequest, http.StatusTooEarly,
		http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable,
		http.StatusGatewayTimeout, http.StatusInsufficientStorage:
		return true
	}
	return false
}

// WithoutURL removes the URL from an error, because it may have a secret.
func WithoutURL(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		return u.Err
	}
	return err
}
