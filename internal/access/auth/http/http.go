package http

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/bounded"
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
	// CA holds PEM certificates of the authorities that may sign the server's certificate. nil
	// means those of the system.
	CA     []byte
	Header http.Header // additional headers of each request
	Get    bool        // send a GET with the fields in the query
	Form   bool        // without Get: send the fields as a form instead of JSON
	Fields [][2]string // name and template of each field; nil means DefaultFields
	// StatusOnly means that the status code is the answer: 200 and 204 allow, 401 and 403 deny, and
	// 404 means an unknown client.
	StatusOnly bool
	// Connections is the maximum number of connections to the server; 0 means DefaultConnections.
	Connections int
}

// DefaultFields are the default of Options.Fields.
var DefaultFields = [][2]string{
	{"username", "%u"}, {"password", "%p"}, {"clientid", "%c"}, {"address", "%a"},
}

// DefaultConnections is the default maximum number of connections to the server.
const DefaultConnections = 32

// maxBody is the maximum length of an answer, in bytes.
const maxBody = 256 << 10

// Backend asks a web server.
type Backend struct {
	o      Options
	fields []field
	client *http.Client
}

type field struct {
	name  string
	value *auth.Template
}

var (
	_ auth.Bounded   = (*Backend)(nil)
	_ auth.Validator = (*Backend)(nil)
)

