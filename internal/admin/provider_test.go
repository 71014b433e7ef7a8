package admin_test

import (
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/oidc"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

const (
	providerPath = "/api/v1/login/oidc"
	callbackPath = providerPath + "/callback"
)

// openWith starts an admin listener whose operators log in at an identity provider.
func openWith(t *testing.T, p *identityProvider) *door {
	t.Helper()
	d := open(t, config.Listener{})
	provider, err := oidc.New(oidc.Options{
		Issuer: p.url, ClientID: "unio", Secret: "hush", Roles: []oidc.Role{
			{Role: accounts.Viewer, Value: "staff"},
			{Role: accounts.Admin, Value: "mqtt admins"},
			{Role: accounts.Operator, Value: "night shift"},
			{Role: accounts.Operator, Value: "bob@example.com"},
		},
		RoleClaims: []string{"groups", "roles", "email"},
	}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(provider.Close)
	d.api.Use(admin.Settings{Provider: &admin.Provider{Provider: provider, Label: "Example"}})
	return d
}

// visit gets a page, after all redirects.
func (d *door) visit(c *http.Client, url string) (status int, text string) {
	d.t.Helper()
	r, err := http.NewRequestWithContext(d.t.Context(), "GET", url, nil)
	if err != nil {
		d.t.Fatal(err)
	}
	a, err := c.Do(r)
	if err != nil {
		d.t.Fatal(err)
	}
	defer a.Body.Close()
	body, err := io.ReadAll(a.Body)
	if err != nil {
		d.t.Fatal(err)
	}
	return a.StatusCode, string(body)
}

// comeBack logs in at the provider, and returns the URL with which the browser comes back.
func (d *door) comeBack(c *http.Client) *url.URL {
	d.t.Helper()
	var back *url.URL
	c.CheckRedirect = func(r *http.Request, _ []*http.Request) error {
		if r.URL.Path == callbackPath {
			back = r.URL
			return http.ErrUseLastResponse
		}
		return nil
	}
	defer func() { c.CheckRedirect = nil }()
	if status, text := d.visit(c, d.url+providerPath); back == nil {
		d.t.Fatalf("status %d: %s", status, text)
	}
	return back
}

func TestAnIdentityProviderSaysWhoSomebodyIs(t *testing.T) {
	t.Parallel()
	p := newIdentityProvider(t)
	d := openWith(t, p)
	c := browser(t)
	ways := d.expect(c, "GET", "/api/v1/login", nil, 200, "")["items"].([]any)
	if len(ways) != 1 || ways[0].(object)["label"] != "Example" ||
		ways[0].(object)["path"] != providerPath {
		t.Errorf("the ways to log in are %v", ways)
	}
	status, text := d.visit(c, d.url+providerPath)
	if status != 200 || !strings.Contains(text, `content="0; url=../../../../"`) {
		t.Fatalf("status %d: %s", status, text)
	}
	me := d.expect(c, "GET", "/api/v1/me", nil, 200, "")
	if me["name"] != "oidc:ann" || !slices.Contains(me["scopes"].([]any), any("accounts")) {
		t.Errorf("logged in as %v", me)
	}
	if got := <-d.events; got != "login" {
		t.Errorf("the audit log has %q", got)
	}
	d.expect(c, "POST", "/api/v1/logout", nil, 204, "")
	d.expect(c, "GET", "/api/v1/me", nil, 401, "not_logged_in")
}

func TestAnOddKeyOfTheProviderStopsNoLogin(t *testing.T) {
	t.Parallel()
	p := newIdentityProvider(t)
	p.set(func() { p.oddKeys = true })
	d := openWith(t, p)
	if status, text := d.visit(browser(t), d.url+providerPath); status != 200 {
		t.Errorf("status %d: %s", status, text)
	}
}

func TestTheHighestRoleOfAllClaimsCounts(t *testing.T) {
	t.Parallel()
	p := newIdentityProvider(t)
	d := openWith(t, p)
	for _, test := range []struct {
		token, info object
		scopes      int // 0: no role
	}{
		{object{"groups": []string{"staff"}}, nil, len(accounts.Viewer.Scopes())},
		{object{"groups": "staff"}, nil, len(accounts.Viewer.Scopes())},
		{
			object{"groups": []string{"staff"}},
			object{"roles": []string{"night shift"}},
			len(accounts.Operator.Scopes()),
		},
		{
			object{"groups": []string{"staff"}},
			object{"groups": []string{"mqtt admins"}},
			len(accounts.Viewer.Scopes()), // the signed claim counts
		},
		{object{"groups": []string{"Staff", "mqtt"}}, nil, 0},
		{
			object{"groups": nil, "email": "bob@example.com", "email_verified": true},
			nil,
			len(accounts.Operator.Scopes()),
		},
		{object{"groups": nil, "email": "bob@example.com"}, nil, 0},
		{object{"groups": nil}, nil, 0},
	} {
		p.set(func() { p.claims, p.info = test.token, test.info })
		c := browser(t)
		status, text := d.visit(c, d.url+providerPath)
		if test.scopes == 0 {
			if status != 403 || !strings.Contains(text, "ann has no role here") {
				t.Errorf("%v: status %d, %s", test.token, status, text)
			}
			d.expect(c, "GET", "/api/v1/me", nil, 401, "not_logged_in")
			continue
		}
		me := d.expect(c, "GET", "/api/v1/me", nil, 200, "")
		if len(me["scopes"].([]any)) != test.scopes {
			t.Errorf("%v and %v: status %d, %v", test.token, test.info, status, me)
		}
	}
}

func TestATokenThatIsNotForThisLoginIsRefused(t *testing.T) {
	t.Parallel()
	p := newIdentityProvider(t)
	d := openWith(t, p)
	for name, claims := range map[string]object{
		"nonce": {"nonce": "of another login"}, "no nonce": {"nonce": nil},
		"audience": {"aud": "another client"},
		"party":    {"aud": []string{"unio", "other"}, "azp": "other"},
		"expired":  {"exp": 1}, "issuer": {"iss": "https://evil.example"},
		"nobody": {"preferred_username": nil, "sub": "\n"},
	} {
		p.set(func() { p.claims = claims })
		c := browser(t)
		status, text := d.visit(c, d.url+providerPath)
		if status != 502 || !strings.Contains(text, "provider failed") {
			t.Errorf("%s: status %d, %s", name, status, text)
		}
		d.expect(c, "GET", "/api/v1/me", nil, 401, "not_logged_in")
	}
	p.set(func() { p.claims, p.info = object{"groups": nil}, object{"sub": "43"} })
	if status, _ := d.visit(browser(t), d.url+providerPath); status != 502 {
		t.Errorf("an answer about another user: status %d", status)
	}
}

func TestOnlyTheBrowserThatBeganALoginEndsIt(t *testing.T) {
	t.Parallel()
	p := newIdentityProvider(t)
	d := openWith(t, p)
	ann, eve := browser(t), browser(t)
	anns, eves := d.comeBack(ann), d.comeBack(eve)
	if status, _ := d.visit(ann, eves.String()); status != 401 {
		t.Errorf("a link of somebody else: status %d", status)
	}
	wrong := *anns
	wrong.RawQuery = strings.Replace(anns.RawQuery, "state=", "state=x", 1)
	if status, _ := d.visit(ann, wrong.String()); status != 401 {
		t.Errorf("a wrong state: status %d", status)
	}
	if status, _ := d.visit(ann, d.url+callbackPath); status != 401 {
		t.Errorf("no state: status %d", status)
	}
	second := d.comeBack(ann) // in another tab
	for _, u := range []*url.URL{anns, second} {
		if status, text := d.visit(ann, u.String()); status != 200 {
			t.Errorf("status %d, %s", status, text)
		}
		if status, _ := d.visit(ann, u.String()); status != 401 {
			t.Errorf("the same link again: status %d", status)
		}
	}
	refused := d.comeBack(eve)
	q := refused.Query()
	q.Set("error", "access_denied")
	refused.RawQuery = q.Encode()
	if status, _ := d.visit(eve, refused.String()); status != 502 {
		t.Errorf("refused by the provider: status %d", status)
	}
}

// TestASessionEndsWhenTheProviderSaysSo has a provider whose tokens expire at once, so that the
// broker asks it again with each request.
func TestASessionEndsWhenTheProviderSaysSo(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		change func(p *identityProvider)
		ends   bool
	}{
		"nothing":       {func(*identityProvider) {}, false},
		"it is down":    {func(p *identityProvider) { p.down = true }, false},
		"logged out":    {func(p *identityProvider) { p.revoked = true }, true},
		"another role":  {func(p *identityProvider) { p.claims["groups"] = "staff" }, true},
		"no role":       {func(p *identityProvider) { p.claims["groups"] = "others" }, true},
		"somebody else": {func(p *identityProvider) { p.claims["sub"] = "43" }, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newIdentityProvider(t)
			p.set(func() { p.renews = true })
			d := openWith(t, p)
			c := browser(t)
			if status, text := d.visit(c, d.url+providerPath); status != 200 {
				t.Fatalf("status %d, %s", status, text)
			}
			p.set(func() { test.change(p) })
			asked := p.asked("/token")
			status := 200
			testenv.Until(t, "the provider is asked", func() bool {
				status, _ = d.ask(c, "GET", "/api/v1/me", nil)
				return status != 200 || !test.ends && p.asked("/token") > asked
			})
			if status, _ = d.ask(c, "GET", "/api/v1/me", nil); (status != 200) != test.ends {
				t.Errorf("then the status is %d", status)
			}
		})
	}
}

