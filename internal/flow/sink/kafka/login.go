package kafka

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/limits/readlimit"
	"github.com/uniomq/unio/internal/transport/certs"
)

const mechanisms = "plain, scram-sha-256, scram-sha-512 or oauthbearer"

// mechanism returns how the client logs in, or nil if it does not.
func (o *options) mechanism(t sink.Table) sasl.Mechanism {
	if o.SASL == "oauthbearer" {
		if o.Username != "" {
			t.Wrong("username", "expected client_id or a token with oauthbearer")
		}
		return o.bearer(t)
	}
	password := t.Secret("password")
	user, iterations := scram.Auth{User: o.Username, Pass: password}, sink.LimitsOf(t).Iterations
	switch o.SASL {
	case "":
		if o.Username != "" {
			t.Wrong("sasl", "expected "+mechanisms+" for the user")
		}
	case "plain":
		return plain.Auth{User: o.Username, Pass: password}.AsMechanism()
	case "scram-sha-256":
		return boundedSCRAM{user.AsSha256Mechanism(), iterations}
	case "scram-sha-512":
		return boundedSCRAM{user.AsSha512Mechanism(), iterations}
	default:
		t.Wrong("sasl", "expected "+mechanisms+", not %q", o.SASL)
	}
	return nil
}

// bearer returns OAUTHBEARER, with a token that is given, or that a server gives for the client's
// credentials.
func (o *options) bearer(t sink.Table) sasl.Mechanism {
	var b struct {
		URL        string            `toml:"token_url"`
		ClientID   string            `toml:"client_id"`
		Scopes     []string          `toml:"scopes"`
		Extensions map[string]string `toml:"extensions"`
	}
	if !t.Decode(&b) {
		return nil
	}
	given, secret := t.Secret("token"), t.Secret("client_secret")
	token := func(context.Context) (string, error) { return given, nil }
	switch u, err := url.Parse(b.URL); {
	case given != "" && b.URL+b.ClientID+secret == "" && b.Scopes == nil:
		if !t.Reach().Confined && t.Text("token_file") != "" {
			token = fromFile(t.Text("token_file"))
		}
	case given != "" || b.ClientID == "" || secret == "":
		t.Wrong("sasl", "expected either the secret token, or token_url, client_id and the secret "+
			"client_secret")
	case err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.User != nil:
		t.Wrong("token_url", "expected https://HOST[:PORT]/PATH")
	default:
		token = fromServer(o.webClient(t), &clientcredentials.Config{
			TokenURL: b.URL, ClientID: b.ClientID, ClientSecret: secret, Scopes: b.Scopes,
		})
	}
	return oauth.Oauth(func(ctx context.Context) (oauth.Auth, error) {
		text, err := token(ctx)
		if err != nil {
			err = fmt.Errorf("the token for Kafka: %w", sink.WithoutURL(err))
		}
		return oauth.Auth{Token: text, Extensions: b.Extensions}, err
	})
}

// fromFile reads the file for each login, because another program renews the token.
func fromFile(path string) func(context.Context) (string, error) {
	return func(context.Context) (string, error) {
		text, err := files.Read(path, files.MaxSecret)
		return strings.TrimSpace(string(text)), err
	}
}

func fromServer(
	web *http.Client, c *clientcredentials.Config,
) func(context.Context) (string, error) {
	var last atomic.Pointer[oauth2.Token]
	return func(ctx context.Context) (string, error) {
		if token := last.Load(); token.Valid() && !token.Expiry.IsZero() {
			return token.AccessToken, nil
		}
		token, err := c.Token(context.WithValue(ctx, oauth2.HTTPClient, web))
		if err != nil {
			return "", err
		}
		last.Store(token)
		return token.AccessToken, nil
	}
}

// webClient returns the client for token_url. It trusts the system's authorities and the
// connector's CA, and follows no redirect.
func (o *options) webClient(t sink.Table) *http.Client {
	config := certs.ForHost("")
	if o.CA != "" {
		config = certs.TrustingAlso([]byte(o.CA))
	} else if o.CAFile != "" && t.Uses("ca_file", o.CAFile) {
		text, _ := files.Read(o.CAFile, files.MaxText) // TLS.Config reports it
		config = certs.TrustingAlso(text)
	}
	dial, limit := sink.NewDialer(t), sink.LimitsOf(t).Response
	dialBounded := func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return readlimit.NewConn(conn, limit, readlimit.Stream), nil
	}
	return &http.Client{
		Timeout: sink.DialTimeout,
		Transport: &http.Transport{
			DialContext: dialBounded, TLSClientConfig: config, DisableKeepAlives: true,
			DisableCompression: true, MaxResponseHeaderBytes: readlimit.MaxHeader,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error {
			return http.ErrUseLastResponse
		},
	}
}
