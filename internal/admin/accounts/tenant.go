package accounts

import "slices"

// Sees reports whether an operator with a tenant may know of what belongs to the tenant owner. The
// broker's own operators have no tenant, and see everything.
func Sees(tenant, owner string) bool { return tenant == "" || tenant == owner }

// owned is a User or a Key.
type owned interface{ tenant() string }

func (u User) tenant() string { return u.Tenant }
func (k Key) tenant() string  { return k.Tenant }

func count[T owned](all []T, tenant string) (n int) {
	for _, one := range all {
		if one.tenant() == tenant {
			n++
		}
	}
	return n
}

// full reports whether a tenant has no room for one more. most is the limit without a tenant.
func full[T owned](all []T, tenant string, most int) bool {
	if tenant == "" {
		return count(all, "") >= most
	}
	return count(all, tenant) >= MaxOfTenant || len(all)-count(all, "") >= maxOfTenants
}

// count returns how many users and keys a tenant has.
func (c *content) count(tenant string) int { return count(c.Users, tenant) + count(c.Keys, tenant) }

// DeleteTenant deletes the users and keys of a tenant.
func (a *Accounts) DeleteTenant(name string) error {
	a.changing.Lock()
	defer a.changing.Unlock()
	if now := a.copy(); now.count(name) == 0 {
		return nil
	}
	return a.change(func(c *content) error {
		c.Users = slices.DeleteFunc(c.Users, func(u User) bool { return u.Tenant == name })
		c.Keys = slices.DeleteFunc(c.Keys, func(k Key) bool { return k.Tenant == name })
		return nil
	})
}
