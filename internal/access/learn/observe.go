package learn

import (
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/topic"
)

// An observer has what runs in one scope. Either field may be nil.
type observer struct {
	recorder *recorder
	trial    *trial
}

// observers has what runs in all scopes. It never changes.
type observers struct {
	all      observer
	byTenant map[string]observer
	firstEnd time.Time // when the first period ends
}

func (o *observers) of(tenant string) observer {
	switch {
	case o == nil:
		return observer{}
	case tenant == "":
		return o.all
	}
	return o.byTenant[tenant]
}

func (o *observers) set(tenant string, one observer) {
	if tenant == "" {
		o.all = one
	} else {
		o.byTenant[tenant] = one
	}
}

// observeRunning lets the broker call the recorders and trials whose periods run, and no others.
// The caller holds mu, and no reload runs.
func (l *Learner) observeRunning(now time.Time) {
	before := l.running.Load()
	next := &observers{byTenant: map[string]observer{}}
	begun := &observers{byTenant: map[string]observer{}}
	anyBegun := false
	runs := func(p Period) bool {
		if p.Runs(now) && (next.firstEnd.IsZero() || p.Until.Before(next.firstEnd)) {
			next.firstEnd = p.Until
		}
		return p.Runs(now)
	}
	for tenant, s := range *l.scopes.Load() {
		var running observer
		if runs(s.plan.Learning) {
			running.recorder = s.recorder
			s.recorder.now.Store(now.Unix())
		}
		if runs(s.plan.Trial) {
			running.trial = s.trial
		}
		next.set(tenant, running)
		fresh := running.without(before.of(tenant))
		begun.set(tenant, fresh)
		anyBegun = anyBegun || fresh != observer{}
	}
	if next.firstEnd.IsZero() {
		next = nil
	}
	if before == nil && next == nil {
		return
	}
	l.running.Store(next)
	l.o.Refresh()
	if anyBegun {
		l.observeSessions(begun)
	}
}

// without returns the parts of o that another observer does not have.
func (o observer) without(other observer) observer {
	if o.recorder == other.recorder {
		o.recorder = nil
	}
	if o.trial == other.trial {
		o.trial = nil
	}
	return o
}

// AddHooks wraps the broker's Authorizer while something runs. Otherwise it changes nothing.
func (l *Learner) AddHooks(o *broker.Options) {
	running := l.running.Load()
	if running == nil {
		return
	}
	wrapper := &observingAuthorizer{observers: *running, active: o.Authorizer}
	if o.Authorizer == nil {
		wrapper.active = acl.New(acl.Options{})
	}
	o.Authorizer = wrapper
	if a, ok := o.Authenticator.(*auth.Authenticator); ok && running.all.recorder != nil {
		o.Authenticator = passwordWatcher{a, l, running.all.recorder}
	}
}

// observingAuthorizer shows the observers what the active Authorizer allows.
type observingAuthorizer struct {
	observers
	active broker.Authorizer
}

// Authorize implements broker.Authorizer.
func (a *observingAuthorizer) Authorize(q broker.Access) bool {
	if !a.active.Authorize(q) {
		return false
	}
	// Messages on a broker that only learns take the shortest way.
	onlyLearns := a.all.trial == nil && a.all.recorder != nil && q.Client.Tenant == nil
	switch {
	case onlyLearns && q.Action == broker.ActionReceive && !q.Client.Bridge && !q.Direct:
	case onlyLearns && q.Action == broker.ActionPublish && !q.Source:
		a.all.recorder.record(&q)
	default:
		a.observe(&q, false)
	}
	return true
}

// Observing wraps an Authorizer that is asked outside of the broker, by flows and HTTP listeners.
// They may read without a subscription, so what they receive is recorded as one.
func (l *Learner) Observing(active broker.Authorizer) broker.Authorizer {
	return outsideAuthorizer{l, active}
}

type outsideAuthorizer struct {
	learner *Learner
	active  broker.Authorizer
}

// Authorize implements broker.Authorizer.
func (a outsideAuthorizer) Authorize(q broker.Access) bool {
	allowed := a.active.Authorize(q)
	if running := a.learner.running.Load(); running != nil && allowed {
		running.observe(&q, true)
	}
	return allowed
}

// Trying wraps an Authorizer that is asked whether a flow has its rights. Such a check is no use,
// so it is not recorded. A trial sees it, because rules that deny it would stop the flow.
func (l *Learner) Trying(active broker.Authorizer) broker.Authorizer {
	return checkingAuthorizer{l, active}
}

