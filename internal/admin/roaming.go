package admin

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/admin/accounts"
)

// Behind a load balancer, a browser comes to any node of a cluster. Its session stays in the memory
// of the node where it began, its home. The cookie names that node, and the others ask it at each
// request. So a logout counts everywhere at once.

// Roaming connects the sessions of a cluster's nodes.
type Roaming struct {
	// Here returns the ID of this node. It is empty without a cluster.
	Here func() string
	// Ask returns the result of AnswerSession on another node, or nil.
	Ask func(ctx context.Context, node string, q SessionQuery) *accounts.User
}

// SessionQuery is a question to the home of a session.
type SessionQuery struct {
	Token string
	Use   bool // keeps the session alive
	End   bool
}

// roamTime is how long the home of a session may take to answer.
const roamTime = 2 * time.Second

// Roam makes sessions count on all nodes. Call it before the first Server serves.
func (a *API) Roam(r Roaming) { a.roaming = r }

// AnswerSession returns the user of a session of this node, or nil. If q neither uses nor ends the
// session, the user is empty.
func (a *API) AnswerSession(q SessionQuery) *accounts.User {
	switch {
	case q.End:
		a.o.Accounts.End(q.Token)
	case q.Use:
		if u, ok := a.o.Accounts.Session(q.Token); ok {
			a.renew(q.Token)
			return &u
		}
	default:
		if a.renew(q.Token); a.o.Accounts.Alive(q.Token) {
			return new(accounts.User)
		}
	}
	return nil
}

// askHome is AnswerSession for the value of a cookie, wherever its session is.
func (a *API) askHome(ctx context.Context, value string, q SessionQuery) *accounts.User {
	token, home, _ := strings.Cut(value, ".")
	if q.Token = token; home == "" || home == a.roaming.Here() {
		return a.AnswerSession(q)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), roamTime)
	defer cancel()
	u := a.roaming.Ask(ctx, home, q)
	if u == nil || !q.Use {
		return u
	}
	// the nodes may have different accounts and providers
	guest := strings.HasPrefix(u.Name, guestPrefix)
	if guest && a.settings.Load().Provider == nil || !guest && !a.o.Accounts.Unchanged(*u) {
		return nil
	}
	return u
}

// sessionCookie returns the cookie for a session that has begun here.
func (a *API) sessionCookie(ctx context.Context, token string) http.Cookie {
	if here := a.roaming.Here(); here != "" {
		token += "." + here
	}
	return newCookie(ctx, serverOf(ctx).cookie, token, accounts.SessionLife)
}

// cookiePrefix begins the name of a session's cookie. The port of the listener follows.
const cookiePrefix = "unio_session_"

// maxCookies is how many cookies of a request are tried.
const maxCookies = 4

// session returns the user of a request's session with the value of its cookie, or nil. In a
// cluster the cookie may be that of a listener with another port.
func (s *Server) session(r *http.Request) (u *accounts.User, value string) {
	ctx := r.Context()
	all := r.CookiesNamed(cookieName(ctx, s.cookie))
	all = all[:min(len(all), 1)]
	for _, c := range r.Cookies() {
		if strings.HasPrefix(c.Name, cookieName(ctx, cookiePrefix)) &&
			c.Name != cookieName(ctx, s.cookie) && strings.Contains(c.Value, ".") {
			all = append(all, c)
		}
	}
	for _, c := range all[:min(len(all), maxCookies)] {
		if u := s.api.askHome(ctx, c.Value, SessionQuery{Use: true}); u != nil {
			return u, c.Value
		}
	}
	return nil, ""
}
