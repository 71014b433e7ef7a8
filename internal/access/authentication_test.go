package access_test

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/xdg-go/scram"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	stored "github.com/uniomq/unio/internal/access/auth/scram"
	"github.com/uniomq/unio/internal/observe/mosqlog"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// token signs claims with HS256.
func token(t *testing.T, secret string, claims map[string]any) string {
	t.Helper()
	body, err := json.Marshal(claims)
	if err != nil {
		t.Fatal(err)
	}
	text := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"HS256"}`)) + "." +
		base64.RawURLEncoding.EncodeToString(body)
	m := hmac.New(sha256.New, []byte(secret))
	m.Write([]byte(text))
	return text + "." + base64.RawURLEncoding.EncodeToString(m.Sum(nil))
}

func TestAClientIsDisconnectedWhenItsTokenEnds(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	secret := strings.Repeat("s", 32)
	servertest.Write(t, filepath.Join(dir, "secret"), secret+"\n")
	servertest.Write(t, filepath.Join(dir, "passwd"), "ann:"+servertest.SecretHash+"\n")
	s := start(t, servertest.Configure(t, "password_file "+filepath.Join(dir, "passwd"),
		"auth_chain jwt password_file",
		"auth_jwt_secret_file "+filepath.Join(dir, "secret"), "auth_jwt_username_claim sub",
		"auth_jwt_attribute groups"), nil)
	if _, code := servertest.Login(t, s, "ann", "secret"); code != mqtt.Success {
		t.Errorf("ann, who has a password: %v", code)
	}
	if _, code := servertest.Login(t, s, "joe", token(t, secret+"x",
		map[string]any{"sub": "joe", "exp": time.Now().Unix() + 100})); code != mqtt.NotAuthorized {
		t.Errorf("a token that another secret signed: %v", code)
	}
	var joe *servertest.Client
	testenv.Until(t, "joe logs in before his token ends", func() bool {
		end := time.Now().Unix() + 2
		var code mqtt.ReasonCode
		joe, code = servertest.Login(t, s, "joe", token(t, secret,
			map[string]any{"sub": "joe", "exp": end, "groups": []string{"g"}}))
		if code != mqtt.Success && time.Now().Unix() < end {
			t.Fatalf("joe: %v", code)
		}
		return code == mqtt.Success
	})
	for _, c := range s.Broker().Clients() {
		if c.Username == "joe" &&
			!slices.Equal(c.Attributes[broker.AttributeGroup], []string{"g"}) {
			t.Errorf("joe has the attributes %v", c.Attributes)
		}
	}
	got, err := io.ReadAll(joe)
	want := (&mqtt.Disconnect{Reason: mqtt.MaximumConnectTime}).Append(nil, mqtt.V5)
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("at the end of the token came %x, %v; want %x", got, err, want)
	}
}

func TestWhoGuessesIsBannedAndTheBanCanBeLifted(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	trail := filepath.Join(dir, "audit")
	servertest.Write(t, filepath.Join(dir, "passwd"), "ann:"+servertest.SecretHash+"\n")
	log := &testenv.Buffer{}
	s := start(t, servertest.Configure(t, "audit_log "+trail,
		"password_file "+filepath.Join(dir, "passwd"), "auth_ban_attempts 3",
		"auth_ban_delay 0"), slog.New(mosqlog.New(log, config.Log{Types: config.LogAll})))
	for i := range 3 {
		if _, code := servertest.Login(t, s, "ann", fmt.Sprint("guess ", i)); code !=
			mqtt.NotAuthorized {
			t.Errorf("guess %d: %v", i, code)
		}
	}
	if _, code := servertest.Login(t, s, "ann", "secret"); code != mqtt.Banned {
		t.Errorf("a banned user with the right password: %v", code)
	}
	bans := s.Bans()
	if len(bans) != 1 || bans[0].User != "ann" || bans[0].Address != "" || bans[0].Attempts != 3 {
		t.Fatalf("bans %+v", bans)
	}
	if s.LiftBan("", "joe", false) || !s.LiftBan("", "ann", false) || s.LiftBan("", "ann", false) {
		t.Error("the ban is not lifted, or twice")
	}
	if _, code := servertest.Login(t, s, "ann", "secret"); code != mqtt.Success {
		t.Errorf("after the ban: %v", code)
	}
	want := []string{
		"login_failed ann", "login_failed ann", "ban ann", "login_failed ann", "login_banned ann",
		"ban_lifted ann",
	}
	if got := servertest.Audited(t, trail, len(want)); !slices.Equal(got, want) {
		t.Errorf("audit log %q, want %q", got, want)
	}
	if text := log.String(); !strings.Contains(text, `Banned user "ann" until`) ||
		strings.Contains(text, "guess") {
		t.Errorf("log\n%s", text)
	}
	if text, err := os.ReadFile(trail); err != nil || bytes.Contains(text, []byte("guess")) {
		t.Errorf("the audit log has a password, or %v", err)
	}
}

// TestOneWrongPasswordFromClosedSocketsIsBanned: nobody who has an outdated password hangs up
// before the answer.
func TestOneWrongPasswordFromClosedSocketsIsBanned(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "passwd")
	servertest.Write(t, path, "ann:"+servertest.SecretHash+"\njoe:"+servertest.SecretHash+"\n")
	s := start(t, servertest.Configure(t, "password_file "+path, "auth_ban_attempts 3"), nil)
	c := mqtt.Connect{
		Version: mqtt.V5, ClientID: "c", CleanStart: true, Username: "ann", HasUsername: true,
		Password: []byte("wrong"), HasPassword: true,
	}
	packet := c.Append(nil, c.Version)
	testenv.Until(t, "a ban", func() bool {
		conn, err := net.Dial("unix", s.Addrs()[0].String())
		if errors.Is(err, syscall.EAGAIN) {
			return false // more wait than the socket takes
		}
		if err != nil {
			t.Fatal(err)
		}
		_, _ = conn.Write(packet)
		_ = conn.Close()
		return len(s.Bans()) > 0
	})
	if bans := s.Bans(); len(bans) != 1 || bans[0].User != "ann" {
		t.Errorf("bans %+v", bans)
	}
	if _, code := servertest.Login(t, s, "joe", "secret"); code != mqtt.Success {
		t.Errorf("another user: %v", code)
	}
}

func TestABackendThatDoesNotAnswerLetsNobodyIn(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusInternalServerError)
	}))
	defer server.Close()
	path := filepath.Join(t.TempDir(), "passwd")
	servertest.Write(t, path, "ann:"+servertest.SecretHash+"\n")
	log := &testenv.Buffer{}
	s := start(t,
		servertest.Configure(t, "auth_http_url "+server.URL, "password_file "+path,
			"auth_chain http password_file"),
		slog.New(mosqlog.New(log, config.Log{Types: config.LogAll})))
	for range 5 {
		if _, code := servertest.Login(t, s, "ann", "secret"); code != mqtt.ServerUnavailable {
			t.Errorf("CONNACK says %v", code)
		}
	}
	if n := strings.Count(log.String(), "Authentication by http: status 500 is no answer"); n != 1 {
		t.Errorf("%d lines about it, want 1:\n%s", n, log)
	}
}

// credentials returns the line of joe in a file for SCRAM.
func credentials(t *testing.T, password string) string {
	t.Helper()
	c, err := stored.NewCredentials(stored.DefaultIterations, []byte(password))
	if err != nil {
		t.Fatal(err)
	}
	return "joe:" + c.String() + "\n"
}

// enhanced is a client that authenticates by SCRAM.
func enhanced(
	t *testing.T, s *server, method, user, password string,
) (*servertest.Client, mqtt.ReasonCode) {
	t.Helper()
	return enhancedAfter(t, s, method, user, password, func() {})
}

// enhancedAfter is enhanced, and has something done before it answers the broker.
func enhancedAfter(
	t *testing.T, s *server, method, user, password string, before func(),
) (*servertest.Client, mqtt.ReasonCode) {
	t.Helper()
	hash := map[string]scram.HashGeneratorFcn{
		"SCRAM-SHA-256": scram.SHA256, "SCRAM-SHA-512": scram.SHA512,
	}[method]
	client, err := hash.NewClient(user, password, "")
	if err != nil {
		t.Fatal(err)
	}
	talk := client.NewConversation()
	first, err := talk.Step("")
	if err != nil {
		t.Fatal(err)
	}
	conn := servertest.Dial(t, s.Addrs()[0], mqtt.V5)
	c := mqtt.Connect{Version: mqtt.V5, ClientID: "scram-" + user, CleanStart: true}
	c.Properties.SetAuthMethod(method)
	c.Properties.SetAuthData([]byte(first))
	conn.Send(&c)
	for {
		switch p := conn.Receive().(type) {
		case *mqtt.Auth:
			before()
			next, err := talk.Step(string(p.Properties.AuthData))
			if err != nil {
				t.Fatal(err)
			}
			a := mqtt.Auth{Reason: mqtt.ContinueAuthentication}
			a.Properties.SetAuthMethod(method)
			a.Properties.SetAuthData([]byte(next))
			conn.Send(&a)
		case *mqtt.Connack:
			if p.Reason == mqtt.Success {
				if _, err := talk.Step(string(p.Properties.AuthData)); err != nil || !talk.Valid() {
					t.Errorf("the broker does not prove that it knows the user: %v", err)
				}
			}
			return conn, p.Reason
		default:
			t.Fatalf("came %T", p)
		}
	}
}

func TestClientsAuthenticateBySCRAM(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "scram")
	servertest.Write(t, path, credentials(t, "JOE"))
	cfg := servertest.Configure(t, "auth_scram_file "+path)
	s := start(t, cfg, nil)
	var conns []*servertest.Client
	for _, method := range []string{"SCRAM-SHA-256", "SCRAM-SHA-512"} {
		conn, code := enhanced(t, s, method, "joe", "JOE")
		if code != mqtt.Success {
			t.Errorf("%s: %v", method, code)
		}
		conns = append(conns, conn)
		for _, wrong := range [][2]string{{"joe", "joe"}, {"ann", "ANN"}} {
			if _, code := enhanced(t, s, method, wrong[0], wrong[1]); code != mqtt.NotAuthorized {
				t.Errorf("%s as %s with %s: %v", method, wrong[0], wrong[1], code)
			}
		}
	}
	if _, code := servertest.Login(t, s, "joe", "JOE"); code != mqtt.NotAuthorized {
		t.Errorf("the password in CONNECT: %v", code)
	}
	s.mustReload(t, cfg)
	conns[1].Send(&mqtt.Pingreq{})
	if _, ok := conns[1].Receive().(*mqtt.Pingresp); !ok {
		t.Error("a reload that changes nothing disconnects")
	}
	servertest.Write(t, path, credentials(t, "NEW"))
	s.mustReload(t, cfg)
	if d, ok := conns[1].Receive().(*mqtt.Disconnect); !ok ||
		d.Reason != mqtt.NotAuthorized {
		t.Errorf("joe, whose password changed, got %+v", d)
	}
}

// TestAPasswordThatIsGoneAtTheEndOfTheLogin is one of SCRAM, whose exchange takes several steps.
func TestAPasswordThatIsGoneAtTheEndOfTheLogin(t *testing.T) {
	t.Parallel()
	for name, o := range map[string]struct {
		gone bool
		want mqtt.ReasonCode
	}{
		"the same": {false, mqtt.Success},
		"gone":     {true, mqtt.NotAuthorized},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "scram")
			servertest.Write(t, path, credentials(t, "JOE"))
			cfg := servertest.Configure(t, "auth_scram_file "+path)
			s := start(t, cfg, nil)
			_, code := enhancedAfter(t, s, "SCRAM-SHA-256", "joe", "JOE", func() {
				if o.gone {
					servertest.Write(t, path, credentials(t, "NEW"))
				}
				s.mustReload(t, cfg)
			})
			if code != o.want {
				t.Errorf("CONNACK says %v, want %v", code, o.want)
			}
		})
	}
}

func TestMistakesOfAuthenticationAreToldWithTheirLines(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	servertest.Write(t, filepath.Join(dir, "short"), "short")
	for lines, want := range map[string]string{
		"auth_jwt_key_file " + dir + "/none": "unio.conf:3: auth_jwt_key_file: open " + dir +
			"/none: no such file or directory",
		"auth_jwt_secret_file " + dir +
			"/short": "unio.conf:3: auth_jwt_secret_file: expected a secret of at least 32 bytes, not 5",
		"auth_sql_url sqlite:x": "unio.conf:3: auth_sql_url: expected an auth_sql_query, too",
		"auth_sql_url sqlite:x\nauth_sql_query SELECT h FROM u WHERE n = '%u'": "unio.conf:4: auth_sql_query: expected %u, %c and %a outside of quotes and comments: they are parameters",
		"auth_chain ldap":                   "unio.conf:3: auth_chain: expected an auth_ldap_url for ldap",
		"auth_chain password_file scram":    "unio.conf:3: auth_chain: expected a password_file for password_file\nunio.conf:3: auth_chain: expected an auth_scram_file for scram",
		"auth_scram_file " + dir + "/short": dir + "/short:1: expected USER:CREDENTIALS",
		"auth_ldap_url ldap://h\nauth_ldap_dn uid=%u\nauth_ldap_bind_dn cn=x": "unio.conf:3: auth_ldap_url: expected auth_ldap_bind_dn and auth_ldap_bind_password_file together",
		"auth_http_url https://h/\nauth_http_header_file " + dir +
			"/short": "unio.conf:4: auth_http_header_file: expected lines NAME: VALUE",
		"auth_redis_url redis://h:6379\nauth_redis_key users\nauth_redis_field hash": "unio.conf:4: auth_redis_key: expected a key with %u or %c: without one all users are the same",
	} {
		cfg := servertest.Configure(t, strings.Split(lines, "\n")...)
		if _, err := check(cfg); err == nil || err.Error() != want {
			t.Errorf("%s\n%v\nwant\n%s", lines, err, want)
		}
	}
}

func TestPlainConnectionsToOtherMachinesAreWarnedOf(t *testing.T) {
	t.Parallel()
	cfg := servertest.Configure(t, "auth_http_url http://192.0.2.1/",
		"auth_ldap_url ldap://127.0.0.1 ldap://ldap.example.com", "auth_ldap_dn uid=%u")
	warnings, err := check(cfg)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, w := range warnings {
		got = append(got, w.Option+" "+strings.Fields(w.Msg)[3])
	}
	want := []string{"auth_ldap_url ldap.example.com", "auth_http_url 192.0.2.1"}
	if !slices.Equal(got, want) {
		t.Errorf("warnings %q, want %q", got, want)
	}
}
