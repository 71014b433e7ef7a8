package admin

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/lib/cores"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/internal/lib/network"
)

// prefix begins the paths of all operations.
const prefix = "/api/v1"

// Options are what an [API] works with.
type Options struct {
	// Budgets is charged for the CPU time of the requests of tenants. It may be nil.
	Budgets *metering.Accounts

	Accounts *accounts.Accounts
	// Login checks the password of a user, who has an account.
	Login func(ctx context.Context, c *broker.Client, password []byte) error
	// Gate hashes new passwords. If it is nil, New makes one.
	Gate *auth.Gate
	Log  *slog.Logger
	// Audit writes an event to the audit log. It must not wait.
	Audit func(event string, attrs ...slog.Attr)
	// Version returns the version that the description of the API names. It may be nil.
	Version func() string
	// Manual returns the handler for the paths below /manual. It may be nil, or return nil.
	Manual func() http.Handler
	// Installer returns what sets up a broker without a configuration. It may be nil, or return
	// nil.
	Installer func() Installer
	// Network opens the TCP sockets of a Part.
	Network network.Network
}

// Settings are the options of the configuration that a reload may change.
type Settings struct {
	Hosts          []string
	Locked         bool // settings cannot be changed over the API
	FrameAncestors []string
	Provider       *Provider // nil for none
	Proxy          config.AuthProxy
	Volatile       bool  // the accounts are only in memory
	HasNoStore     bool  // all that the store would keep is only in memory
	MemoryLimit    int64 // bytes; 0: none
}

// API has the operations of all admin listeners.
type API struct {
	o        Options
	settings atomic.Pointer[Settings]
	mux      *http.ServeMux
	huma     huma.API
	records  records
	shares   *shares
	done     chan struct{} // closed by Close; ends streams
	site     func() string // the URL for browsers; empty if there is none
	logins   *logins
	roaming  Roaming
	tenants  Tenants        // nil: there are none
	starting *starting      // nil: it serves at once
	renewing sync.WaitGroup // of requests to the identity provider

	loginBudget, searchBudget *publicBudget
}

// New returns an API that has only the operations about accounts. Add all others before the first
// Server serves.
func New(o Options) *API {
	prepareHuma()
	if o.Gate == nil {
		o.Gate = auth.NewGate()
	}
	if o.Audit == nil {
		o.Audit = func(string, ...slog.Attr) {}
	}
	alone := Roaming{
		Here: func() string { return "" },
		Ask:  func(context.Context, string, SessionQuery) *accounts.User { return nil },
	}
	a := &API{
		roaming: alone,
		o:       o, mux: http.NewServeMux(), done: make(chan struct{}), logins: newLogins(),
		site: func() string { return "" },
	}
	a.settings.Store(&Settings{})
	a.shares = newShares(o.Budgets)
	a.loginBudget = newPublicBudget("logins", loginCoreShare)
	a.searchBudget = newPublicBudget("searches", searchCoreShare)
	a.records.tenantLines = newTenantLines()
	c := huma.DefaultConfig("Unio", "")
	c.OpenAPIPath, c.DocsPath, c.SchemasPath = "", "", "" // see addPages
	c.RejectUnknownQueryParameters = true
	c.CreateHooks = nil // no links to schemas in each answer
	c.Components.Schemas = huma.NewMapRegistry("#/components/schemas/", schemaName)
	c.Info.Description = "Clients, sessions, messages and settings of one broker."
	c.Components.SecuritySchemes = map[string]*huma.SecurityScheme{
		"key": {Type: "http", Scheme: "bearer", Description: "a key from /api/v1/keys"},
	}
	a.huma = humago.New(a.mux, c)
	a.addPages()
	a.addLogin()
	a.addLoginLinks()
	a.addInstallation()
	a.addProvider()
	a.addAccounts()
	a.addKeys()
	return a
}

// Use puts settings in force.
func (a *API) Use(s Settings) { a.settings.Store(&s) }