func TestAProviderThatIsDownIsAskedAgainLater(t *testing.T) {
	t.Parallel()
	p := newIdentityProvider(t)
	p.set(func() { p.down = true })
	d := openWith(t, p)
	d.addUser("bob", accounts.Viewer)
	for range 20 {
		status, text := d.visit(browser(t), d.url+providerPath)
		if status != 502 || !strings.Contains(text, `"../../../api/v1/login/oidc"`) {
			t.Errorf("status %d, %s", status, text)
		}
	}
	if n := p.asked("/.well-known/openid-configuration"); n > 3 {
		t.Errorf("the provider was asked %d times", n)
	}
	d.logIn("bob")
}

func TestANewKeyOfTheProviderIsFetched(t *testing.T) {
	t.Parallel()
	p := newIdentityProvider(t)
	d := openWith(t, p)
	for _, key := range []string{"first", "second"} {
		p.rotate(key)
		for range 3 {
			if status, text := d.visit(browser(t), d.url+providerPath); status != 200 {
				t.Errorf("key %s: status %d, %s", key, status, text)
			}
		}
	}
	if n := p.asked("/keys"); n != 2 {
		t.Errorf("the keys were fetched %d times; want 2", n)
	}
}

func TestGarbageFromOneAddressIsLimited(t *testing.T) {
	t.Parallel()
	p := newIdentityProvider(t)
	d := openWith(t, p)
	c := browser(t)
	for range 100 {
		back := d.comeBack(c)
		q := back.Query()
		q.Set("code", "x")
		back.RawQuery = q.Encode()
		if status, _ := d.visit(c, back.String()); status == 429 {
			break
		}
	}
	if n := p.asked("/token"); n > 60 {
		t.Errorf("the provider was asked %d times", n)
	}
}

