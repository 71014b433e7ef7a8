package admin

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/transport/httpserver"
	"github.com/uniomq/unio/mqtt"
)

// Me is who has asked.
type Me struct {
	Name   string           `json:"name"`
	Via    string           `json:"via" enum:"session,key,socket,proxy"`
	Scopes []accounts.Scope `json:"scopes"`
	Tenant string           `json:"tenant,omitempty" doc:"the caller may use only the operations with x-tenants, within this tenant"`
}

// session is the answer that begins a session.
type session struct {
	SetCookie http.Cookie `header:"Set-Cookie"`
	Body      Me
}

// farewell is the answer that ends a session.
type farewell struct {
	SetCookie http.Cookie `header:"Set-Cookie"`
}

type credentials struct {
	Body struct {
		Name     string `json:"name" minLength:"1" maxLength:"1000"`
		Password string `json:"password" minLength:"1" maxLength:"1000"`
	}
}

// addLogin adds what a browser does first.
func (a *API) addLogin() {
	const tag = "Authentication"
	Add(a, public, Describe(http.MethodPost, "/login", "login", tag, "Log in"),
		func(ctx context.Context, in *credentials) (*session, error) {
			Note(ctx, slog.String("user", in.Body.Name))
			u, _ := a.o.Accounts.User(in.Body.Name)
			if p := serverOf(ctx).login(ctx, in.Body.Name, in.Body.Password); p != nil {
				return nil, p
			}
			return a.begin(ctx, u)
		})
	Add(a, public, Describe(http.MethodPost, "/logout", "logout", tag, "Log out"),
		func(ctx context.Context, _ *struct{}) (*farewell, error) {
			if c := CallerOf(ctx); c != nil && c.token != "" {
				a.askHome(ctx, c.token, SessionQuery{End: true})
			}
			return &farewell{newCookie(ctx, serverOf(ctx).cookie, "", -1)}, nil
		})
	Add(a, public, Describe(http.MethodGet, "/me", "me", tag,
		"Get the caller's identity and permissions"),
		func(ctx context.Context, _ *struct{}) (*struct{ Body Me }, error) {
			c := CallerOf(ctx)
			if c == nil || c.barred != nil {
				return nil, a.allow(c, accounts.ReadClients, http.MethodGet)
			}
			return &struct{ Body Me }{Me{c.Name, c.Via, c.Scopes, c.Tenant}}, nil
		})
	Add(a, public, Describe(http.MethodPost, "/setup", "setup", tag,
		"Create the first admin with the token of a setup link"), a.firstAdmin)
}

// setupRequest has the token of a setup link.
type setupRequest struct {
	Body struct {
		Token    string `json:"token" maxLength:"100"`
		Name     string `json:"name" minLength:"1" maxLength:"1000"`
		Password string `json:"password" minLength:"8" maxLength:"1000"`
	}
}

func (a *API) firstAdmin(ctx context.Context, in *setupRequest) (*session, error) {
	Note(ctx, slog.String("user", in.Body.Name))
	if !a.o.Accounts.MaySetUp(in.Body.Token) { // before the hash, which is expensive
		return nil, accountProblem(accounts.ErrSetup)
	}
	h, err := a.NewHash(ctx, in.Body.Password)
	if err != nil {
		return nil, err
	}
	if err := a.o.Accounts.SetUp(in.Body.Token, in.Body.Name, h); err != nil {
		return nil, accountProblem(err)
	}
	u, _ := a.o.Accounts.User(in.Body.Name)
	return a.begin(ctx, u)
}

// begin begins a session of a user who has proved to be u.
func (a *API) begin(ctx context.Context, u accounts.User) (*session, error) {
	if u.Tenant != "" {
		c := &Caller{Tenant: u.Tenant}
		if a.admit(ctx, c)(); c.barred != nil {
			return nil, c.barred
		}
	}
	token, ok := a.o.Accounts.Begin(u)
	if !ok {
		return nil, NewProblem(http.StatusUnauthorized, "login_failed",
			"the account has changed meanwhile")
	}
	a.arrived(ctx)
	return &session{
		SetCookie: a.sessionCookie(ctx, token),
		Body:      Me{u.Name, "session", u.Role.Scopes(), u.Tenant},
	}, nil
}

// arrived is called when a session has begun. It ends the one that the browser had before, and lets
// the record of the request count, although nobody had logged in when it came.
func (a *API) arrived(ctx context.Context) {
	if c := CallerOf(ctx); c != nil && c.token != "" {
		a.askHome(ctx, c.token, SessionQuery{End: true})
	}
	if r := recordOf(ctx); r != nil {
		r.proved = true
	}
}

// login checks a password, with the same protection from guessing as for MQTT clients, but
// within a budget of its own.
func (s *Server) login(ctx context.Context, name, password string) *Problem {
	budget := s.api.loginBudget
	release, p := budget.admit(ctx)
	if p != nil {
		return p
	}
	defer release()
	c := &broker.Client{
		ID: "admin", Listener: s.name, Username: name, HasUsername: true,
		RemoteAddr: ctx.Value(clientKey{}).(net.Addr),
		LocalAddr:  httpserver.ConnOf(ctx).LocalAddr(),
		// Forwarded counts guesses from every address, also those of proxies and of this machine.
		// auth_ban_exempt is for devices, which do not let anybody change the settings.
		Transport: &broker.Transport{Forwarded: true},
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := s.api.o.Login(auth.WithOwnTurns(ctx, budget.takeTurn), c, []byte(password))
	if errors.Is(err, mqtt.ServerBusy) {
		return budget.noTurn()
	}
	if err != nil {
		return NewProblem(http.StatusUnauthorized, "login_failed",
			"the name or the password is wrong, or there were too many attempts")
	}
	return nil
}

// NewHash hashes a new password when it is the turn of the request, among all logins.
func (a *API) NewHash(ctx context.Context, password string) (*auth.Hash, error) {
	from, _ := ctx.Value(clientKey{}).(net.Addr)
	return a.o.Gate.NewHash(ctx, &broker.Client{RemoteAddr: from}, auth.Argon2id, []byte(password))
}
