package admin

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os/user"
	"slices"
	"strconv"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/lib/namedpipe"
	"github.com/uniomq/unio/internal/transport/httpserver"
)

// Caller is who has sent a request.
type Caller struct {
	Name    string // of a user, of a key, or of the operating system's user
	Via     string // "session", "key", "socket" or "proxy"
	Address string
	Scopes  []accounts.Scope
	// Tenant confines the caller to one tenant, see ForTenants. It is empty for the broker's own
	// operators.
	Tenant string `json:",omitempty"`

	shares    *shares // It is set while a request of a tenant is open.
	maxAnswer int     // bytes, see CheckAnswerSize; 0: no limit

	held   *broker.Tenant
	barred *Problem // why the caller's tenant is not active
	token  string   // the value of the session's cookie
	byUID  bool     // the operating system vouches for the caller, who needs no account
	// still reports whether the caller has the same rights as when the request came. It does not
	// keep a session alive. It is nil for one who cannot lose them.
	still func() bool
	// stands is like still, but goes on after a logout if the caller has an account.
	stands func() bool
	ended  chan struct{} // closed by watch
}

// Ended is closed when the caller loses rights during the request. The context of the request ends
// then, too, so only a handler that has taken the connection needs this.
func (c *Caller) Ended() <-chan struct{} { return c.ended }

// KeepsRights reports whether the caller still has the rights of its request, for work that
// outlasts the request. A logout does not end them if the caller has an account.
func (c *Caller) KeepsRights() bool {
	if c.stands != nil {
		return c.stands()
	}
	return !c.lost()
}

// lost reports whether the caller has lost rights since the request came.
func (c *Caller) lost() bool { return c.still != nil && !c.still() }

// May reports whether the caller may do one kind of thing.
func (c *Caller) May(s accounts.Scope) bool { return c != nil && slices.Contains(c.Scopes, s) }

// Party returns who counts where callers share something fairly: a tenant's operators count as one.
func (c *Caller) Party() string {
	if c.Tenant != "" {
		return accounts.ForeignOwner("tenant", c.Tenant)
	}
	return c.Name
}

// account returns the name for what belongs to the caller.
func (c *Caller) account() string {
	if c.byUID {
		return accounts.ForeignOwner("socket", c.Name)
	}
	return c.Name
}

// callerKey is the context key of the *Caller.
type callerKey struct{}

// CallerOf returns who has sent the request of an operation. It is nil for a public operation that
// somebody unknown has asked for.
func CallerOf(ctx context.Context) *Caller {
	c, _ := ctx.Value(callerKey{}).(*Caller)
	return c
}

