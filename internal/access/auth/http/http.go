package http

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/failover"
	"github.com/uniomq/unio/internal/lib/limits/readlimit"
	"github.com/uniomq/unio/internal/transport/certs"
)

// Name is the backend's name in auth_chain.
const Name = "http"

// Options name the web server and describe the request.
type Options struct {
	URL string // may be empty with ACLURL
	// ACLURL decides about single requests, except those of users that SuperuserURL allows.
	ACLURL, SuperuserURL string
	// GoAuth is a response mode of mosquitto-go-auth: status, json or text. It may be empty.
	GoAuth string
	Compat Compat
	// Insecure accepts every certificate of the server.
	Insecure bool
	// CA holds PEM certificates of the authorities that may sign the server's certificate. nil
	// means those of the system.
	CA     []byte
	Header http.Header // additional headers of each request
	Get    bool        // send a GET with the fields in the query
	Form   bool        // without Get: send the fields as a form instead of JSON
	Fields [][2]string // name and template of each field; nil means DefaultFields
	// ACLFields are the same for ACLURL; nil means the fields of both EMQX and go-auth.
	ACLFields [][2]string
	// StatusOnly means that the status code is the answer: 200 and 204 allow, 401 and 403 deny, and
	// 404 means an unknown client.
	StatusOnly bool
	// SkipAnonymous means that the server is not asked about clients without a user name.
	SkipAnonymous bool
	// Connections is the maximum number of connections to the server; 0 means DefaultConnections.
	Connections int
}

// DefaultFields are the default of Options.Fields.
var DefaultFields = [][2]string{
	{"username", "%u"}, {"password", "%p"}, {"clientid", "%c"}, {"address", "%a"},
}

// DefaultConnections is the default maximum number of connections to the server.
const DefaultConnections = 32

const formType = "application/x-www-form-urlencoded"

// maxBody is the maximum length of an answer, in bytes.
const maxBody = 256 << 10

// Backend asks a web server.
type Backend struct {
	o      Options
	client *http.Client
	// Each endpoint is nil without its URL.
	login, access, superuser *endpoint
}

// loginLetters are the placeholders of a login.
const loginLetters = "p" + auth.ClientLetters

var (
	_ auth.Bounded   = (*Backend)(nil)
	_ auth.Validator = (*Backend)(nil)
)

// New returns a Backend. It does not connect to the server yet.
func New(o Options) (*Backend, error) {
	b := &Backend{o: o}
	if err := b.parseEndpoints(); err != nil {
		return nil, err
	}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, ForceAttemptHTTP2: true,
		DialContext:     new(failover.Dialer).DialContext,
		IdleConnTimeout: 90 * time.Second, MaxResponseHeaderBytes: readlimit.MaxHeader,
		MaxConnsPerHost: b.Connections(), TLSHandshakeTimeout: 10 * time.Second,
	}
	transport.MaxIdleConnsPerHost = transport.MaxConnsPerHost
	var err error
	if transport.TLSClientConfig, err = certs.Trusting(o.CA); err != nil {
		return nil, err
	}
	if o.Insecure {
		transport.TLSClientConfig.InsecureSkipVerify = true
	}
	b.client = &http.Client{
		Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error {
			return http.ErrUseLastResponse // a redirect must not send passwords to another server
		},
	}
	return b, nil
}

func (b *Backend) parseEndpoints() error {
	o := b.o
	if o.URL+o.ACLURL == "" {
		return errors.New("expected a URL https://HOST/PATH")
	}
	if o.Fields == nil {
		o.Fields = DefaultFields
	}
	headers, err := parseHeaders(o.Header)
	if err != nil {
		return auth.InOption("auth_http_header_file", err)
	}
	if o.Compat.Bearer {
		bearer, _ := auth.ParseTemplate("Bearer %u", "u") // This template is valid.
		headers = append(headers, field{"Authorization", bearer})
	}
	laterHeaders := slices.DeleteFunc(slices.Clone(headers), // only the login has the password
		func(h field) bool { return h.value.Has('p') })
	for _, e := range []struct {
		to                   **endpoint
		option, url, letters string
		fields               [][2]string
		headers              []field
	}{
		{&b.login, "auth_http", o.URL, loginLetters, o.Fields, headers},
		{&b.access, "auth_http_acl", o.ACLURL, auth.RequestLetters, o.ACLFields, laterHeaders},
		{&b.superuser, "auth_http_superuser", o.SuperuserURL, auth.ACLLetters, nil, laterHeaders},
	} {
		fields, err := parseFields(e.fields, e.letters)
		if err != nil {
			return auth.InOption(e.option+"_field", err)
		}
		parsed, err := parseEndpoint(e.url, e.letters)
		if err != nil {
			return auth.InOption(e.option+"_url", err)
		}
		if parsed != nil {
			parsed.fields, parsed.headers = fields, e.headers
			*e.to = parsed
		}
	}
	return nil
}

// Close closes idle connections.
func (b *Backend) Close() error {
	b.client.CloseIdleConnections()
	return nil
}

// Name returns Name.
func (*Backend) Name() string { return Name }

// Connections implements auth.Bounded.
func (b *Backend) Connections() int { return cmp.Or(max(b.o.Connections, 0), DefaultConnections) }

