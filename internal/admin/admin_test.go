package admin_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/auth/guard"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
)

// door is an admin listener with its accounts.
type door struct {
	t        *testing.T
	api      *admin.API
	accounts *accounts.Accounts
	url      string
	events   chan string // the operations in the audit log

	installer atomic.Pointer[fakeInstaller] // nil for a broker with a configuration
}

// open starts an admin listener. The socket is that of l, or a port of its own.
func open(t *testing.T, l config.Listener) *door {
	t.Helper()
	login := auth.New(auth.Options{Listener: auth.Listener{RefuseAnonymous: true}})
	guard := guard.New(guard.Options{
		Attempts: 5, Window: time.Minute, Time: time.Minute,
		Exempt: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")},
	})
	d := &door{t: t, events: make(chan string, 100)}
	d.accounts = accounts.New(func(p *auth.Passwords) {
		login.Set(auth.Options{
			Listener: auth.Listener{Passwords: p, RefuseAnonymous: true}, Guard: guard,
		})
	}, nil)
	d.api = admin.New(admin.Options{
		Accounts: d.accounts, Login: login.Authenticate, Log: slog.New(slog.DiscardHandler),
		Installer: d.currentInstaller,
		Audit: func(_ string, attrs ...slog.Attr) {
			for _, a := range attrs {
				if a.Key == "operation" {
					d.events <- a.Value.String()
				}
			}
		},
	})
	t.Cleanup(login.Close)
	t.Cleanup(d.api.Close)
	d.serve(l)
	return d
}

// serve serves the API on the socket of l, or on a port of its own.
func (d *door) serve(l config.Listener) {
	d.t.Helper()
	network, address := "tcp", "127.0.0.1:0"
	if l.Path != "" {
		network, address = "unix", l.Path
	} else {
		l.Port = 9883
	}
	socket, err := net.Listen(network, address)
	if err != nil {
		d.t.Fatal(err)
	}
	s, served := d.api.Server(l), make(chan error, 1)
	go func() { served <- s.Serve(socket) }()
	d.t.Cleanup(func() {
		s.Close()
		if err := <-served; err != nil {
			d.t.Error(err)
		}
	})
	d.url = "http://" + socket.Addr().String()
}

// browser is a client that keeps cookies.
func browser(t *testing.T) *http.Client {
	t.Helper()
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	return &http.Client{Jar: jar}
}

// ask sends a request with a body, unless it is nil, and returns the status and the answer.
func (d *door) ask(
	c *http.Client, method, path string, body any, headers ...string,
) (status int, answer map[string]any) {
	d.t.Helper()
	var text io.Reader
	if body != nil {
		encoded, err := json.Marshal(body)
		if err != nil {
			d.t.Fatal(err)
		}
		text = bytes.NewReader(encoded)
	}
	r, err := http.NewRequestWithContext(d.t.Context(), method, d.url+path, text)
	if err != nil {
		d.t.Fatal(err)
	}
	if body != nil {
		r.Header.Set("Content-Type", "application/json")
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
		if headers[i] == "Host" {
			r.Host = headers[i+1]
		}
	}
	a, err := c.Do(r)
	if err != nil {
		d.t.Fatal(err)
	}
	defer a.Body.Close()
	if strings.Contains(a.Header.Get("Content-Type"), "json") {
		if err := json.NewDecoder(a.Body).Decode(&answer); err != nil {
			d.t.Fatal(err)
		}
	}
	return a.StatusCode, answer
}

// expect sends a request, and expects a status and, unless it is empty, a code.
func (d *door) expect(
	c *http.Client, method, path string, body any, status int, code string, headers ...string,
) map[string]any {
	d.t.Helper()
	got, answer := d.ask(c, method, path, body, headers...)
	if got != status || code != "" && answer["code"] != code {
		d.t.Errorf("%s %s: %d %v; want %d %s", method, path, got, answer, status, code)
	}
	return answer
}

type object = map[string]any

// addUser adds a user whose password is the name, twice.
func (d *door) addUser(name string, r accounts.Role) {
	d.t.Helper()
	h, err := auth.NewHash(auth.PBKDF2, 1000, []byte(name+name))
	if err == nil {
		err = d.accounts.Add(name, r, h)
	}
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *door) logIn(name string) *http.Client {
	d.t.Helper()
	c := browser(d.t)
	d.expect(c, "POST", "/api/v1/login", object{"name": name, "password": name + name}, 200, "")
	return c
}

