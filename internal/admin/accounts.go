package admin

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/admin/accounts"
)

// Account is an operator, as the API shows it.
type Account struct {
	Name    string        `json:"name"`
	Role    accounts.Role `json:"role" enum:"viewer,operator,admin"`
	Created time.Time     `json:"created"`
	Tenant  string        `json:"tenant,omitempty"`
}

// Items is a short list, which is always sent as a whole.
type Items[T any] struct {
	Body struct {
		Items   []T      `json:"items"`
		Missing []string `json:"missing,omitempty" doc:"cluster nodes that did not respond"`
	}
}

// ItemsOf returns a short list.
func ItemsOf[T any](all []T) *Items[T] {
	if all == nil {
		all = []T{}
	}
	out := &Items[T]{}
	out.Body.Items = all
	return out
}

type newAccount struct {
	Body struct {
		Name     string        `json:"name" minLength:"1" maxLength:"1000"`
		Password string        `json:"password" minLength:"8" maxLength:"1000"`
		Role     accounts.Role `json:"role" enum:"viewer,operator,admin"`
		Tenant   string        `json:"tenant,omitempty" minLength:"1" maxLength:"63" doc:"confines the operator to this tenant; by default the caller's"`
	}
}

type accountChange struct {
	Name string `query:"name" required:"true"`
	Body struct {
		Password string        `json:"password,omitempty" minLength:"8" maxLength:"1000"`
		Role     accounts.Role `json:"role,omitempty" enum:"viewer,operator,admin"`
	}
}

type accountName struct {
	Name string `query:"name" required:"true"`
}

// addAccounts adds the operations about operators.
func (a *API) addAccounts() {
	const tag, path = "Operators", "/accounts"
	all := a.o.Accounts
	Add(a, accounts.ManageAccounts, ForTenants(Describe(http.MethodGet, path, "list-accounts", tag,
		"List operators")), func(ctx context.Context, _ *struct{}) (*Items[Account], error) {
		var list []Account
		for _, u := range all.Users() {
			if sees(ctx, u.Tenant) {
				list = append(list, Account{u.Name, u.Role, u.Created, u.Tenant})
			}
		}
		return ItemsOf(list), nil
	})
	Add(a, accounts.ManageAccounts, ForTenants(Describe(http.MethodPost, path, "add-account", tag,
		"Add an operator")), a.addAccount)
	Add(a, accounts.ManageAccounts, ForTenants(Describe(http.MethodPatch, path, "change-account",
		tag, "Change an operator's role or password, and end their sessions")),
		func(ctx context.Context, in *accountChange) (*struct{}, error) {
			before, _ := all.User(in.Name)
			Note(ctx, slog.String("user", in.Name), slog.String("before", string(before.Role)),
				slog.String("role", string(in.Body.Role)),
				slog.Bool("password", in.Body.Password != ""))
			var h *auth.Hash
			if in.Body.Password != "" {
				var err error
				if h, err = a.NewHash(ctx, in.Body.Password); err != nil {
					return nil, err
				}
			}
			return nil, a.changeProblem(ctx, all.ChangeIn(TenantOf(ctx), in.Name, in.Body.Role, h))
		})
	Add(a, accounts.ManageAccounts, ForTenants(Describe(http.MethodDelete, path, "delete-account",
		tag, "Delete an operator and their API keys")),
		func(ctx context.Context, in *accountName) (*struct{}, error) {
			Note(ctx, slog.String("user", in.Name))
			return nil, a.changeProblem(ctx, all.DeleteIn(TenantOf(ctx), in.Name))
		})
	Add(a, accounts.ManageAccounts, Describe(http.MethodPost, "/setup-link", "make-setup-link",
		tag, "Create a setup link for a new admin, valid for an hour"),
		func(ctx context.Context, _ *struct{}) (*struct{ Body SetupLink }, error) {
			c := CallerOf(ctx)
			token := all.Setup(c.Name, func() bool { // also the lock may take the right away
				return (c.stands == nil || c.stands()) &&
					a.allow(c, accounts.ManageAccounts, http.MethodPost) == nil
			})
			link := SetupLink{Token: token, Expires: time.Now().Add(accounts.SetupLife).UTC()}
			if at := a.site(); at != "" {
				link.URL = setupLink(at, token)
			}
			return &struct{ Body SetupLink }{link}, nil
		})
}

func (a *API) addAccount(ctx context.Context, in *newAccount) (*struct{}, error) {
	b := &in.Body
	Note(ctx, slog.String("user", b.Name), slog.String("role", string(b.Role)))
	tenant, err := tenantOfNew(ctx, b.Tenant)
	if err != nil {
		return nil, err
	}
	// names are unique across tenants, so any other could tell that somebody else has it
	if own := TenantOf(ctx); own != "" && !strings.HasSuffix(b.Name, "@"+own) {
		return nil, Invalid("body.name", "the name must end with @"+own)
	}
	h, err := a.NewHash(ctx, b.Password)
	if err != nil {
		return nil, err
	}
	return nil, a.addIn(ctx, tenant,
		func() error { return a.o.Accounts.AddIn(tenant, b.Name, b.Role, h) })
}

