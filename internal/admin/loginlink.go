package admin

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/admin/accounts"
)

// OneTimeLink logs a browser in once.
type OneTimeLink struct {
	SetupLink
	Name string `json:"name" doc:"of the operator"`
}

type linkFor struct {
	Name string `query:"name" doc:"of the operator; by default the first admin"`
}

type linkToken struct {
	Body struct {
		Token string `json:"token" maxLength:"100"`
	}
}

func (a *API) addLoginLinks() {
	Add(a, accounts.ManageAccounts, Describe(http.MethodPost, "/login-link", "make-login-link",
		"Operators", "Create a login link. Only root and the broker's user may, over the socket"),
		a.makeLoginLink)
	Add(a, public, Describe(http.MethodPost, "/login/link", "login-by-link", "Authentication",
		"Log in with the token of a login link"),
		func(ctx context.Context, in *linkToken) (*session, error) {
			u, ok := a.o.Accounts.Redeem(in.Body.Token)
			if !ok {
				return nil, NewProblem(http.StatusUnauthorized, "login_failed",
					"the link was used or has expired; 'unio console' prints a new one")
			}
			Note(ctx, slog.String("user", u.Name))
			return a.begin(ctx, u)
		})
}

func (a *API) makeLoginLink(ctx context.Context, in *linkFor) (*struct{ Body OneTimeLink }, error) {
	if !CallerOf(ctx).byUID { // or one admin could act in the name of another
		return nil, NewProblem(http.StatusForbidden, "not_allowed",
			"only root and the broker's user get login links")
	}
	users := a.o.Accounts.Users()
	i := slices.IndexFunc(users, func(u accounts.User) bool {
		return u.Name == in.Name || in.Name == "" && u.ManagesAll()
	})
	if i < 0 {
		return nil, accountProblem(accounts.ErrUnknown)
	}
	Note(ctx, slog.String("user", users[i].Name))
	link := SetupLink{
		Token: a.o.Accounts.LoginLink(users[i]), Expires: time.Now().Add(accounts.LoginLife).UTC(),
	}
	if at := a.site(); at != "" {
		link.URL = at + "/#/login/" + link.Token
	}
	return &struct{ Body OneTimeLink }{OneTimeLink{link, users[i].Name}}, nil
}
