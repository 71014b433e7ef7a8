package client

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	pathpkg "path"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/uniomq/unio/internal/lib/errno"
	"github.com/uniomq/unio/internal/lib/namedpipe"
	"github.com/uniomq/unio/internal/transport/certs"
)

// headerTimeout is how long a broker may take to begin an answer.
const headerTimeout = 30 * time.Second

// backupTimeout replaces it for a backup: the broker first verifies its whole store, and fetches
// the shards of other nodes.
const backupTimeout = time.Hour

// Client asks one broker.
type Client struct {
	// Warn is called with the broker's warning about what a request has made. It may be nil.
	Warn func(text string)

	http          *http.Client
	base          string // the URL of the broker
	authorization string // the header; empty: none
}

// Options say which broker to ask, and as whom.
type Options struct {
	Socket string // the path of a Unix socket; empty: URL, or else the usual sockets
	URL    string // such as http://127.0.0.1:9883
	CAFile string // the authorities that vouch for a broker with https; empty: those of the system
	Key    string // empty: the broker knows who asks by the Unix socket
	// Login is in place of Key, for a listener with protocol http_api.
	Login *url.Userinfo
}

func (o *Options) authorization() string {
	if o.Login != nil {
		password, _ := o.Login.Password()
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(o.Login.Username()+":"+password))
	}
	if o.Key != "" {
		return "Bearer " + o.Key
	}
	return ""
}

// ErrURL is the error if Options.URL is none of a broker.
var ErrURL = errors.New("expected a URL such as http://HOST:PORT or https://HOST:PORT")

// ErrNoBroker is the error if no broker listens where the client looks for one.
var ErrNoBroker = errors.New("no broker is responding")

// ErrNotAllowed is the error if the operating system does not let this user ask a broker.
var ErrNotAllowed = errors.New("this user may not connect to the broker")

// ErrForeign is the error if a socket may be that of somebody who pretends to be a broker.
var ErrForeign = errors.New("others can write to the directory, and could impersonate a broker")

// New returns a client. To find the broker, it connects to the sockets once.
func New(o Options) (*Client, error) {
	if o.URL != "" && o.Socket == "" {
		return overTCP(o)
	}
	paths := []string{o.Socket}
	if o.Socket == "" {
		paths = Sockets()
	}
	failed := ErrNoBroker
	for _, path := range paths {
		dir := filepath.Dir(path)
		// The system's folders belong to the broker's user, and a pipe has no folder.
		isOfSystem := dir == systemFolder() || dir == setupFolder()
		if o.Socket == "" && !isOfSystem && !namedpipe.IsPath(path) {
			if err := check(dir); err != nil {
				if !errors.Is(err, fs.ErrNotExist) {
					failed = ErrForeign
				}
				continue
			}
		}
		c, err := dial(context.Background(), path)
		switch {
		case err == nil:
			_ = c.Close()
			return overSocket(path, o.authorization()), nil
		case errors.Is(err, fs.ErrPermission):
			failed = ErrNotAllowed
		case errors.Is(err, namedpipe.ErrForeign):
			failed = err
		case !errors.Is(err, fs.ErrNotExist) && !errno.Is(err, syscall.ECONNREFUSED):
			return nil, err
		}
	}
	return nil, fmt.Errorf("%w at %s", failed, strings.Join(paths, " or "))
}

func overSocket(path, authorization string) *Client {
	t := &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dial(ctx, path)
		},
		ResponseHeaderTimeout: headerTimeout,
	}
	return &Client{
		http: &http.Client{Transport: t, CheckRedirect: stay}, base: "http://unio",
		authorization: authorization,
	}
}

