package limit

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/lib/limits/metering"
)

type owner struct{ rules *acl.TenantRules }

func (o owner) Rules() *acl.TenantRules { return o.rules }

func newTenant(t *testing.T, name, limits, rules string) *broker.Tenant {
	t.Helper()
	parsed, _, err := acl.ParseTenant(name, limits, rules)
	if err != nil {
		t.Fatal(err)
	}
	return &broker.Tenant{Name: name, Owner: owner{parsed}}
}

// newLimiter returns one without a broker.
func newLimiter(t *testing.T, lines string) *Limiter {
	t.Helper()
	f, err := acl.ParseRules("rules", []byte(lines))
	if err != nil {
		t.Fatal(err)
	}
	return New(nil, acl.New(acl.Options{Rules: []*acl.Rules{f.Compile()}}), nil,
		new(metering.Accounts))
}

func allowanceOf(l *Limiter, t *broker.Tenant, id string) broker.Allowance {
	c := &broker.Client{ID: id, Username: id, HasUsername: true, Tenant: t}
	return l.Allowance(c, broker.TenantPrefix(c.TenantName()))
}

// publishes reports whether a new client may publish one message.
func publishes(l *Limiter, t *broker.Tenant, id string) bool {
	a := allowanceOf(l, t, id)
	defer a.End()
	_, err := a.Take(broker.ActionPublish, 1, time.Now(), broker.NoWait)
	return err == nil
}

func TestATenantsClientsShareItsLimits(t *testing.T) {
	t.Parallel()
	l := newLimiter(t, "limit per=tenant messages=2/d connections=1")
	acme := newTenant(t, "acme", "", "limit per=tenant messages=100/s")
	large := newTenant(t, "large", "limit per=tenant messages=3/d", "")
	if allowanceOf(l, nil, "c") != nil {
		t.Error("a client without a tenant has limits")
	}
	for tenant, most := range map[*broker.Tenant]int{acme: 2, large: 3} {
		for i := range 4 {
			if got := publishes(l, tenant, fmt.Sprint(i)); got != (i < most) {
				t.Errorf("%s, message %d: accepted is %v", tenant.Name, i, got)
			}
		}
		a, b := allowanceOf(l, tenant, "a"), allowanceOf(l, tenant, "b")
		if a.Enter(nil, broker.NewSession) != nil || b.Enter(nil, broker.NewSession) == nil {
			t.Errorf("%s: want one connection", tenant.Name)
		}
		if wait, _ := a.Take(broker.ActionPublish, 1, time.Now(), broker.MayWait); wait == 0 {
			t.Errorf("%s: the publisher does not wait", tenant.Name)
		}
		if got, want := tenant.Used(broker.UseRefusals), int64(4-most+1); got != want {
			t.Errorf("%s: %d refusals, want %d", tenant.Name, got, want)
		}
	}
}

func TestATenantDisplacesOnlyItsOwnBuckets(t *testing.T) {
	t.Parallel()
	l := newLimiter(t, "limit user=ann messages=1/d\nlimit per=tenant connects=1/d")
	other := newTenant(t, "other", "", "")
	greedy := newTenant(t, "greedy", "", "limit per=user messages=1/d")
	enters := func(tenant *broker.Tenant) bool {
		a := allowanceOf(l, tenant, "c")
		defer a.End()
		return a.Enter(nil, broker.NewSession) == nil
	}
	accepted := func() []bool {
		return []bool{
			publishes(l, nil, "ann"), publishes(l, other, "ann"), publishes(l, greedy, "ann"),
			enters(other), enters(greedy),
		}
	}
	if got := accepted(); slices.Contains(got, false) {
		t.Fatalf("at first: %v", got)
	}
	for i := range 3 * maxIdleOfTenant {
		publishes(l, greedy, fmt.Sprint(i))
	}
	if got := accepted(); slices.Contains(got, true) || len(l.buckets) != maxIdleOfTenant+5 {
		t.Errorf("accepted: %v; %d buckets", got, len(l.buckets))
	}
	told := l.measureUsage(time.Now())
	for _, b := range l.buckets {
		if b.pool.perTenant && told[b.key] == 0 || len(told) != maxReported {
			t.Fatalf("%d buckets are reported, without that of %v", len(told), b.pool)
		}
	}
}

// The demand of each node changes every 10 s, and the nodes ask each other at different times.
func TestThreeNodesKeepTheRateOfATenant(t *testing.T) {
	t.Parallel()
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			const rate, seconds = 100, 60
			random, now := rand.New(rand.NewPCG(seed, 0)), time.Now()
			tenant := newTenant(t, "acme", "limit per=tenant messages=100/s", "")
			var nodes [3]*Limiter
			var clients [3]broker.Allowance
			var demand, phase [3]int
			told, sent := make([]usageReport, 3), 0
			for i := range nodes {
				nodes[i], phase[i] = newLimiter(t, ""), random.IntN(1000)
				nodes[i].lastMeasured, clients[i] = now, allowanceOf(nodes[i], tenant,
					fmt.Sprint(i))
			}
			for ms := range seconds * 1000 {
				now = now.Add(time.Millisecond)
				if ms%10_000 == 0 {
					for i := range demand {
						demand[i] = []int{0, 20, 100, 1000}[random.IntN(4)]
					}
					demand[random.IntN(3)] = 1000
				}
				for i, l := range nodes {
					if ms%1000 == phase[i] {
						told[i] = l.measureUsage(now)
						l.setRemoteReports(slices.Delete(slices.Clone(told), i, i+1))
					}
					if random.IntN(1000) >= demand[i] {
						continue
					}
					if _, err := clients[i].Take(broker.ActionPublish, 1, now,
						broker.NoWait); err == nil {
						sent++
					}
				}
			}
			t.Logf("seed %d: %d a second", seed, sent/seconds)
			if got := sent / seconds; got < rate*0.8 || got > rate*1.2 {
				t.Errorf("seed %d: %d a second, want %d", seed, got, rate)
			}
		})
	}
}