// Valid reports whether this backend, with the same options, accepted the client. The server cannot
// be asked again, because the password is not known any more.
func (b *Backend) Valid(_ *broker.Client, proof any) bool { return proof == b }

// FindUser implements auth.Directory. A server answers only about a name with its password.
func (b *Backend) FindUser(context.Context, *broker.Client) (bool, error) {
	if b.o.URL == "" {
		return false, nil
	}
	return false, auth.ErrNoDirectory
}

// Check asks the server.
func (b *Backend) Check(ctx context.Context, r *auth.Request) (auth.Answer, error) {
	if b.o.URL == "" {
		return auth.Unknown("it has only ACLs"), nil
	}
	if b.o.SkipAnonymous && !r.Client.HasUsername {
		return auth.Unknown("no user name"), nil
	}
	if !b.o.Get && !b.o.Form && !utf8.Valid(r.Password) {
		return auth.Denied("the password is not UTF-8, which JSON cannot carry as it is"), nil
	}
	v := auth.ValuesOf(r.Client, r.Password)
	a, err := b.ask(ctx, b.login, v, withTenant(r.Client, b.login.object(v)))
	if a.Verdict == auth.Allow {
		a.Proof = b
	}
	return a, err
}

// withTenant adds the tenant of a client that has one to the fields of a request.
func withTenant(c *broker.Client, fields map[string]any) map[string]any {
	if _, taken := fields[auth.TenantsName]; c.Tenant != nil && !taken {
		fields[auth.TenantsName] = c.Tenant.Name
	}
	return fields
}

// ask sends a request and reads the answer.
func (b *Backend) ask(
	ctx context.Context, to *endpoint, v auth.Values, fields map[string]any,
) (auth.Answer, error) {
	token, valid := b.reduce(to, v.Client, fields)
	if !valid {
		return auth.Unknown("the user name is no valid token"), nil
	}
	req, err := b.request(ctx, to, v, fields)
	if errors.Is(err, errUnsendable) {
		return auth.Denied(err.Error()), nil
	}
	if err != nil {
		return auth.Answer{}, plain(err)
	}
	res, err := b.client.Do(req)
	if err != nil {
		return auth.Answer{}, plain(err)
	}
	defer res.Body.Close()
	// Read all of it, so that the connection can be used again.
	body, err := io.ReadAll(io.LimitReader(res.Body, maxBody+1))
	if err != nil {
		return auth.Answer{}, plain(err)
	}
	switch {
	case b.o.GoAuth != "":
		a, err := b.goAuthAnswer(res.StatusCode, body)
		a.Expires = token.Expires
		return a, err
	case res.StatusCode == http.StatusNoContent && to != b.superuser: // as in EMQX
		return auth.Answer{Verdict: auth.Allow, Reason: "status 204"}, nil
	}
	return b.answer(v.Client, res, body)
}

// plain removes the URL from an error, because the URL may hold a password.
func plain(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		return u.Err
	}
	return err
}

func (b *Backend) request(
	ctx context.Context, e *endpoint, v auth.Values, object map[string]any,
) (*http.Request, error) {
	to, err := e.url(v)
	if err != nil {
		return nil, err
	}
	form := url.Values{}
	for name, value := range object {
		form.Set(name, fmt.Sprint(value))
	}
	method, kind := http.MethodPost, "application/json"
	var body []byte
	switch {
	case b.o.Get:
		method, kind = http.MethodGet, ""
		separator := "?"
		if strings.Contains(to, "?") {
			separator = "&"
		}
		to += separator + form.Encode()
	case b.o.Form:
		kind, body = formType, []byte(form.Encode())
	default:
		if body, err = json.Marshal(object); err != nil {
			return nil, err
		}
	}
	method = cmp.Or(b.o.Compat.Method, method)
	req, err := http.NewRequestWithContext(ctx, method, to, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if req.Header, err = e.header(v); err != nil {
		return nil, err
	}
	if kind != "" {
		req.Header.Set("Content-Type", kind)
	}
	if !b.o.StatusOnly && b.o.GoAuth == "" {
		req.Header.Set("Accept", "application/json")
	}
	return req, nil
}

// answer converts the server's response.
func (b *Backend) answer(c *broker.Client, res *http.Response, body []byte) (auth.Answer, error) {
	switch {
	case res.StatusCode == http.StatusUnauthorized, res.StatusCode == http.StatusForbidden:
		return auth.Denied(fmt.Sprintf("status %d", res.StatusCode)), nil
	case b.o.StatusOnly && res.StatusCode == http.StatusNotFound:
		return auth.Unknown("status 404"), nil
	case b.o.StatusOnly &&
		(res.StatusCode == http.StatusOK || res.StatusCode == http.StatusNoContent):
		return auth.Answer{
			Verdict: auth.Allow, Reason: fmt.Sprintf("status %d", res.StatusCode),
		}, nil
	case res.StatusCode != http.StatusOK || b.o.StatusOnly:
		return auth.Answer{}, fmt.Errorf("status %d is no answer", res.StatusCode)
	}
	if len(body) > maxBody {
		return auth.Answer{}, fmt.Errorf("expected an answer of at most %d bytes", maxBody)
	}
	r, err := decodeReply(res.Header.Get("Content-Type"), body)
	if err != nil {
		return auth.Answer{}, err
	}
	return r.answer(c)
}