// Handle adds a handler for what is not an operation, such as metrics. Everybody who reaches the
// listener may ask it, if scope is empty. The request ends when its caller loses rights.
func (a *API) Handle(pattern string, scope accounts.Scope, h http.Handler) {
	a.handle(pattern, scope, false, h)
}

// HandleForTenants is Handle for a route that is open to callers with a tenant: see ForTenants.
func (a *API) HandleForTenants(pattern string, scope accounts.Scope, h http.Handler) {
	a.handle(pattern, scope, true, h)
}

func (a *API) handle(pattern string, scope accounts.Scope, open bool, h http.Handler) {
	a.mux.Handle(pattern, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := CallerOf(r.Context())
		p := cmp.Or(refuseTenant(c, open, r), a.allow(c, scope, r.Method))
		if scope != "" && p != nil {
			p.Write(w)
			return
		}
		release, p := a.open(c, r)
		if p != nil {
			p.Write(w)
			return
		}
		defer release()
		if out, ok := w.(*answer); ok {
			out.faithful = true // a long answer ends when the client disconnects
		}
		if watch(r.Context(), func(ctx context.Context) { h.ServeHTTP(w, r.WithContext(ctx)) }) {
			panic(http.ErrAbortHandler) // the client must not take a part for the whole
		}
	}))
}

// HandleRecorded is Handle for a download that needs several scopes. It is recorded when its answer
// begins, also if it is refused.
func (a *API) HandleRecorded(pattern, operation string, scopes []accounts.Scope, h http.Handler) {
	a.Handle(pattern, public, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := CallerOf(r.Context())
		w = &answer{ResponseWriter: w, faithful: true, begins: func(status int) {
			a.report(r, c, &record{operation: operation}, status)
		}}
		for _, scope := range scopes {
			if p := cmp.Or(refuseTenant(c, false, r), a.allow(c, scope, r.Method)); p != nil {
				p.Write(w)
				return
			}
		}
		h.ServeHTTP(w, r)
	}))
}

// Done is closed when the API closes. A handler that answers for long must then end.
func (a *API) Done() <-chan struct{} { return a.done }

// Close ends the answers that last.
func (a *API) Close() { close(a.done) }

// public is the scope of operations that need no account.
const public accounts.Scope = ""

// Describe returns the description of an operation, for Add. path is below /api/v1. name is a short
// name of the operation, such as "disconnect-client": the audit log and the description of the API
// have it. tag is the heading in that description.
func Describe(method, path, name, tag, summary string) huma.Operation {
	return huma.Operation{
		Method: method, Path: prefix + path, OperationID: name, Tags: []string{tag},
		Summary: summary,
	}
}

// Add adds an operation that needs a scope. The handler's error should be a *Problem; any other
// becomes status 500 and is logged.
func Add[I, O any](
	a *API, scope accounts.Scope, op huma.Operation,
	handler func(context.Context, *I) (*O, error),
) {
	huma.Register(a.huma, a.guard(scope, op), func(ctx context.Context, in *I) (*O, error) {
		if scope != public && CallerOf(ctx).lost() { // while the body was on its way
			return nil, rightsEnded()
		}
		out, err := handler(ctx, in)
		if err != nil && ctx.Err() != nil && scope != public && CallerOf(ctx).lost() {
			return nil, rightsEnded()
		}
		if err == nil && op.Method == http.MethodGet {
			err = CheckAnswer(ctx, out)
		}
		return out, a.explain(ctx, op.OperationID, err)
	})
}