// tenantOfNew returns and records the tenant of a new account or key.
func tenantOfNew(ctx context.Context, named string) (string, error) {
	if named != "" {
		Note(ctx, slog.String("tenant", named))
	}
	return Within(ctx, named, "body.tenant")
}

// SetupLink is a setup link.
type SetupLink struct {
	URL     string    `json:"url,omitempty" doc:"for a browser on the broker's host; absent if no port is open for browsers"`
	Token   string    `json:"token"`
	Expires time.Time `json:"expires"`
}

// changeProblem is accountProblem for a caller who may have a tenant, and then learns nothing about
// files and nodes.
func (a *API) changeProblem(ctx context.Context, err error) error {
	if errors.Is(err, accounts.ErrNotSaved) && TenantOf(ctx) != "" {
		a.o.Log.Error(err.Error())
		err = accounts.ErrNotSaved
	}
	return accountProblem(err)
}

// accountProblem says what is wrong with a change of accounts.
func accountProblem(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, accounts.ErrUnknown):
		return NotFound("unknown_account", err.Error())
	case errors.Is(err, accounts.ErrExists):
		return NewProblem(http.StatusConflict, "name_taken", err.Error()).WithField("body.name")
	case errors.Is(err, accounts.ErrLastAdmin):
		return NewProblem(http.StatusConflict, "last_admin", err.Error())
	case errors.Is(err, accounts.ErrTooMany):
		return NewProblem(http.StatusConflict, "too_many", err.Error())
	case errors.Is(err, accounts.ErrSetup):
		return NewProblem(http.StatusForbidden, "setup_over",
			err.Error()+"; 'unio admin setup' creates a new one")
	case errors.Is(err, accounts.ErrNotSaved):
		return NewProblem(http.StatusInternalServerError, "not_saved", err.Error())
	case errors.Is(err, accounts.ErrName):
		return Invalid("body.name", err.Error())
	}
	return err
}

// Key is a key of a program, as the API shows it.
type Key struct {
	ID      string           `json:"id"`
	Name    string           `json:"name"`
	Owner   string           `json:"owner"`
	Scopes  []accounts.Scope `json:"scopes"`
	Created time.Time        `json:"created"`
	Expires time.Time        `json:"expires,omitzero"`
	Secret  string           `json:"secret,omitempty" doc:"the key itself, shown only now"`
	Tenant  string           `json:"tenant,omitempty"`
}

type newKey struct {
	Body struct {
		Name    string    `json:"name" minLength:"1" maxLength:"200"`
		Scopes  []string  `json:"scopes" minItems:"1" maxItems:"20" doc:"such as clients:read or access:*"`
		Expires time.Time `json:"expires,omitzero" doc:"by default the key never expires"`
		Tenant  string    `json:"tenant,omitempty" minLength:"1" maxLength:"63" doc:"confines the key to this tenant; by default the caller's"`
	}
}

type keyID struct {
	ID string `path:"id"`
}

// addKeys adds the operations about keys.
func (a *API) addKeys() {
	const tag, path = "API keys", "/keys"
	show := func(k accounts.Key) Key {
		return Key{k.ID, k.Name, k.Owner, k.Scopes, k.Created, k.Expires, "", k.Tenant}
	}
	Add(a, accounts.ManageAccounts, ForTenants(Describe(http.MethodGet, path, "list-keys", tag,
		"List API keys")),
		func(ctx context.Context, _ *struct{}) (*Items[Key], error) {
			var list []Key
			for _, k := range a.o.Accounts.Keys() {
				if sees(ctx, k.Tenant) {
					list = append(list, show(k))
				}
			}
			return ItemsOf(list), nil
		})
	Add(a, accounts.ManageAccounts, ForTenants(Describe(http.MethodPost, path, "add-key", tag,
		"Create an API key. Its secret appears only in this response")),
		func(ctx context.Context, in *newKey) (*struct{ Body Key }, error) {
			scopes, err := accounts.ParseScopes(in.Body.Scopes)
			if err != nil {
				return nil, Invalid("body.scopes", err.Error())
			}
			if e := in.Body.Expires; !e.IsZero() && e.Before(time.Now()) {
				return nil, Invalid("body.expires", "the time is in the past")
			}
			secret, k := "", accounts.Key{
				Name: in.Body.Name, Owner: CallerOf(ctx).account(), Scopes: scopes,
				Expires: in.Body.Expires,
			}
			if k.Tenant, err = tenantOfNew(ctx, in.Body.Tenant); err != nil {
				return nil, err
			}
			err = a.addIn(ctx, k.Tenant, func() (err error) {
				secret, k, err = a.o.Accounts.AddKey(k)
				return err
			})
			if err != nil {
				return nil, err
			}
			Note(ctx, slog.String("key", k.ID), slog.Any("scopes", scopes))
			out := show(k)
			out.Secret = secret
			return &struct{ Body Key }{out}, nil
		})
	Add(a, accounts.ManageAccounts, ForTenants(Describe(http.MethodDelete, path+"/{id}",
		"delete-key", tag, "Delete an API key")),
		func(ctx context.Context, in *keyID) (*struct{}, error) {
			Note(ctx, slog.String("key", in.ID))
			return nil, a.changeProblem(ctx, a.o.Accounts.DeleteKeyIn(TenantOf(ctx), in.ID))
		})
}
