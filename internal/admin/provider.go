package admin

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/oidc"
	"github.com/uniomq/unio/internal/lib/limits/lograte"
)

// The paths of the login through an identity provider, and how long it may take at the provider.
const (
	providerPath = prefix + "/login/oidc"
	callbackPath = providerPath + "/callback"
	loginTime    = 10 * time.Minute
)

// guestPrefix begins the names of those who have no account here. No account can have such a name,
// so nobody can pass for somebody else by a name at the provider.
const guestPrefix = "oidc:"

// logins limits what strangers can cause: each end of a login costs the provider some requests, and
// each failure is a line in the log.
type logins struct {
	ends, failures lograte.Budget[netip.Prefix]
}

func newLogins() *logins {
	l := &logins{}
	l.ends.Each, l.ends.All, l.ends.Period = 60, 600, time.Minute
	l.failures.Each, l.failures.All, l.failures.Period = 5, 30, time.Minute
	return l
}

// LoginLink is another way to log in than by a password.
type LoginLink struct {
	Label string `json:"label" doc:"the text for a link"`
	Path  string `json:"path" doc:"where the link leads; it must not be the target of a form"`
}

// addProvider adds the login through an identity provider. It is for browsers, so it answers with
// pages.
func (a *API) addProvider() {
	Add(a, public, Describe(http.MethodGet, "/login", "list-logins", "Who you are",
		"List the login methods other than name and password"),
		func(ctx context.Context, _ *struct{}) (*Items[LoginLink], error) {
			if p := a.providerFor(ctx); p != nil {
				return ItemsOf([]LoginLink{{p.Label, providerPath}}), nil
			}
			return ItemsOf[LoginLink](nil), nil
		})
	type step = func(w http.ResponseWriter, r *http.Request, p *Provider) (status int, text string)
	answer := func(f step) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			p := a.providerFor(r.Context())
			if p == nil || r.Method != http.MethodGet {
				NotFound("no_provider", "there is no identity provider; see admin_oidc_issuer").Write(w)
				return
			}
			status, text := f(w, r, p)
			w.Header().Set("Content-Type", "text/html; charset=utf-8")
			w.WriteHeader(status)
			// a proxy may have the broker below a path of its own, so links are relative
			root := strings.Repeat("../", strings.Count(r.URL.Path, "/")-1)
			page := loginPage(status == http.StatusOK, text, root)
			_, _ = io.WriteString(w, page) // fails if the client has disconnected
		}
	}
	a.mux.HandleFunc(providerPath, answer(a.beginLogin))
	a.mux.HandleFunc(callbackPath, answer(a.endLogin))
}

// providerFor returns the identity provider for a request; nil for none.
func (a *API) providerFor(ctx context.Context) *Provider {
	if serverOf(ctx).unix {
		return nil // no browser comes this way
	}
	return a.settings.Load().Provider
}

// callbackURL returns where the identity provider sends the browser of a request. The host has been
// checked, and the provider checks the whole URL.
func (p *Provider) callbackURL(r *http.Request) string {
	switch {
	case p.RedirectURL != "":
		return p.RedirectURL
	case isSecure(r.Context()):
		return "https://" + r.Host + callbackPath
	}
	return "http://" + r.Host + callbackPath
}

// beginLogin sends a browser to the identity provider. The secret of the login stays in a cookie,
// which the browser must also send when it comes back from there.
func (a *API) beginLogin(w http.ResponseWriter, r *http.Request, p *Provider) (int, string) {
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	l, err := p.Begin(ctx, p.callbackURL(r))
	if err != nil {
		return a.failed(r, err)
	}
	c := newCookie(r.Context(), loginCookie(l.State), l.Secret, loginTime)
	c.SameSite = http.SameSiteLaxMode
	http.SetCookie(w, &c)
	w.Header().Set("Location", l.URL)
	return http.StatusFound, "The login continues at the identity provider."
}

// loginCookie returns the name of the cookie of a login. Each login has its own, so that it may
// begin in two tabs.
func loginCookie(state string) string { return "unio_login_" + state[:min(len(state), 8)] }

