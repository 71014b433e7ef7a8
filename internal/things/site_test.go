package things_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/uniomq/unio"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
	"github.com/uniomq/unio/internal/things/api"
	"github.com/uniomq/unio/internal/transport/pki"
	"github.com/uniomq/unio/mqtt"
)

// The listeners of a site.
const (
	plain = iota // anonymous clients, and the users of tenants
	secure
	awsAPI
)

// site is a server with things and a store.
type site struct {
	testing.TB
	*unio.Server
	config *nodetest.Config
	dir    string // the folder of config
	off    bool   // things are off
	admin  *client.Client
	key    api.AccessKey // of the AWS API
}

type object = map[string]any

// newSite returns a site that has not started yet. The lines follow its plain listener.
func newSite(t testing.TB, lines ...string) *site {
	t.Helper()
	c := nodetest.OnSocket(t, slices.Concat([]string{
		"things true", "per_listener_settings true", "auth_ban_delay 0",
		"allow_anonymous true", "tenant_from user:@",
	}, lines, []string{
		"listener 0 DIR/mqtts", "certfile DIR/crt", "keyfile DIR/key",
		"listener 0 DIR/aws", "protocol aws_api", "certfile DIR/crt", "keyfile DIR/key",
	})...)
	c.DataDir = c.Dir
	return &site{TB: t, config: c, dir: c.Dir}
}

func start(t testing.TB, lines ...string) *site {
	t.Helper()
	s := newSite(t, lines...)
	s.run()
	s.do("POST", "/thing-keys", object{"name": "test", "admin": true}, &s.key)
	return s
}

func (s *site) run() {
	s.Helper()
	pair := selfSigned(s, "server", time.Hour)
	key, err := pair.KeyPEM()
	s.check(err)
	s.file("crt", string(pair.CertPEM()))
	s.file("key", string(key))
	cfg := s.config.Parse(s.TB)
	if s.off {
		cfg.Things, cfg.Listeners = false, cfg.Listeners[:awsAPI]
	}
	node := uniotest.Start(s.TB, cfg, nil)
	s.Server, s.admin = node.Server, node.Admin
}

func (s *site) restart() {
	s.Helper()
	s.check(s.Shutdown(s.Context()))
	s.run()
}

func (s *site) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) file(name, text string) { testenv.WriteFile(s.TB, filepath.Join(s.dir, name), text) }

func (s *site) try(method, path string, body, answer any) error {
	path, text, _ := strings.Cut(path, "?")
	query, err := url.ParseQuery(text)
	return errors.Join(err, s.admin.Do(s.Context(), method, path, query, body, answer))
}

// do sends a request to the admin API.
func (s *site) do(method, path string, body, answer any) {
	s.Helper()
	s.check(s.try(method, path, body, answer))
}

func (s *site) get(path string) string {
	s.Helper()
	var text json.RawMessage
	s.do("GET", path, nil, &text)
	return string(text)
}

// dial connects by TLS. pair may be nil.
func (s *site) dial(listener int, pair *pki.Pair) net.Conn {
	c := &tls.Config{InsecureSkipVerify: true}
	if pair != nil {
		c.Certificates = []tls.Certificate{{
			Certificate: [][]byte{pair.Cert.Raw},
			PrivateKey:  pair.Key,
		}}
	}
	conn, err := tls.Dial("unix", s.Addrs()[listener].String(), c)
	s.check(err)
	return conn
}

// send sends "[SERVICE] METHOD PATH [BODY]" to the AWS API, with a certificate or else with the
// key. It returns "STATUS [ERROR TYPE] BODY".
func (s *site) send(pair *pki.Pair, request string, headers ...string) string {
	s.Helper()
	service := "iot"
	if strings.HasPrefix(request, "iot") {
		service, request, _ = strings.Cut(request, " ")
	}
	words := append(strings.SplitN(request, " ", 3), "")
	r, err := http.NewRequest(words[0], "http://host"+words[1], strings.NewReader(words[2]))
	s.check(err)
	if len(headers) > 0 {
		r.Header.Set("X-Amzn-Principal", headers[0])
	}
	if pair == nil && s.key.ID != "" {
		key := aws.Credentials{AccessKeyID: s.key.ID, SecretAccessKey: s.key.Secret}
		s.check(v4.NewSigner().SignHTTP(s.Context(), key, r,
			fmt.Sprintf("%x", sha256.Sum256([]byte(words[2]))), service, "any", time.Now()))
	}
	response, err := (&http.Transport{
		DisableKeepAlives: true,
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			return s.dial(awsAPI, pair), nil
		},
	}).RoundTrip(r)
	s.check(err)
	body, err := io.ReadAll(response.Body)
	s.check(errors.Join(err, response.Body.Close()))
	return fmt.Sprint(response.StatusCode, " ", response.Header.Get("X-Amzn-Errortype"), " ",
		string(bytes.TrimSpace(body)))
}

