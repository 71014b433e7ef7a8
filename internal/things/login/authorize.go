package login

import (
	"bytes"
	"cmp"
	"context"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/policy"
	"github.com/uniomq/unio/internal/things/registry"
)

func (one *login) isUser() bool { return strings.HasPrefix(one.principal, registry.User) }

// loginOf returns nil for flows, bridges and what is known of a client that has left.
func loginOf(c *broker.Client) *login {
	one, _ := auth.PoliciesOf(c).(*login)
	return one
}

// PrincipalOf returns the key of the certificate or access key that a client has used, or "".
func PrincipalOf(c *broker.Client) string {
	if one := loginOf(c); one != nil && !one.isUser() {
		return one.principal
	}
	return ""
}

// Authorize implements broker.Authorizer.
func (*Logins) Authorize(q broker.Access) bool {
	one := loginOf(q.Client)
	if one == nil {
		return true
	}
	allow, _ := one.state.Load().decide(&q, false)
	return allow
}

// Denial implements access.Policies.
func (*Logins) Denial(q broker.Access) string {
	if one := loginOf(q.Client); one != nil {
		if allow, why := one.state.Load().decide(&q, true); !allow {
			return why
		}
	}
	return ""
}

// MayCall returns an error unless the client of an HTTP request may call an operation. Its
// first resource must be allowed, and the others must not be denied.
func MayCall(c *broker.Client, resources []string, names ...string) error {
	s := loginOf(c).state.Load()
	for i, resource := range resources {
		v := s.Rights.DecideOperation(resource, names...)
		if !v.Allow && (i == 0 && !s.admin || v.By != "") {
			return iot.Forbidden.Errorf("%.400s", v.Describe(names[0], resource))
		}
	}
	return nil
}

// decide says why only if it is to explain.
func (s *state) decide(q *broker.Access, explain bool) (allow bool, why string) {
	topic := q.Topic
	if q.Client.Tenant != nil {
		_, topic = broker.SplitTenant(topic)
	}
	switch {
	case s.refusal != "":
		return false, s.refusal
	case q.Action == broker.ActionUnsubscribe:
		return true, "unsubscribing needs none"
	case !s.ruled && isOwn(q.Client.ID, topic):
		return true, "the client has none"
	case !s.ruled:
		return false, "without a policy, a client may use only $aws/things/ with its own client id"
	case q.Client.Version == 0 && q.Action != broker.ActionPublish:
		return true, "" // the operation of its HTTP request has a name of its own
	}
	var room [256]byte
	action, resource := policy.Publish, append(append(room[:0], "topic/"...), topic...)
	switch q.Action { //nolint:exhaustive // the others publish
	case broker.ActionConnect:
		action, resource = policy.Connect, append(append(room[:0], "client/"...), q.Client.ID...)
	case broker.ActionReceive:
		action = policy.Receive
	case broker.ActionSubscribe:
		action, resource = policy.Subscribe, append(room[:0], "topicfilter/"...)
		if q.Share != "" && !s.denies(action, append(resource, topic...)) {
			resource = append(resource, "$share/"+q.Share+"/"...)
		}
		resource = append(resource, topic...)
	}
	v := s.judge(action, resource)
	if v.Allow && action == policy.Publish && q.Retain {
		action = policy.RetainPublish
		v = s.judge(action, resource)
	}
	if explain {
		why = v.Describe(action.String(), string(resource))
	}
	return v.Allow, why
}

// denies reports whether a statement says so.
func (s *state) denies(a policy.Action, resource []byte) bool {
	v := s.Rights.Decide(a, resource)
	return !v.Allow && v.By != ""
}

func (s *state) judge(a policy.Action, resource []byte) policy.Verdict {
	v := s.Rights.Decide(a, resource)
	if s.admin && v.By == "" {
		return policy.Verdict{Allow: true, By: "its admin key"}
	}
	return v
}

// isOwn reports whether a topic or a filter is not reserved for other things and for provisioning.
func isOwn(id string, topic []byte) bool {
	rest, ok := bytes.CutPrefix(topic, []byte("$aws/"))
	if !ok {
		return true
	}
	service, rest, _ := bytes.Cut(rest, []byte("/"))
	thing, _, _ := bytes.Cut(rest, []byte("/"))
	if string(service) == "things" {
		return string(thing) == id
	}
	return string(service) != "certificates" && string(service) != "provisioning-templates"
}

// Explain implements access.Policies. The principal is the client's certificate, or that of the
// connected client with its id, or its username as the id of a certificate or a key, as a user, or
// as a principal. Without an address, that of the connected client counts.
func (l *Logins) Explain(ctx context.Context, q broker.Access) (allow bool, why string, _ error) {
	c, s := q.Client, new(state)
	certificate, _ := offerOf(c)
	keys := []string{registry.Certificate + certificate}
	session, ok := l.broker.Session(c.ID, broker.TenantPrefix(c.TenantName()))
	var connected *broker.Client
	if ok {
		connected = session.Client()
	}
	if connected != nil {
		if !c.HasUsername && certificate == "" {
			keys[0] = cmp.Or(PrincipalOf(connected), keys[0])
		}
		if !c.IP().IsValid() {
			c.RemoteAddr = connected.RemoteAddr
		}
	}
	if c.HasUsername {
		keys = append(keys, registry.Certificate+c.Username, registry.Key+c.Username,
			registry.User+c.Username, c.Username)
	}
	found, err := registry.Principals.ReadAll(l.s, iot.Call{Context: ctx, Tenant: c.TenantName()},
		keys...)
	for i, p := range found {
		if p != nil && err == nil {
			s, err = l.read(ctx, &login{client: c, principal: keys[i]}, p)
			break
		}
	}
	if err != nil {
		return false, "", err
	}
	if allow, why = s.decide(&q, true); s.LacksAddress {
		why += "; a statement depends on aws:SourceIp, and the question has no address"
	}
	return allow, why, nil
}