func TestTheFirstOperatorComesWithASetupLink(t *testing.T) {
	t.Parallel()
	d := open(t, config.Listener{})
	c := browser(t)
	d.expect(c, "GET", "/api/v1/me", nil, 401, "not_logged_in")
	token := d.accounts.Setup("", nil)
	first := object{"token": "wrong", "name": "ann", "password": "annannann"}
	d.expect(c, "POST", "/api/v1/setup", first, 403, "setup_over")
	first["token"] = token
	first["password"] = "short"
	d.expect(c, "POST", "/api/v1/setup", first, 422, "invalid")
	first["password"] = "annannann"
	d.expect(c, "POST", "/api/v1/setup", first, 200, "")
	if me := d.expect(c, "GET", "/api/v1/me", nil, 200, ""); me["name"] != "ann" {
		t.Errorf("logged in as %v", me)
	}
	first["name"] = "bob"
	d.expect(browser(t), "POST", "/api/v1/setup", first, 403, "setup_over")
	d.expect(c, "POST", "/api/v1/logout", nil, 204, "")
	d.expect(c, "GET", "/api/v1/me", nil, 401, "not_logged_in")
	d.expect(c, "POST", "/api/v1/login", object{"name": "ann", "password": "guess"}, 401,
		"login_failed")
}

func TestOnlyAdminsManageAccounts(t *testing.T) {
	t.Parallel()
	d := open(t, config.Listener{})
	d.addUser("root", accounts.Admin)
	d.addUser("oper", accounts.Operator)
	d.addUser("view", accounts.Viewer)
	root := d.logIn("root")
	eve := object{"name": "eve", "password": "eve-eve-eve", "role": "viewer"}
	for _, name := range []string{"oper", "view"} {
		d.expect(d.logIn(name), "POST", "/api/v1/accounts", eve, 403, "not_allowed")
	}
	d.expect(browser(t), "POST", "/api/v1/accounts", eve, 401, "not_logged_in")
	d.expect(root, "POST", "/api/v1/accounts", eve, 204, "")
	d.expect(root, "POST", "/api/v1/accounts", eve, 409, "name_taken")
	d.expect(root, "PATCH", "/api/v1/accounts?name=root", object{"role": "viewer"}, 409,
		"last_admin")
	d.expect(root, "DELETE", "/api/v1/accounts?name=nobody", nil, 404, "unknown_account")
	view := d.logIn("view")
	d.expect(root, "PATCH", "/api/v1/accounts?name=view", object{"role": "operator"}, 204, "")
	d.expect(view, "GET", "/api/v1/me", nil, 401, "not_logged_in")
	got := []string{<-d.events, <-d.events}
	if !slices.Equal(got, []string{"login", "login"}) {
		t.Errorf("the audit log begins with %v", got)
	}
}

func TestAKeyDoesWhatItsScopesAndItsOwnerMay(t *testing.T) {
	t.Parallel()
	d := open(t, config.Listener{})
	d.addUser("root", accounts.Admin)
	d.addUser("other", accounts.Admin)
	root := d.logIn("root")
	k := d.expect(root, "POST", "/api/v1/keys",
		object{"name": "ci", "scopes": []string{"clients:*", "config:write"}}, 200, "")
	bearer := []string{"Authorization", "Bearer " + k["secret"].(string)}
	plain := &http.Client{}
	me := d.expect(plain, "GET", "/api/v1/me", nil, 200, "", bearer...)
	if len(me["scopes"].([]any)) != 3 {
		t.Errorf("the key may do %v", me["scopes"])
	}
	d.expect(plain, "GET", "/api/v1/keys", nil, 403, "not_allowed", bearer...)
	d.expect(d.logIn("other"), "PATCH", "/api/v1/accounts?name=root", object{"role": "viewer"},
		204, "")
	me = d.expect(plain, "GET", "/api/v1/me", nil, 200, "", bearer...)
	if len(me["scopes"].([]any)) != 1 {
		t.Errorf("the key may do %v after its owner became a viewer", me["scopes"])
	}
	d.expect(plain, "GET", "/api/v1/me", nil, 401, "unknown_key", "Authorization", "Bearer x")
	d.expect(root, "POST", "/api/v1/keys", object{"name": "a", "scopes": []string{"accounts"}},
		401, "")
	d.expect(d.logIn("other"), "POST", "/api/v1/keys",
		object{"name": "a", "scopes": []string{"accounts"}}, 422, "invalid")
}

func TestPagesOfOtherSitesGetNothing(t *testing.T) {
	t.Parallel()
	d := open(t, config.Listener{})
	d.api.Use(admin.Settings{Hosts: []string{"unio.example"}})
	c := &http.Client{}
	for host, status := range map[string]int{
		"evil.example": 421, "127.0.0.1.evil.example": 421, "": 421, "localhost:x": 421,
		"localhost:1": 401, "[::1]:9883": 401, "unio.example": 401, "UNIO.example:443": 401,
		"10.1.2.3": 401, // as seen from outside of a container
	} {
		if got := rawStatus(t, d.url, host); got != status {
			t.Errorf("Host %q: status %d; want %d", host, got, status)
		}
	}
	login := object{"name": "x", "password": "x"}
	d.expect(c, "POST", "/api/v1/login", login, 403, "foreign_origin",
		"Origin", "https://evil.example")
	d.expect(c, "GET", "/api/v1/me", nil, 403, "foreign_origin", "Origin", "https://evil.example")
	d.expect(c, "POST", "/api/v1/login", login, 403, "foreign_origin",
		"Sec-Fetch-Site", "cross-site")
	d.expect(c, "POST", "/api/v1/login", login, 415, "not_json", "Content-Type", "text/plain")
}

