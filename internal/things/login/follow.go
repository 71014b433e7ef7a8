package login

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin/fanout"
	"github.com/uniomq/unio/internal/admin/sharded"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

const (
	pollTime = 5 * time.Second // a node finds within two of them that it has missed a change
	atOnce   = 64              // logins that are reloaded before a change returns
	workers  = 4               // that reload further ones
)

// In a cluster each change has a number, by which a node notices those that it has not heard of.
const (
	revisions   = shard.Table[revision]("revision")
	revisionKey = "last"
)

type revision struct {
	Number int64 `json:"number"`
}

type change struct {
	Tenant, Subject string
	Number          int64
}

// follower has the logins of the clients that are connected to this node.
type follower struct {
	changed *fanout.Question[change, struct{}]
	count   *shard.Op[struct{}, int64]
	changes atomic.Int64 // that this node has heard of
	wake    chan struct{}

	mu      sync.Mutex
	first   map[[2]string]*login // of each tenant and principal
	stale   map[*login]bool      // that wait to be reloaded
	failure error                // of the last reload
	heard   map[int64]bool       // the numbers after checked
	checked int64
}

func (l *Logins) addFollower(m *fanout.Machines) {
	l.first, l.stale, l.heard = map[[2]string]*login{}, map[*login]bool{}, map[int64]bool{}
	l.wake = make(chan struct{}, workers)
	l.changed = fanout.Add(m, "things-changed", l.hear)
	l.count = shard.NewOp(l.s, "count-change", func(tx *shard.Tx, _ struct{}) (int64, error) {
		r := cmp.Or(revisions.Get(tx), new(revision))
		r.Number++
		revisions.Put(tx, r)
		return r.Number, nil
	})
}

// Events returns what the broker must tell the Logins.
func (l *Logins) Events() broker.Events {
	return broker.Events{Connected: l.connected, Disconnected: l.disconnected}
}

func (one *login) key() [2]string { return [2]string{one.client.TenantName(), one.principal} }

func (l *Logins) connected(c *broker.Client) {
	one := loginOf(c)
	if one == nil || one == nobody {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if one.next = l.first[one.key()]; one.next != nil {
		one.next.prev = one
	}
	if l.first[one.key()] = one; one.changes != l.changes.Load() {
		l.postpone(one)
	}
}

func (l *Logins) disconnected(c *broker.Client, _ error) {
	one := loginOf(c)
	if one == nil || one == nobody {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.stale, one)
	switch {
	case !l.has(one):
		return
	case one.prev != nil:
		one.prev.next = one.next
	case one.next != nil:
		l.first[one.key()] = one.next
	default:
		delete(l.first, one.key())
	}
	if one.next != nil {
		one.next.prev = one.prev
	}
	one.prev, one.next = nil, nil
}

// has reports whether the client is connected. mu is held.
func (l *Logins) has(one *login) bool { return one.prev != nil || l.first[one.key()] == one }

// postpone leaves logins to the workers. mu is held.
func (l *Logins) postpone(all ...*login) {
	for _, one := range all {
		if l.has(one) {
			l.stale[one] = true
		}
		select {
		case l.wake <- struct{}{}:
		default:
		}
	}
}

// announce is registry.Hooks.Changed. It finishes even if the caller leaves.
func (l *Logins) announce(c iot.Call, subject string) (err error) {
	ctx, ch := sharded.AsNode(context.WithoutCancel(c)), change{Tenant: c.Tenant, Subject: subject}
	if _, clustered := l.broker.Shards(); clustered != 0 {
		ch.Number, err = l.count.Do(iot.Call{Context: ctx}, revisionKey, struct{}{})
	}
	_, _ = l.changed.Ask(ctx, ch, "") // a node that misses it finds out: see poll
	return err
}

func (l *Logins) hear(ctx context.Context, ch change) (struct{}, error) {
	l.changes.Add(1)
	all := l.concerned(ch)
	for len(all) > 0 && len(all) <= atOnce && l.reload(ctx, all[0]) == nil {
		all = all[1:]
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.postpone(all...); ch.Number > l.checked {
		l.heard[ch.Number] = true
	}
	return struct{}{}, nil
}

// concerned returns the logins whose rights a change may touch. Without a subject these are all.
func (l *Logins) concerned(ch change) (all []*login) {
	kind, name, _ := strings.Cut(ch.Subject, "/")
	l.mu.Lock()
	defer l.mu.Unlock()
	firsts := []*login{l.first[[2]string{ch.Tenant, ch.Subject}]}
	switch kind {
	case "thing":
		if s, ok := l.broker.Session(name, broker.TenantPrefix(ch.Tenant)); ok {
			if one := loginOf(cmp.Or(s.Client(), new(broker.Client))); one != nil && one != nobody {
				return []*login{one}
			}
		}
	case "", "policy", "thinggroup":
		firsts = slices.Collect(maps.Values(l.first))
	}
	for _, one := range firsts {
		for ; one != nil && (kind == "" || one.client.TenantName() == ch.Tenant); one = one.next {
			s := one.state.Load()
			if (kind != "policy" || slices.Contains(s.Policies, name)) &&
				(kind != "thinggroup" || slices.Contains(s.Groups, name)) {
				all = append(all, one)
			}
		}
	}
	return all
}

// Run reloads logins until ctx ends.
func (l *Logins) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for range workers {
		running.Go(func() { l.work(ctx) })
	}
	if _, clustered := l.broker.Shards(); clustered != 0 {
		for last := int64(0); clock.Sleep(ctx, pollTime); {
			last = l.poll(ctx, last)
		}
	}
}

func (l *Logins) work(ctx context.Context) {
	for ctx.Err() == nil {
		var one *login
		l.mu.Lock()
		for one = range l.stale {
			delete(l.stale, one)
			break
		}
		l.mu.Unlock()
		if one == nil {
			select {
			case <-l.wake:
			case <-ctx.Done():
			}
			continue
		}
		err := l.reload(ctx, one)
		l.mu.Lock()
		if l.failure = err; err != nil {
			l.postpone(one)
		}
		l.mu.Unlock()
		if err != nil {
			clock.Sleep(ctx, time.Second)
		}
	}
}

// poll reloads all logins if this node has not heard of a change up to last, whose announcement has
// had its time. It returns the number of the newest change.
func (l *Logins) poll(ctx context.Context, last int64) int64 {
	l.mu.Lock()
	n := len(l.heard)
	maps.DeleteFunc(l.heard, func(number int64, _ bool) bool { return number <= last })
	missed := int64(n-len(l.heard)) < last-l.checked
	l.checked = last
	l.mu.Unlock()
	if missed {
		_, _ = l.hear(ctx, change{})
	}
	if r, _ := revisions.Read(l.s, iot.Call{Context: ctx}, revisionKey); r != nil {
		return r.Number // after an error the next poll retries
	}
	return last
}

// Stale returns how many clients keep their old rights because the registry cannot be read.
func (l *Logins) Stale() (n int, why error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failure == nil || len(l.stale) == 0 {
		return 0, nil
	}
	return len(l.stale), l.failure
}