// TestTheWayBackFitsTheProxy shows that the provider sends browsers back to where they came from.
func TestTheWayBackFitsTheProxy(t *testing.T) {
	t.Parallel()
	p := newIdentityProvider(t)
	d := openWith(t, p)
	c := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error {
		return http.ErrUseLastResponse
	}}
	begin := func(headers ...string) (redirect string, cookie *http.Cookie) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), "GET", d.url+providerPath, nil)
		if err != nil {
			t.Fatal(err)
		}
		for i := 0; i < len(headers); i += 2 {
			r.Header.Set(headers[i], headers[i+1])
		}
		r.Host = "localhost:8443"
		a, err := c.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer a.Body.Close()
		to, err := a.Location()
		if err != nil || len(a.Cookies()) != 1 {
			t.Fatal(err, a.Cookies())
		}
		return to.Query().Get("redirect_uri"), a.Cookies()[0]
	}
	to, cookie := begin()
	if to != "http://localhost:8443"+callbackPath || cookie.Secure ||
		cookie.SameSite != http.SameSiteLaxMode {
		t.Errorf("without a proxy: %s, %v", to, cookie)
	}
	to, cookie = begin("X-Forwarded-Proto", "https, http")
	if to != "https://localhost:8443"+callbackPath || !cookie.Secure ||
		!strings.HasPrefix(cookie.Name, "__Host-") {
		t.Errorf("behind a proxy: %s, %v", to, cookie)
	}
}