// guard returns the operation with the description and the check of its scope. It is apart from
// Add, which Go compiles again for each operation.
func (a *API) guard(scope accounts.Scope, op huma.Operation) huma.Operation {
	open := scope == public || op.Extensions[forTenants] == true
	op.Extensions = map[string]any{"x-scope": string(scope)}
	if open {
		op.Extensions[forTenants] = true
	}
	if scope != public {
		op.Security = []map[string][]string{{"key": {}}}
		op.Errors = append(op.Errors, http.StatusUnauthorized, http.StatusForbidden)
	}
	op.Middlewares = append(op.Middlewares, func(ctx huma.Context, next func(huma.Context)) {
		if r := recordOf(ctx.Context()); r != nil {
			r.operation = op.OperationID
		}
		if scope != public {
			c := CallerOf(ctx.Context())
			r, w := humago.Unwrap(ctx)
			if p := cmp.Or(refuseTenant(c, open, r), a.allow(c, scope, op.Method)); p != nil {
				p.Write(w)
				return
			}
		}
		if scope == public || scope == accounts.ManageAccounts {
			a.run(ctx, next) // these are short, and may end the rights of their own caller
			return
		}
		watch(ctx.Context(), func(watched context.Context) {
			a.run(huma.WithContext(ctx, watched), next)
		})
	})
	return op
}

// run reads the body of a request, and calls its operation within the share of the caller's tenant.
func (a *API) run(ctx huma.Context, operation func(huma.Context)) {
	r, w := humago.Unwrap(ctx)
	release, p := a.open(CallerOf(ctx.Context()), r)
	if p != nil {
		p.Write(w)
		return
	}
	defer release()
	if p := bufferBody(ctx); p != nil {
		p.Write(w)
		return
	}
	cores.Widen() // An operation may walk through all sessions.
	waiting, cancel := context.WithTimeout(ctx.Context(), timeout)
	defer cancel()
	leave, p := TakeTurn(waiting)
	if p != nil {
		p.Write(w)
		return
	}
	leave = sync.OnceFunc(leave)
	defer leave()
	operation(huma.WithValue(ctx, turnKey{}, leave))
}

// locked are the scopes whose changes admin_settings_locked refuses.
var locked = []accounts.Scope{
	accounts.WriteConfig, accounts.WriteAccess, accounts.WriteFlows, accounts.ManageAccounts,
}

// allow returns why a caller may not do something, or nil.
func (a *API) allow(c *Caller, scope accounts.Scope, method string) *Problem {
	switch {
	case c == nil:
		return NewProblem(http.StatusUnauthorized, "not_logged_in",
			"log in, or send a key as 'Authorization: Bearer KEY'")
	case c.barred != nil:
		return c.barred
	case !c.May(scope):
		return NewProblem(http.StatusForbidden, "not_allowed",
			c.Name+" is not allowed to do this: it requires the scope "+string(scope))
	case scope == accounts.ManageAccounts && c.byUID:
		return nil // otherwise nobody could make the first operator
	case a.settings.Load().Locked && !isSafe(method) && slices.Contains(locked, scope):
		return NewProblem(http.StatusForbidden, "settings_locked",
			"settings can be changed only in the configuration: admin_settings_locked is true")
	}
	return nil
}

// explain makes a Problem of an error.
func (a *API) explain(ctx context.Context, operation string, err error) error {
	if err == nil {
		return nil
	}
	if status, ok := err.(huma.StatusError); ok { //nolint:errorlint // huma looks at it as it is
		return status
	}
	if errors.Is(err, broker.ErrRetainedUnavailable) {
		if TenantOf(ctx) != "" {
			err = broker.ErrRetainedUnavailable // the details are about nodes
		}
		return NewProblem(http.StatusServiceUnavailable, "retained_unavailable", err.Error())
	}
	a.o.Log.Error("The operation " + operation + " of the admin listener has failed: " +
		err.Error())
	return NewProblem(http.StatusInternalServerError, "internal",
		"an internal error; see the broker's log")
}

// Server returns the server for one admin listener.
func (a *API) Server(l config.Listener) *Server { return newServer(a, l) }

// LosesAccounts reports whether there are operators or keys that a restart would delete.
func (a *API) LosesAccounts() bool {
	return a.settings.Load().Volatile && len(a.o.Accounts.Users())+len(a.o.Accounts.Keys()) > 0
}
