package admin_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
)

// twoTenants are acme and zebra.
type twoTenants struct{ suspended atomic.Bool }

func (f *twoTenants) Hold(_ context.Context, name string) (*broker.Tenant, func(), error) {
	switch {
	case name != "acme" && name != "zebra":
		return nil, nil, admin.ErrNoTenant
	case f.suspended.Load():
		return nil, nil, admin.ErrSuspended
	}
	return &broker.Tenant{Name: name}, func() {}, nil
}

func (f *twoTenants) Active(*broker.Tenant) bool { return !f.suspended.Load() }

func TestTheAdminOfATenantManagesOnlyItsAccounts(t *testing.T) {
	t.Parallel()
	d, tenants := open(t, config.Listener{}), new(twoTenants)
	d.api.UseTenants(tenants)
	d.addUser("zebra-root", accounts.Admin)
	for name, tenant := range map[string]string{"ann": "acme", "zebra-admin": "zebra"} {
		h, _ := auth.NewHash(auth.PBKDF2, 1000, []byte(name+name))
		if err := d.accounts.AddIn(tenant, name, accounts.Admin, h); err != nil {
			t.Fatal(err)
		}
	}
	root, ann := d.logIn("zebra-root"), d.logIn("ann")
	const users, keys = "/api/v1/accounts", "/api/v1/keys"
	key := object{"name": "zebra-key", "scopes": []string{"publish"}, "tenant": "nobody"}
	d.expect(root, "POST", keys, key, 404, "unknown_tenant")
	key["tenant"] = "" // as from a variable that is not set
	d.expect(root, "POST", keys, key, 422, "invalid")
	key["tenant"] = "zebra"
	foreign := d.expect(root, "POST", keys, key, 200, "")["id"]
	d.expect(root, "DELETE", users+"?name=zebra-root", nil, 204, "") // only tenants have others
	d.addUser("zebra-root", accounts.Admin)
	d.addUser("zebra-viewer", accounts.Viewer)
	if err := d.accounts.Delete("zebra-root"); err == nil {
		t.Error("the admin of a tenant counts as one of the broker")
	}

	d.expect(ann, "POST", keys, key, 404, "unknown_tenant")
	d.expect(ann, "DELETE", fmt.Sprint(keys, "/", foreign), nil, 404, "unknown_account")
	for _, name := range []string{"zebra-root", "zebra-admin"} {
		d.expect(ann, "PATCH", users+"?name="+name, object{"role": "viewer"}, 404, "")
		d.expect(ann, "DELETE", users+"?name="+name, nil, 404, "unknown_account")
	}
	d.expect(ann, "POST", "/api/v1/setup-link", nil, 403, "not_for_tenants")
	user := object{"name": "zebra-admin", "password": "12345678", "role": "admin"}
	d.expect(ann, "POST", users, user, 422, "invalid") // and not that the name is taken
	user["name"] = "bob@acme"
	d.expect(ann, "POST", users, user, 204, "")
	if bob, _ := d.accounts.User("bob@acme"); bob.Tenant != "acme" {
		t.Errorf("the new operator is %+v", bob)
	}
	key = object{"name": "own", "scopes": []string{"publish"}}
	for range accounts.MaxOfTenant {
		if made := d.expect(ann, "POST", keys, key, 200, ""); made["tenant"] != "acme" {
			t.Fatalf("the new key is %v", made)
		}
	}
	d.expect(ann, "POST", keys, key, 409, "too_many")
	for _, path := range []string{users, keys, "/api/v1/me"} {
		text := fmt.Sprint(d.expect(ann, "GET", path, nil, 200, ""))
		if strings.Contains(text, "zebra") || !strings.Contains(text, "tenant:acme") {
			t.Errorf("%s shows %s", path, text)
		}
	}

	tenants.suspended.Store(true)
	d.expect(ann, "GET", users, nil, 403, "tenant_suspended")
	d.expect(ann, "POST", "/api/v1/logout", nil, 204, "")
	login := object{"name": "ann", "password": "annann"}
	d.expect(ann, "POST", "/api/v1/login", login, 403, "tenant_suspended")
}
