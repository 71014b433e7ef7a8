package flow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
)

// A flow of a tenant runs while the tenant is active, and publishes at its rates. Messages have
// the tenant's prefix everywhere, except in statements, templates and dead letters.

var errStandsStill = errors.New("it queues its messages, because the tenant is not active")

// holdTenant is stayLoggedIn for the flow of a tenant.
func (f *running) holdTenant(ctx context.Context) {
	var t *broker.Tenant
	release := func() {}
	defer func() { release() }()
	for ok := true; ok; ok = clock.Sleep(ctx, loginTime) {
		if t == nil || !f.s.o.Tenants.Active(t) {
			next, done, err := f.s.o.Tenants.Hold(ctx, f.tenant)
			if err != nil {
				continue // List reports that it stands still
			}
			release()
			t, release = next, done
		}
		first := f.user.Load() == nil
		if f.loginAt(t); first {
			close(f.known)
		}
	}
}

func (f *running) loginAt(t *broker.Tenant) {
	c := f.s.o.TenantClient(t, mailboxIDs+shortName(f.name), f.definition.User)
	f.user.Store(&user{c, f.mount})
}

// standsStill reports whether the flow has a tenant that is not known to be active.
func (f *running) standsStill() bool {
	if f.tenant == "" {
		return false
	}
	u := f.user.Load()
	return u == nil || !f.s.o.Tenants.Active(u.client.Tenant)
}

// awaitTenant waits while the flow stands still. It reports false if the action ends first.
func (w *worker) awaitTenant() bool {
	for f := w.r.f; f.standsStill(); w.resumed = time.Now() {
		known := f.known
		if f.user.Load() != nil {
			known = nil
		}
		select {
		case <-known:
		case <-time.After(openRetry):
		case <-w.ctx.Done():
			return false
		}
	}
	return true
}

// countResults adds the results of some messages to the usage of the tenant.
func (f *running) countResults(sent []*job) {
	if f.tenant != "" {
		for _, j := range sent {
			f.user.Load().client.Tenant.Add(broker.UseFlowResults, int64(len(j.records)))
		}
	}
}

// limitRetry is the wait at a limit that would disconnect a client.
const limitRetry = 100 * time.Millisecond

// charge applies the limits of the tenant to some new messages. It waits for its rates.
func (w *worker) charge(all []*store.Message) error {
	f := w.r.f
	if f.tenant == "" {
		return nil
	}
	a := f.s.o.Allowance(f.user.Load().client, f.mount)
	if a == nil {
		return nil
	}
	defer a.End()
	for _, m := range all {
		if most := a.Cap(broker.CapPacketSize); most > 0 && m.Size() > most {
			return sink.Permanent(fmt.Errorf("a result is larger than the packet_size of %d", most))
		}
		for {
			wait, err := a.Take(broker.ActionPublish, int(m.Size()), time.Now(), broker.MustWait)
			if err == nil {
				break
			}
			if !clock.Sleep(w.ctx, cmp.Or(wait, limitRetry)) || !w.awaitTenant() {
				return w.ctx.Err()
			}
		}
	}
	if seconds := a.Cap(broker.CapMessageExpiry); seconds > 0 {
		for _, m := range all {
			m.Expires = clock.Now().UnixMilli() + 1000*seconds
		}
	}
	return nil
}

// mounted returns some topic filters as the broker has them.
func (s *source) mounted(filters []string) []string {
	if s.mount == "" {
		return filters
	}
	all := make([]string, len(filters))
	for i := range filters {
		all[i] = s.mount + filters[i]
	}
	return all
}

// takes is lang.Statement.Takes for a topic as the broker has it.
func (s *source) takes(statement *lang.Statement, name string) bool {
	name, ok := strings.CutPrefix(name, s.mount)
	return ok && statement.Takes(name)
}

// hides reports whether a filter that matches a topic in the broker does not match it for a tenant:
// there it begins with $.
func (s *source) hides(statement *lang.Statement, name string) bool {
	return s.mount != "" && !s.takes(statement, name)
}
