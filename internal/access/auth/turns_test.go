package auth

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
)

func ofTenant(name string) *broker.Client {
	c := from("192.0.2.1", "joe")
	c.Tenant = &broker.Tenant{Name: name}
	return c
}

// placeOfQuiet returns how many of a hundred earlier logins of the same address are hashed before
// that of the tenant quiet.
func placeOfQuiet(t *testing.T, known bool, earlier func(i int) string) (place int) {
	synctest.Test(t, func(t *testing.T) {
		g := newGate(1)
		if known {
			g.learn(ofTenant("quiet"))
		}
		leave := occupy(t, g)
		var order []string
		come := func(tenant string) {
			go func() {
				leave, err := g.enter(t.Context(), ofTenant(tenant), 0)
				if err != nil {
					t.Error(err)
					return
				}
				order = append(order, tenant)
				leave()
			}()
			synctest.Wait()
		}
		for i := range 100 {
			come(earlier(i))
		}
		come("quiet")
		leave()
		synctest.Wait()
		if _, waiting := g.turns.Usage(); len(order) != 101 || waiting > 0 {
			t.Errorf("%d were served, and %v wait", len(order), waiting)
		}
		place = slices.Index(order, "quiet")
	})
	return place
}

func TestTenantsAtOneAddressTakeTurns(t *testing.T) {
	t.Parallel()
	if n := placeOfQuiet(t, false, func(int) string { return "greedy" }); n > 2 {
		t.Errorf("after %d logins of another tenant", n)
	}
	n := placeOfQuiet(t, true, func(i int) string { return fmt.Sprint(i) })
	if n > 2*fairpool.MaxLanes {
		t.Errorf("after %d logins with names that are made up", n)
	}
}

func TestATenantHashesOnHalfOfTheProcessors(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const processors = 8
		g, hashing := newGate(processors), make(chan struct{}, processors)
		for range processors {
			go func() {
				if _, err := g.enter(t.Context(), ofTenant("greedy"), 0); err == nil {
					hashing <- struct{}{}
				}
			}()
		}
		synctest.Wait()
		if len(hashing) != processors/2 {
			t.Errorf("%d hashes at once", len(hashing))
		}
	})
}

// pooled is a Backend with one connection. It notes the tenants in the order of their requests.
type pooled struct {
	Connections
	order []string
}

func (*pooled) Name() string { return "pooled" }

func (p *pooled) Check(ctx context.Context, r *Request) (Answer, error) {
	release, err := p.Acquire(ctx)
	if err != nil {
		return Answer{}, err
	}
	defer release()
	p.order = append(p.order, r.Client.TenantName())
	return Denied("wrong password"), nil
}

func TestTenantsTakeTurnsAtTheConnectionsOfABackend(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := &pooled{Connections: NewConnections(1)}
		b := Remote(p, RemoteOptions{})
		release, err := p.Acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, tenant := range append(slices.Repeat([]string{"greedy"}, 100), "quiet") {
			go func() { _, _ = b.Check(t.Context(), &Request{Client: ofTenant(tenant)}) }()
			synctest.Wait()
		}
		release()
		synctest.Wait()
		if place := slices.Index(p.order, "quiet"); place < 0 || place > 2 {
			t.Errorf("after %d logins of another tenant", place)
		}
	})
}