// New returns a Backend. It does not connect to the server yet.
func New(o Options) (*Backend, error) {
	first := cmp.Or(o.URL, o.ACLURL)
	for _, text := range []string{first, o.ACLURL, o.SuperuserURL} {
		u, err := url.Parse(cmp.Or(text, first))
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" ||
			u.User != nil {
			return nil, errors.New("expected a URL https://HOST/PATH; a password for it has its place in auth_http_header_file")
		}
	}
	b := &Backend{o: o}
	if o.Fields == nil {
		o.Fields = DefaultFields
	}
	for _, f := range o.Fields {
		t, err := auth.ParseTemplate(f[1], "upcat")
		if err != nil {
			return nil, err
		}
		b.fields = append(b.fields, field{f[0], t})
	}
	transport := &http.Transport{
		Proxy: http.ProxyFromEnvironment, ForceAttemptHTTP2: true,
		IdleConnTimeout: 90 * time.Second, MaxResponseHeaderBytes: bounded.MaxHeader,
		MaxConnsPerHost: b.Connections(), TLSHandshakeTimeout: 10 * time.Second,
	}
	transport.MaxIdleConnsPerHost = transport.MaxConnsPerHost
	var err error
	if transport.TLSClientConfig, err = certs.Trusting(o.CA); err != nil {
		return nil, err
	}
	b.client = &http.Client{
		Transport: transport, CheckRedirect: func(*http.Request, []*http.Request) error {
			return http.ErrUseLastResponse // a redirect must not send passwords to another server
		},
	}
	return b, nil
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

// Check asks the server.
func (b *Backend) Check(ctx context.Context, r *auth.Request) (auth.Answer, error) {
	if b.o.URL == "" {
		return auth.Unknown("it has only ACLs"), nil
	}
	if !b.o.Get && !b.o.Form && !utf8.Valid(r.Password) {
		return auth.Denied("the password is not UTF-8, which JSON cannot carry as it is"), nil
	}
	fields := map[string]any{}
	for _, f := range b.fields {
		fields[f.name] = f.value.Expand(func(letter byte) string {
			return auth.ValueOf(letter, r.Client, r.Password)
		})
	}
	a, err := b.ask(ctx, b.o.URL, withTenant(r.Client, fields))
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
func (b *Backend) ask(ctx context.Context, to string, fields map[string]any) (auth.Answer, error) {
	req, err := b.request(ctx, to, fields)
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
		return goAuthAnswer(b.o.GoAuth, res.StatusCode, body)
	case res.StatusCode == http.StatusNoContent && fields["acc"] != nil && to == b.o.ACLURL:
		return auth.Answer{Verdict: auth.Allow}, nil // as in EMQX
	}
	return b.answer(res, body)
}

// plain removes the URL from an error, because the URL may hold a password.
func plain(err error) error {
	if u, ok := errors.AsType[*url.Error](err); ok {
		return u.Err
	}
	return err
}

func (b *Backend) request(
	ctx context.Context, to string, object map[string]any,
) (*http.Request, error) {
	form := url.Values{}
	for name, v := range object {
		form.Set(name, fmt.Sprint(v))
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
		kind, body = "application/x-www-form-urlencoded", []byte(form.Encode())
	default:
		var err error
		if body, err = json.Marshal(object); err != nil {
			return nil, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, to, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, b.o.Header)
	if kind != "" {
		req.Header.Set("Content-Type", kind)
	}
	if !b.o.StatusOnly && b.o.GoAuth == "" {
		req.Header.Set("Accept", "application/json")
	}
	return req, nil
}

// answer converts the server's response.
func (b *Backend) answer(res *http.Response, body []byte) (auth.Answer, error) {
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
	kind, _, err := mime.ParseMediaType(res.Header.Get("Content-Type"))
	if err != nil || kind != "application/json" {
		return auth.Answer{}, errors.New("expected an answer of the type application/json")
	}
	return parse(body)
}

// reply is the JSON object of an answer. The names are those of EMQX.
type reply struct {
	Result    single[string]  `json:"result"`
	Superuser single[bool]    `json:"is_superuser"`
	Groups    []string        `json:"groups"`
	Expires   json.Number     `json:"expire_at"` // seconds since 1970
	Attrs     json.RawMessage `json:"client_attrs"`
	ACL       json.RawMessage `json:"acl"`
}

// single is a member that an object may have only once, in any case of its name. Otherwise the last
// one would win.
type single[T any] struct {
	value T
	set   bool
}

// UnmarshalJSON implements json.Unmarshaler.
func (s *single[T]) UnmarshalJSON(text []byte) error {
	if s.set {
		return errors.New("a member is there twice")
	}
	s.set = true
	return json.Unmarshal(text, &s.value)
}

func parse(body []byte) (auth.Answer, error) {
	var r reply
	if len(body) > maxBody {
		return auth.Answer{}, fmt.Errorf("expected an answer of at most %d bytes", maxBody)
	}
	if err := json.Unmarshal(body, &r); err != nil {
		return auth.Answer{}, errors.New("expected a JSON object with result, is_superuser, " +
			"groups, client_attrs, acl and expire_at")
	}
	switch r.Result.value {
	case "deny":
		return auth.Denied("result deny"), nil
	case "ignore":
		return auth.Unknown("result ignore"), nil
	case "allow":
	default:
		return auth.Answer{}, errors.New("expected the result allow, deny or ignore")
	}
	a := auth.Answer{Verdict: auth.Allow, Reason: "result allow", Attributes: map[string][]string{}}
	var attributes map[string]string
	if r.Attrs != nil && json.Unmarshal(r.Attrs, &attributes) != nil {
		return auth.Answer{}, errors.New("expected an object of texts in client_attrs")
	}
	for name, value := range attributes {
		a.Attributes[name] = []string{value}
	}
	if len(r.Groups) > 0 {
		a.Attributes["groups"] = r.Groups
	}
	if r.Superuser.value {
		a.Attributes["superuser"] = []string{"true"}
	} else {
		var err error
		if a.Grant, err = acl.ParseGrant(r.ACL); err != nil {
			return auth.Answer{}, err
		}
	}
	if r.Expires != "" {
		at, err := r.Expires.Int64()
		if err != nil {
			return auth.Answer{}, errors.New("expected whole seconds since 1970 in expire_at")
		}
		a.Expires = time.Unix(at, 0)
	}
	return a, nil
}