// WithCaller returns a context in which c asks. It is for what another machine has checked.
func WithCaller(ctx context.Context, c *Caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// clientKey is the context key of the net.Addr that a request has come from.
type clientKey struct{}

// AddressOf returns the address that a request has come from, or that a trusted proxy says.
func AddressOf(ctx context.Context) net.Addr { return ctx.Value(clientKey{}).(net.Addr) }

// clientOf returns the address that a request has come from: that of the other side, or the one
// that a trusted proxy says.
func (s *Server) clientOf(r *http.Request) (net.Addr, *Problem) {
	peer := httpserver.ConnOf(r.Context()).RemoteAddr()
	values := r.Header[httpserver.ForwardedFor]
	if len(values) == 0 || s.unix {
		return peer, nil
	}
	if !s.proxies.Trust(peer) {
		s.hint.Do(func() {
			s.api.o.Log.Warn(fmt.Sprintf("listener %s: %v sends X-Forwarded-For, which is not "+
				"trusted. If it is a proxy of yours, name it in websockets_forwarded_for: "+
				"otherwise bans and the audit log use the proxy's address.", s.name, peer))
		})
		return peer, nil
	}
	client, err := s.proxies.ClientOf(values, peer)
	if err != nil {
		return nil, NewProblem(http.StatusBadRequest, "bad_request", err.Error())
	}
	if client == nil {
		client = peer
	}
	return client, nil
}

// addressOf returns the address that a request has come from, for people to read.
func addressOf(ctx context.Context) string {
	if a := ctx.Value(clientKey{}).(net.Addr); a.Network() != "unix" {
		return a.String()
	}
	return "this machine"
}

// identify returns who has sent a request, or nil if that is not known. The error is for somebody
// who is known, but has no right to anything.
func (s *Server) identify(r *http.Request) (*Caller, *Problem) {
	conn := httpserver.ConnOf(r.Context())
	c := &Caller{Address: addressOf(r.Context()), ended: make(chan struct{})}
	// another scheme is for a proxy in front of the broker, which may have let it through
	if secret, isKey := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer "); isKey {
		k, ok := s.api.o.Accounts.Key(secret)
		if !ok {
			return nil, NewProblem(http.StatusUnauthorized, "unknown_key",
				"the key is not valid, or has expired; expected 'Authorization: Bearer KEY'")
		}
		c.Name, c.Via, c.Scopes, c.Tenant = k.Owner+"/"+k.Name, "key", k.Scopes, k.Tenant
		c.still = func() bool {
			now, ok := s.api.o.Accounts.Key(secret)
			return ok && slices.Equal(now.Scopes, k.Scopes) && now.Tenant == k.Tenant
		}
		return c, nil
	}
	if s.unix {
		return s.peer(conn, c)
	}
	if s.vouchedByProxy(r, c) {
		return c, nil
	}
	u, value := s.session(r)
	if u == nil {
		return nil, nil
	}
	c.Name, c.Via, c.Scopes, c.token = u.Name, "session", u.Role.Scopes(), value
	c.Tenant = u.Tenant
	c.still = func() bool {
		return s.api.askHome(context.Background(), value, SessionQuery{}) != nil
	}
	if c.stands = c.still; !strings.HasPrefix(u.Name, guestPrefix) {
		c.stands = func() bool { return s.api.o.Accounts.Unchanged(*u) }
	}
	return c, nil
}

// peer identifies the process at the other end of a Unix socket or a named pipe.
func (s *Server) peer(conn *httpserver.Conn, c *Caller) (*Caller, *Problem) {
	if name, isPipe := namedpipe.UserOf(conn.Bottom()); isPipe {
		// Windows lets only the broker's user and administrators open the pipe.
		c.Via, c.Name = "socket", name
		c.Scopes, c.byUID = accounts.Admin.Scopes(), true
		return c, nil
	}
	uid, err := peerUser(conn)
	if err != nil {
		return nil, NewProblem(http.StatusForbidden, "unknown_peer",
			"the operating system does not identify the caller: "+err.Error()+"; use a key")
	}
	return s.asUser(uid, c)
}

// asUser identifies a user of the operating system.
func (s *Server) asUser(uid int, c *Caller) (*Caller, *Problem) {
	c.Via, c.Name = "socket", strconv.Itoa(uid)
	if u, err := user.LookupId(c.Name); err == nil {
		c.Name = u.Username
	}
	if uid == 0 || uid == effectiveUser() {
		c.Scopes, c.byUID = accounts.Admin.Scopes(), true
		return c, nil
	}
	account, ok := s.api.o.Accounts.User(c.Name)
	if !ok {
		return nil, NewProblem(http.StatusForbidden, "no_account", "the user "+c.Name+
			" has no account here; 'unio admin user add "+c.Name+" --role viewer' creates one")
	}
	c.Scopes, c.Tenant = account.Role.Scopes(), account.Tenant
	c.still = func() bool { return s.api.o.Accounts.Unchanged(account) }
	c.stands = c.still
	return c, nil
}

// NewOperator implements fanout.Operators.
func (*API) NewOperator() any { return new(Caller) }

// OperatorOf implements fanout.Operators.
func (*API) OperatorOf(ctx context.Context) any { return CallerOf(ctx) }

// WithOperator implements fanout.Operators.
func (*API) WithOperator(ctx context.Context, operator any) context.Context {
	c, _ := operator.(*Caller)
	return WithCaller(ctx, c)
}

// TenantOf implements fanout.Operators.
func (*API) TenantOf(ctx context.Context) string { return TenantOf(ctx) }
