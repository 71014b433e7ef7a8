//go:build e2e

package compat

import "testing"

// prepareTenants stores a tenant with a user, rules, limits and messages, and a suspended one.
func prepareTenants(t *testing.T, n *node, _ *version) fill {
	addr := freeAddr(t)
	n.add("tenant_from", listener("listener", addr), "tenant_from user:@")

	return func(t *testing.T, n *node, _ *version) check {
		for _, name := range []string{"acme", "zebra"} {
			ask[any](t, n, "POST", "/tenants", object{
				"name": name, "limits": "limit per=tenant connections=100\n",
				"rules": "deny publish topic=locked/#\ndefault allow\n",
			})
			ask[any](t, n, "PUT", "/tenants/"+name+"/users/ann", object{"password": "of ann"})
		}
		ask[any](t, n, "PATCH", "/tenants/zebra", object{"state": "suspended"})
		tenants := ask[list[object]](t, n, "GET", "/tenants", nil).Items
		if len(tenants) != 2 {
			t.Fatalf("got the tenants %v, want two", tenants)
		}
		ann := as(visitor(), "ann@acme", "of ann")
		device := as(durable("pump"), "ann@acme", "of ann")
		subscribe(t, addr, device, "jobs")
		c := connect(t, addr, ann)
		send(t, c, message("jobs", "1", 1), retained(message("state", "on", 1)))
		leave(c)

		return func(t *testing.T, n *node, _ *version) {
			expectItems(t, ask[list[object]](t, n, "GET", "/tenants", nil).Items, tenants)
			expectRefusal(t, addr, as(visitor(), "ann@acme", "of ben"))
			expectRefusal(t, addr, as(visitor(), "ann@zebra", "of ann"))
			expectDenied(t, addr, ann, "locked/x")
			expectNoSession(t, n.addr, "pump") // the same id without a tenant

			c := connect(t, addr, ann)
			send(t, c, message("jobs", "2", 1))
			c.Subscribe("state", 1)
			equal(t, "retained messages", plain(receive(c, 1)), []string{"state on"})
			equal(t, "the queue", plain(drain(t, resume(t, addr, device))),
				[]string{"jobs 1", "jobs 2"})
		}
	}
}