type checkingAuthorizer struct {
	learner *Learner
	active  broker.Authorizer
}

// Authorize implements broker.Authorizer.
func (a checkingAuthorizer) Authorize(q broker.Access) bool {
	if !a.active.Authorize(q) {
		return false
	}
	running := a.learner.running.Load()
	observer{trial: running.of("").trial}.observe(&q, true)
	if t := q.Client.Tenant; t != nil {
		observer{trial: running.of(t.Name).trial}.observe(&q, true)
	}
	return true
}

func (o *observers) observe(q *broker.Access, readsDirectly bool) {
	o.all.observe(q, readsDirectly)
	if t := q.Client.Tenant; t != nil {
		o.byTenant[t.Name].observe(q, readsDirectly)
	}
}

// observe records and tries an allowed request. It ignores the checks that repeat an earlier
// request: those of stored messages and stored wills.
func (o observer) observe(q *broker.Access, readsDirectly bool) {
	if q.Source || q.Client.Partial {
		return
	}
	if o.trial != nil {
		o.trial.check(q)
	}
	if o.recorder == nil || q.Alias {
		return
	}
	switch q.Action {
	case broker.ActionPublish, broker.ActionWill, broker.ActionSubscribe:
		o.recorder.record(q)
	case broker.ActionReceive:
		if readsDirectly || q.Direct || isLink(q.Client) {
			o.recorder.record(&broker.Access{
				Client: q.Client, Action: broker.ActionSubscribe, Topic: q.Topic,
				Spelled: q.Spelled,
			})
		}
	case broker.ActionConnect:
		o.recorder.connected(q.Client, time.Now().UnixMilli())
	default:
	}
}

// observeSessions shows new observers what the sessions have already: their connections, wills and
// subscriptions. A device may not ask for these again for months.
func (l *Learner) observeSessions(begun *observers) {
	// After a Recheck, the broker asks about the subscriptions of each session that is resumed.
	l.o.Broker.Recheck(func(*broker.Client) bool { return false })
	for s := range l.o.Broker.Sessions() {
		c := s.Client()
		switch {
		case c == nil:
			recordAbsent(begun.all.recorder, s)
		case !c.Trusted:
			l.observeConnected(begun, s, c)
		}
	}
}

func (l *Learner) observeConnected(begun *observers, s broker.Session, c *broker.Client) {
	if !isLink(c) {
		begun.observe(&broker.Access{Client: c, Action: broker.ActionConnect}, false)
	}
	if will, ok := s.Will(); ok {
		begun.observe(&will, false)
	}
	requests, hasFeed := subscriptionsOf(s, c)
	for i := range requests {
		begun.observe(&requests[i], false)
	}
	if hasFeed { // Only the broker knows the filters that a feed stands for.
		l.o.Broker.RecheckClient(c)
	}
}

// recordAbsent records the subscriptions of a client that is away, if enough is known about it.
// Otherwise they are recorded when it resumes its session. r may be nil.
func recordAbsent(r *recorder, s broker.Session) {
	away, ok := s.Absence()
	if r == nil || !ok || away.Restored || s.Internal() || s.MountPoint() != "" {
		return
	}
	c := &broker.Client{ID: s.ID(), Username: away.Username, HasUsername: away.Username != ""}
	requests, _ := subscriptionsOf(s, c)
	for i := range requests {
		r.record(&requests[i])
	}
}

// subscriptionsOf returns the requests that have made the subscriptions of a session, except for
// those of feeds.
func subscriptionsOf(s broker.Session, c *broker.Client) (all []broker.Access, hasFeed bool) {
	for _, sub := range s.Subscriptions() {
		group, filter, _ := topic.SplitShare(sub.Filter)
		if isFeed(s, filter) {
			hasFeed = true
			continue
		}
		all = append(all, broker.Access{
			Client: c, Action: broker.ActionSubscribe, Topic: []byte(filter), Share: group,
			QoS: mqtt.SubscribeOptions(sub.Options).QoS(),
		})
	}
	return all, hasFeed
}

// isFeed reports whether a filter reads a stream or a queue.
func isFeed(s broker.Session, filter string) bool {
	own := strings.TrimPrefix(filter, s.MountPoint())
	return strings.HasPrefix(own, "$stream/") || strings.HasPrefix(own, "$queue/")
}