func overTCP(o Options) (*Client, error) {
	u, err := url.Parse(o.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil {
		return nil, ErrURL
	}
	t := &http.Transport{
		Proxy: http.ProxyFromEnvironment, ResponseHeaderTimeout: headerTimeout,
	}
	if o.CAFile != "" {
		text, err := os.ReadFile(o.CAFile)
		if err != nil {
			return nil, err
		}
		if t.TLSClientConfig, err = certs.Trusting(text); err != nil {
			return nil, fmt.Errorf("%w in %s", err, o.CAFile)
		}
	}
	return &Client{
		http: &http.Client{Transport: t, CheckRedirect: stay}, base: strings.TrimSuffix(o.URL, "/"),
		authorization: o.authorization(),
	}, nil
}

// stay follows no redirect: another server must not get the key, nor another path the request.
func stay(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// Problem is an error that the broker has answered.
type Problem struct {
	Status int
	Code   string
	Detail string
	Field  string
	Body   []byte `json:"-"` // as it came
}

// Error implements error.
func (p *Problem) Error() string { return p.Detail }

// Do sends a request for a path below /api/v1, with in as JSON unless it is nil. It decodes the
// answer into out, unless that is nil. An error of the broker is a *Problem.
func (c *Client) Do(
	ctx context.Context, method, path string, query url.Values, in, out any,
) error {
	answer, err := c.Open(ctx, method, path, query, in)
	if err != nil {
		return err
	}
	defer answer.Close()
	if out == nil {
		return nil
	}
	if err := json.NewDecoder(answer).Decode(out); err != nil {
		return fmt.Errorf("unexpected response from the broker: %w", err)
	}
	return nil
}

// Ready returns the reason that /readyz gives if the broker does not serve clients, or nil.
func (c *Client) Ready(ctx context.Context) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, c.base+"/readyz", nil)
	if err != nil {
		return err
	}
	answer, err := c.http.Do(r)
	if err != nil {
		return fmt.Errorf("the broker is not responding: %w", err)
	}
	defer answer.Body.Close()
	if answer.StatusCode == http.StatusOK {
		return nil
	}
	why, _ := io.ReadAll(io.LimitReader(answer.Body, 4096)) // the status says enough
	if why = bytes.TrimSpace(why); answer.Header.Get("Retry-After") != "" {
		return StartingError(why)
	}
	return fmt.Errorf("the broker is not ready: %s", why)
}

// Backup returns a backup, which the caller reads and closes.
func (c *Client) Backup(ctx context.Context) (io.ReadCloser, error) {
	t := c.http.Transport.(*http.Transport).Clone()
	t.ResponseHeaderTimeout, t.DisableKeepAlives = backupTimeout, true
	slow := *c
	slow.http = &http.Client{Transport: t, CheckRedirect: c.http.CheckRedirect}
	return slow.Open(ctx, http.MethodGet, "/backup", nil, nil)
}

// StartingError is the error of Ready for a broker that starts. It says what that waits for.
type StartingError string

// Error implements error.
func (e StartingError) Error() string { return string(e) }

// Open is like Do, but returns the answer, which the caller reads and closes. It may last, such as
// a stream of events.
func (c *Client) Open(
	ctx context.Context, method, path string, query url.Values, in any,
) (io.ReadCloser, error) {
	answer, err := c.Send(ctx, method, path, query, in)
	if err != nil {
		return nil, err
	}
	return answer.Body, nil
}

// Send is like Open, for a caller that also needs the headers of the answer.
func (c *Client) Send(
	ctx context.Context, method, path string, query url.Values, in any,
) (*http.Response, error) {
	var body io.Reader
	if in != nil {
		text, err := json.Marshal(in)
		if err != nil {
			return nil, err
		}
		body = bytes.NewReader(text)
	}
	if route, _, _ := strings.Cut(path, "?"); route != pathpkg.Clean(route) {
		return nil, errors.New(`expected a name other than "", "." and ".."`) // it has another route
	}
	at := c.base + "/api/v1" + path
	if len(query) > 0 {
		at += "?" + query.Encode()
	}
	r, err := http.NewRequestWithContext(ctx, method, at, body)
	if err != nil {
		return nil, err
	}
	if body != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	if c.authorization != "" {
		r.Header.Set("Authorization", c.authorization)
	}
	answer, err := c.http.Do(r)
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err // without the URL, which says nothing to an operator
	}
	if err != nil {
		return nil, fmt.Errorf("the broker is not responding: %w", err)
	}
	if text := answer.Header.Get("Unio-Warning"); text != "" && c.Warn != nil {
		c.Warn(text)
	}
	if answer.StatusCode < 300 {
		return answer, nil
	}
	defer answer.Body.Close()
	p := &Problem{Status: answer.StatusCode}
	text, _ := io.ReadAll(io.LimitReader(answer.Body, 1<<20)) // the status says enough
	if p.Body = text; json.Unmarshal(text, p) != nil || p.Detail == "" {
		p.Detail = "expected the admin listener of a broker, but the response is " + answer.Status
	}
	return nil, p
}