// fits reports whether a text has another, in which ... stands for anything.
func fits(got, want string) bool {
	return regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(want), `\.\.\.`, "(?s:.*)")).
		MatchString(got)
}

func (s *site) has(got, want string) {
	s.Helper()
	if !fits(got, want) {
		s.Fatalf("got  %s\nwant %s", got, want)
	}
}

// script sends each line to the AWS API. After " => " a line has what the response must fit;
// otherwise it must succeed. After " ~> " it is repeated until it fits.
func (s *site) script(text string) {
	s.Helper()
	text = strings.ReplaceAll(text, "\\\n\t\t\t", "") // a backslash continues a line
	for line := range strings.Lines(strings.TrimSpace(text)) {
		request, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
		request, later, waits := strings.Cut(request, " ~> ")
		request, principal, _ := strings.Cut(request, " ^")
		got := s.send(nil, request, strings.Fields(principal)...)
		if waits {
			testenv.Until(s.TB, line, func() bool {
				return fits(s.send(nil, request, strings.Fields(principal)...), later)
			})
		} else if want == "" && !strings.HasPrefix(got, "200") || !fits(got, want) {
			s.Fatalf("%s\ngot %s", line, got)
		}
	}
}

func (s *site) login(conn net.Conn, id, user string, want mqtt.ReasonCode) *servertest.Client {
	s.Helper()
	user, password, _ := strings.Cut(user, ":")
	c := servertest.NewClient(s.TB, conn, mqtt.V5)
	s.Cleanup(func() { _ = c.Close() })
	if ack := c.Connect(mqtt.Connect{
		Version: mqtt.V5, ClientID: id, CleanStart: true, Username: user, HasUsername: user != "",
		Password: []byte(password), HasPassword: password != "",
	}); ack.Reason != want {
		s.Fatalf("%s: got %v, want %v", id, ack.Reason, want)
	}
	return c
}

// connect logs in at the plain listener as USER:PASSWORD, which may be empty, and subscribes.
func (s *site) connect(id, user string, filters ...string) *servertest.Client {
	s.Helper()
	conn, err := net.Dial("unix", s.Addrs()[plain].String())
	s.check(err)
	c := s.login(conn, id, user, mqtt.Success)
	for _, filter := range filters {
		c.Subscribe(filter, 0)
	}
	return c
}

// gets expects messages that fit "TOPIC PAYLOAD", in their order.
func (s *site) gets(c *servertest.Client, all ...string) {
	s.Helper()
	for _, want := range all {
		p := c.Message()
		s.has(string(p.Topic)+" "+string(p.Payload), want)
	}
}

func (s *site) publishes(c *servertest.Client, topic string, allowed bool) {
	s.Helper()
	if code := c.Publish(topic, "{}", 1); code.Failed() == allowed {
		s.Errorf("%s: %v", topic, code)
	}
}

func quote(text string) string {
	b, _ := json.Marshal(text) // a string always works
	return string(b)
}

// policy returns a document as a JSON string. Each statement is "EFFECT ACTION RESOURCE".
func policy(statements ...string) string {
	for i, text := range statements {
		w := strings.Fields(text)
		statements[i] = fmt.Sprintf(`{"Effect":%q,"Action":%q,"Resource":"arn:aws:iot:r:1:%s"}`,
			w[0], w[1], w[2])
	}
	return quote(`{"Statement":[` + strings.Join(statements, ",") + "]}")
}
