package acl

import (
	"sync/atomic"

	"github.com/uniomq/unio/broker"
)

// Options configures an Authorizer. A client may do what all Rules of its listener allow. If the
// listener has no Rules, broker.WithoutRules decides. A client's Grant is asked before them.
type Options struct {
	Rules     []*Rules            // for the listeners that are not in Listeners
	Listeners map[string][]*Rules // by broker.ListenerOptions.Name, for per_listener_settings
	// MountPoints has the prefixes that Grants do not see, by the names of the listeners.
	MountPoints map[string]string
	// Tenants says that the server has tenants: see tenant.go.
	Tenants bool
}

// An Authorizer decides by the rules of the client's listener. It does not enforce that only the
// broker publishes below $SYS; the broker checks that before it calls the Authorizer. Set may be
// called at any time.
type Authorizer struct {
	options        atomic.Pointer[inForce]
	hadLimits      atomic.Bool
	tenantDefaults atomic.Pointer[Rules]
}

var _ broker.Authorizer = (*Authorizer)(nil)

// New returns an Authorizer with these options.
func New(o Options) *Authorizer {
	a := &Authorizer{}
	a.Set(o)
	return a
}

// Set replaces all options. The new options apply from the next message on. They also apply to
// connected clients and to messages that wait for delivery.
func (a *Authorizer) Set(o Options) {
	in := &inForce{Options: o, open: len(o.Rules)+len(o.Listeners) == 0 && !o.Tenants}
	in.none.options = in
	a.options.Store(in)
	if len(a.Limits()) > 0 {
		a.hadLimits.Store(true)
	}
}

// inForce holds the options of the last Set.
type inForce struct {
	Options
	open bool   // there are neither rules nor tenants
	none rights // shared by all clients without rules
}

func (o *inForce) rules(listener string) []*Rules {
	if len(o.Listeners) > 0 {
		if r, ok := o.Listeners[listener]; ok {
			return r
		}
	}
	return o.Rules
}

// rights are the computed rights of one client. They are stored in broker.Client.Rights, and are
// valid until the options change.
type rights struct {
	self    any // a *rights, because Rights needs a pointer to an any
	options *inForce
	granted *granted
	tenant  *TenantRules
	sets    []set
	one     [1]set // memory for sets in the usual case of one element
}

// A set is the part of some Rules that applies to one client.
type set struct {
	rules *Rules
	facts *facts
	view  *view
}

func (r *Rules) setOf(c *broker.Client) set {
	f := newFacts(c, r.model.Groups)
	return set{rules: r, facts: f, view: r.viewOf(f)}
}

func (a *Authorizer) rightsOf(c *broker.Client) *rights {
	o, own := a.options.Load(), tenantRulesOf(c)
	if p := c.Rights.Load(); p != nil {
		if r, ok := (*p).(*rights); ok && r.options == o && r.granted.current() && r.tenant == own {
			return r
		}
	}
	all := own.after(o.rules(c.Listener))
	if len(all) == 0 && !c.Granted {
		return &o.none
	}
	r := &rights{options: o, granted: o.grantedTo(c), tenant: own}
	r.sets = r.one[:0]
	for _, rules := range all {
		r.sets = append(r.sets, rules.setOf(c))
	}
	r.self = r
	if own != nil && own.rules != nil {
		own.cached.cache(c, r)
	} else {
		c.Rights.Store(&r.self)
	}
	return r
}

// Authorize reports whether the client may do what q describes.
func (a *Authorizer) Authorize(q broker.Access) bool {
	if a.options.Load().open && !q.Client.Granted && q.Client.Tenant == nil {
		return broker.WithoutRules(q)
	}
	r := a.rightsOf(q.Client)
	if (r.options.Tenants || q.Client.Tenant != nil) && r.wall(&q) != "" {
		return false
	}
	if len(r.sets) == 0 && !q.Client.Granted {
		return broker.WithoutRules(q)
	}
	by, _ := r.denies(&q)
	return by == nil
}

// denies returns the rules that deny a request, or nil. rule is nil if none of them matched.
func (r *rights) denies(q *broker.Access) (by *set, rule *Rule) {
	says := SaysNothing
	if q.Client.Granted {
		if says, rule = r.login(q); says == SaysNo {
			return &r.granted.set, rule
		}
	}
	isDecided := q.Client.Granted || len(r.sets) == 0
	for i := range r.sets {
		s := &r.sets[i]
		allow, rule := s.decide(q)
		if s.passesOn(q, rule != nil) {
			continue
		}
		if !allow && s.binds(says, rule != nil) {
			return s, rule
		}
		isDecided = true
	}
	if !isDecided && !broker.WithoutRules(*q) {
		return &r.sets[0], nil
	}
	return nil, nil
}

// passesOn reports whether "default pass" leaves a request to the client's other rules, or to
// broker.WithoutRules if there are none. byRule says that a rule matches the request.
func (s *set) passesOn(q *broker.Access, byRule bool) bool {
	m := &s.rules.model
	return m.passes && !byRule && m.Allow.has(q.Action)
}

// binds reports whether a denial counts after a Grant has said something. byRule is false if the
// denial is the default of the rules.
func (s *set) binds(says Say, byRule bool) bool {
	m := &s.rules.model
	return says != SaysYes || m.restricts || byRule && !m.yields
}

// Authorize decides by these rules alone. It stores nothing in the client.
func (r *Rules) Authorize(q broker.Access) bool {
	s := r.setOf(q.Client)
	allow, _ := s.decide(&q)
	return allow
}

// decide returns the decision and the rule that made it. The rule is nil if no rule decided.
func (s *set) decide(q *broker.Access) (allow bool, rule *Rule) {
	allow, rule = s.decideAction(q)
	if q.Source && !allow && q.Action == broker.ActionPublish {
		will := *q // a stored message may come from a will
		will.Action = broker.ActionWill
		if allow, by := s.decideAction(&will); allow {
			return true, by
		}
	}
	return allow, rule
}

func (s *set) decideAction(q *broker.Access) (allow bool, rule *Rule) {
	if rule = s.view.decide(s.facts, q); rule != nil {
		return rule.Allow, rule
	}
	m := &s.rules.model
	return q.Alias ||
		(q.Spelled == 0 || m.passes) && m.Allow.has(q.Action) && broker.WithoutRules(*q), nil
}