func TestAReloadEndsSessionsOfTheProviderBefore(t *testing.T) {
	t.Parallel()
	p := newIdentityProvider(t)
	dir := t.TempDir()
	secret := filepath.Join(dir, "secret")
	servertest.Write(t, secret, "hush\n")
	part := admin.NewPart(admin.Options{}, nil, nil)
	t.Cleanup(func() { _ = part.Close(t.Context()) })
	d := &door{t: t, api: part.API}
	d.serve(config.Listener{})
	use := func(lines string) {
		t.Helper()
		cfg, err := config.Parse("unio.conf", strings.NewReader("admin_listener off\n"+lines))
		if err != nil {
			t.Fatal(err)
		}
		prepared, err := part.Prepare(cfg)
		if err != nil {
			t.Fatal(err)
		}
		prepared.Use()
	}
	lines := "admin_oidc_issuer " + p.url + "\nadmin_oidc_client_id unio\n" +
		"admin_oidc_client_secret_file " + secret + "\n"
	use(lines + "admin_oidc_role admin mqtt admins\n")
	c := browser(t)
	if status, text := d.visit(c, d.url+providerPath); status != 200 {
		t.Fatalf("status %d, %s", status, text)
	}
	use(lines + "admin_oidc_role admin mqtt admins\nadmin_oidc_label Example\n")
	d.expect(c, "GET", "/api/v1/me", nil, 200, "")
	use(lines + "admin_oidc_role viewer mqtt admins\n")
	d.expect(c, "GET", "/api/v1/me", nil, 401, "not_logged_in")
}

func TestAnIncompleteProviderIsAMistake(t *testing.T) {
	t.Parallel()
	const id, role = "\nadmin_oidc_client_id unio", "\nadmin_oidc_role viewer *"
	const issuer = "admin_oidc_issuer https://id.example.com"
	for lines, want := range map[string]string{
		issuer + role:                     "1: admin_oidc_issuer: expected a client id",
		issuer + id:                       "1: admin_oidc_issuer: expected a role",
		"admin_oidc_issuer x" + id + role: "1: admin_oidc_issuer: expected the URL",
		issuer + id + role + "\nadmin_oidc_client_secret_file /none": "4: admin_oidc_client_sec",
		issuer + id + role + "\nadmin_oidc_cafile provider_test.go":  "expected PEM certificates",
		issuer + id + role + "\nadmin_oidc_redirect_url https://x/":  "4: admin_oidc_redirect_url:",
	} {
		cfg, err := config.Parse("unio.conf", strings.NewReader(lines))
		if err != nil {
			t.Fatal(err)
		}
		_, err = admin.NewPart(admin.Options{}, nil, nil).Prepare(cfg)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\ngives %v\nwant %s", lines, err, want)
		}
	}
}

func TestWhatOthersCanReadIsAWarning(t *testing.T) {
	t.Parallel()
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("{}"), 0o644); err != nil {
		t.Fatal(err)
	}
	lines := []string{
		"admin_file " + secret, "admin_oidc_client_secret_file " + secret,
		"admin_oidc_client_id unio", "admin_oidc_role viewer *",
		"admin_oidc_issuer http://id.example.com", "admin_listener 9883 0.0.0.0",
	}
	cfg, err := config.Parse("unio.conf", strings.NewReader(strings.Join(lines, "\n")))
	if err != nil {
		t.Fatal(err)
	}
	c, err := admin.NewPart(admin.Options{}, nil, nil).Prepare(cfg)
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []int{1, 2, 5, 6} {
		if !slices.ContainsFunc(c.Warnings, func(w config.Warning) bool { return w.Line == line }) {
			t.Errorf("no warning about %s: %v", lines[line-1], c.Warnings)
		}
	}
}