// endLogin handles a browser that comes back from the identity provider. It begins a session. The
// page that it answers leads on: browsers do not send the cookie of the session with a request that
// another site has caused, and that includes a redirect from here.
func (a *API) endLogin(w http.ResponseWriter, r *http.Request, p *Provider) (int, string) {
	q := r.URL.Query()
	state, name := q.Get("state"), cookieName(r.Context(), loginCookie(q.Get("state")))
	c, err := r.Cookie(name)
	if err != nil || subtle.ConstantTimeCompare([]byte(oidc.StateOf(c.Value)), []byte(state)) != 1 {
		return http.StatusUnauthorized, "This login was not started in this browser at this " +
			"address, or it took more than ten minutes."
	}
	over := newCookie(r.Context(), loginCookie(state), "", -1)
	http.SetCookie(w, &over)
	if refusal := q.Get("error"); refusal != "" {
		return a.failed(r, fmt.Errorf("the provider refuses it: %.100q %.300q", refusal,
			q.Get("error_description")))
	}
	if ok, _ := a.logins.ends.Take(time.Now(), networkOf(r.Context())); !ok {
		w.Header().Set("Retry-After", "60")
		return http.StatusTooManyRequests, "There are too many logins. Wait a minute."
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	who, err := p.Finish(ctx, p.callbackURL(r), c.Value, q.Get("code"))
	if refused, ok := errors.AsType[*oidc.RoleError](err); ok {
		a.record(r, refused.Identity, http.StatusForbidden)
		_, text := a.failed(r, err)
		return http.StatusForbidden, refused.Name + " has no role here. " + text
	}
	if err != nil {
		return a.failed(r, err)
	}
	token := a.o.Accounts.BeginGuest(guestOf(who))
	if now := a.providerFor(r.Context()); now == nil || now.Provider != p.Provider {
		a.o.Accounts.End(token) // a reload has ended such sessions, perhaps before this one began
		return a.failed(r, errors.New("the provider of the configuration has changed meanwhile"))
	}
	a.record(r, who, http.StatusOK)
	a.arrived(r.Context())
	session := a.sessionCookie(r.Context(), token)
	http.SetCookie(w, &session)
	return http.StatusOK, "You are logged in."
}

func guestOf(who oidc.Identity) accounts.Guest {
	u := accounts.User{Name: guestPrefix + who.Name, Role: who.Role, Created: time.Now()}
	return accounts.Guest{User: u, Due: who.Due, Proof: who}
}

// renew asks the identity provider about the guest of a session again, if it is time. Nobody waits
// for the answer: until it comes, the session goes on, and also if the provider is down.
func (a *API) renew(token string) {
	p := a.settings.Load().Provider
	g, due := a.o.Accounts.GuestDue(token)
	if !due || p == nil {
		return
	}
	a.renewing.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		who, err := p.Renew(ctx, g.Proof.(oidc.Identity))
		_, noRole := errors.AsType[*oidc.RoleError](err)
		switch {
		case err == nil:
			a.o.Accounts.Renew(token, guestOf(who))
		case noRole, errors.Is(err, oidc.ErrOver):
			a.o.Accounts.End(token)
			a.o.Log.Info(fmt.Sprintf("The session of operator %s ends: %.1000s", g.Name, err))
		case errors.Is(err, context.Canceled), errors.Is(err, http.ErrServerClosed):
			// the broker stops, or has another provider now
		default:
			if ok, _ := a.logins.failures.Take(time.Now(), netip.Prefix{}); ok {
				a.o.Log.Warn(fmt.Sprintf("The identity provider is not responding about operator "+
					"%s, whose session continues: %.1000s", g.Name, err))
			}
		}
	})
}

// record writes a login to the log and to the audit log, like one with a password.
func (a *API) record(r *http.Request, who oidc.Identity, status int) {
	a.report(r, nil, &record{operation: "login", proved: true, attrs: []slog.Attr{
		slog.String("user", guestPrefix+who.Name), slog.String("subject", who.Subject),
		slog.String("role", string(who.Role)),
	}}, status)
}

// failed logs why a login through the identity provider has failed, and returns the answer.
func (a *API) failed(r *http.Request, err error) (int, string) {
	ok, more := a.logins.failures.Take(time.Now(), networkOf(r.Context()))
	if ok {
		text := fmt.Sprintf("A login through the identity provider from %s has failed: %.1000s",
			addressOf(r.Context()), err)
		if more > 0 {
			text += fmt.Sprintf(" (and %d more)", more)
		}
		a.o.Log.Warn(text)
	}
	return http.StatusBadGateway, "The login through the identity provider failed. See the " +
		"broker's log for the reason."
}

// networkOf returns the address that a request has come from, or its /64 network.
func networkOf(ctx context.Context) netip.Prefix {
	a, ok := ctx.Value(clientKey{}).(*net.TCPAddr)
	if !ok {
		return netip.Prefix{}
	}
	return auth.Network(a.AddrPort().Addr().Unmap().WithZone(""))
}