// rawStatus sends a request whose Host header is as it is.
func rawStatus(t *testing.T, url, host string) int {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), "GET", url+"/api/v1/me", nil)
	if err != nil {
		t.Fatal(err)
	}
	c, err := net.Dial("tcp", r.URL.Host)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, err = io.WriteString(c, "GET /api/v1/me HTTP/1.1\r\nHost: "+host+"\r\n\r\n")
	if err != nil {
		t.Fatal(err)
	}
	status := make([]byte, 12)
	if _, err := io.ReadFull(c, status); err != nil {
		t.Fatal(err)
	}
	n := 0
	for _, digit := range status[9:] {
		n = n*10 + int(digit-'0')
	}
	return n
}

func TestAUnixSocketTellsWhoAsks(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "s")
	d := open(t, config.Listener{Path: path})
	d.url = "http://unio"
	c := &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", path)
		},
	}}
	me := d.expect(c, "GET", "/api/v1/me", nil, 200, "")
	if me["via"] != "socket" || !slices.Contains(me["scopes"].([]any), any("accounts")) {
		t.Errorf("the user of the broker is %v", me)
	}
}

func TestLockedSettingsStayAsTheyAre(t *testing.T) {
	t.Parallel()
	d := open(t, config.Listener{})
	admin.Add(d.api, accounts.WriteConfig, admin.Describe("POST", "/test", "test", "T", "Test"),
		func(context.Context, *struct{}) (*struct{}, error) { return nil, nil })
	d.addUser("root", accounts.Admin)
	root := d.logIn("root")
	d.expect(root, "POST", "/api/v1/test", nil, 204, "")
	link := d.expect(root, "POST", "/api/v1/setup-link", nil, 200, "")
	d.api.Use(admin.Settings{Locked: true})
	d.expect(browser(t), "POST", "/api/v1/setup",
		object{"token": link["token"], "name": "eve", "password": "eveeveeve"}, 403, "")
	d.expect(root, "POST", "/api/v1/test", nil, 403, "settings_locked")
	d.expect(root, "DELETE", "/api/v1/accounts?name=x", nil, 403, "settings_locked")
	d.expect(root, "GET", "/api/v1/accounts", nil, 200, "")
}

func TestTheAPIDescribesItself(t *testing.T) {
	t.Parallel()
	d := open(t, config.Listener{})
	var all sync.WaitGroup
	for path, version := range map[string]string{"openapi": "3.1.0", "openapi-3.0": "3.0.3"} {
		for range 3 {
			all.Go(func() {
				api := d.expect(&http.Client{}, "GET", "/api/v1/"+path+".json", nil, 200, "")
				paths, _ := api["paths"].(object)
				if api["openapi"] != version || len(paths) < 5 {
					t.Errorf("%s: version %v, %d paths", path, api["openapi"], len(paths))
				}
			})
		}
	}
	all.Wait()
}

// reference finds what a page refers to.
var reference = regexp.MustCompile(`(?:src|href)="([^"]*)"`)

// A proxy may have the broker below a path of its own.
func TestPagesReferToFilesThatAreThereBelowAnyPath(t *testing.T) {
	t.Parallel()
	d := open(t, config.Listener{})
	for _, page := range []string{"/", "/api"} {
		text := d.page(page)
		if len(text) == 0 {
			t.Errorf("%s is empty", page)
		}
		for _, m := range reference.FindAllStringSubmatch(text, -1) {
			if strings.HasPrefix(m[1], "data:") {
				continue
			}
			if m[1] == "" || m[1][0] == '/' || strings.Contains(m[1], ":") {
				t.Errorf("%s refers to %q, which is not relative", page, m[1])
				continue
			}
			d.page("/" + strings.TrimPrefix(m[1], "./"))
		}
	}
}

// page gets a page or one of its files. A stranger may see it, under the policy for all answers.
func (d *door) page(path string) string {
	d.t.Helper()
	a, err := http.Get(d.url + path)
	if err != nil {
		d.t.Fatal(err)
	}
	defer a.Body.Close()
	text, err := io.ReadAll(a.Body)
	if err != nil || a.StatusCode != http.StatusOK ||
		!strings.HasPrefix(a.Header.Get("Content-Security-Policy"), "default-src 'none'") {
		d.t.Errorf("%s: %v, %s, %v", path, err, a.Status, a.Header)
	}
	return string(text)
}
