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

// isUser reports whether the client has logged in by another backend than the registry.
func (entry *login) isUser() bool { return strings.HasPrefix(entry.principal, registry.User) }

// loginOf returns a client's login. It returns nil for flows, bridges, and the record of a client
// that has left.
func loginOf(c *broker.Client) *login {
	entry, _ := auth.PoliciesOf(c).(*login)
	return entry
}

// PrincipalOf returns the key of the certificate or access key that a client has used, or "".
func PrincipalOf(c *broker.Client) string {
	if entry := loginOf(c); entry != nil && !entry.isUser() {
		return entry.principal
	}
	return ""
}

// Authorize implements broker.Authorizer.
func (*Logins) Authorize(q broker.Access) bool {
	entry := loginOf(q.Client)
	if entry == nil {
		return true
	}
	allow, _ := entry.permissions.Load().decide(&q, false)
	return allow
}

// Denial implements access.Policies.
func (*Logins) Denial(q broker.Access) string {
	if entry := loginOf(q.Client); entry != nil {
		if allow, why := entry.permissions.Load().decide(&q, true); !allow {
			return why
		}
	}
	return ""
}

// MayCall returns an error unless the client of an HTTP request may call an operation. Its
// first resource must be allowed, and the others must not be denied.
func MayCall(c *broker.Client, resources []string, names ...string) error {
	s := loginOf(c).permissions.Load()
	for i, resource := range resources {
		v := s.Rights.DecideOperation(resource, names...)
		if !v.Allow && (i == 0 && !s.isAdmin || v.By != "") {
			return iot.Forbidden.Errorf("%.400s", v.Describe(names[0], resource))
		}
	}
	return nil
}

// BindDirectMessage applies the policies of an HTTP request again, with the topic of the message
// that it sends to one client.
func (l *Logins) BindDirectMessage(ctx context.Context, c *broker.Client, topic string) error {
	if len(topic) > policy.MaxName {
		return iot.InvalidRequest.Errorf("expected a topic of at most %d bytes", policy.MaxName)
	}
	entry := loginOf(c)
	facts := entry.facts()
	facts.Topic = topic
	perms, err := l.readPermissionsFor(ctx, entry, nil, facts)
	if err != nil {
		return err
	}
	perms.isForDirectMessage = true
	entry.permissions.Store(perms)
	return nil
}

// decide decides about an access. It builds the text of a policy's reason only with explain,
// because that allocates.
func (p *permissions) decide(access *broker.Access, explain bool) (allow bool, why string) {
	topic := access.Topic
	if access.Client.Tenant != nil {
		_, topic = broker.SplitTenant(topic)
	}
	switch {
	case access.Existing:
		// As in AWS, iot:Subscribe is checked only at SUBSCRIBE, and iot:Receive at each delivery.
		return true, "the subscription exists already"
	case p.refusal != "":
		return false, p.refusal
	case access.Action == broker.ActionUnsubscribe:
		return true, "unsubscribing needs none"
	case !p.hasPolicies && isOpenToClient(access.Client.ID, topic):
		return true, "the client has none"
	case !p.hasPolicies:
		return false, "without a policy, a client may use only $aws/things/ with its own client id"
	case access.Client.Version == 0 &&
		(access.Action != broker.ActionPublish || p.isForDirectMessage):
		// An HTTP request has been authorized under the name of its operation: see MayCall.
		return true, ""
	}
	var buffer [256]byte
	action := policy.Publish
	resource := append(append(buffer[:0], "topic/"...), topic...)
	switch access.Action { //nolint:exhaustive // the others publish
	case broker.ActionConnect:
		action = policy.Connect
		resource = append(append(buffer[:0], "client/"...), access.Client.ID...)
	case broker.ActionReceive:
		action = policy.Receive
	case broker.ActionSubscribe:
		action = policy.Subscribe
		resource = append(buffer[:0], "topicfilter/"...)
		if access.Share != "" && !p.explicitlyDenies(action, append(resource, topic...)) {
			resource = append(resource, "$share/"+access.Share+"/"...)
		}
		resource = append(resource, topic...)
	}
	v := p.evaluate(action, resource)
	if v.Allow && action == policy.Publish && access.Retain {
		action = policy.RetainPublish
		v = p.evaluate(action, resource)
	}
	if explain {
		why = v.Describe(action.String(), string(resource))
	}
	return v.Allow, why
}

// explicitlyDenies reports whether a statement denies the action, as opposed to none allowing it.
func (p *permissions) explicitlyDenies(a policy.Action, resource []byte) bool {
	v := p.Rights.Decide(a, resource)
	return !v.Allow && v.By != ""
}

// evaluate applies the policies, and allows an admin key what no statement decides.
func (p *permissions) evaluate(a policy.Action, resource []byte) policy.Verdict {
	v := p.Rights.Decide(a, resource)
	if p.isAdmin && v.By == "" {
		return policy.Verdict{Allow: true, By: "its admin key"}
	}
	return v
}

// isOpenToClient reports whether a client without policies may use a topic or a filter. It may not
// use those of other things, nor those of provisioning.
func isOpenToClient(id string, topic []byte) bool {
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
	c := q.Client
	perms := new(permissions)
	certificate, _ := credentialsOf(c)
	keys := []string{registry.Certificate + certificate}
	session, ok := l.broker.Session(c.ID, broker.TenantPrefix(c.TenantName()))
	var connected *broker.Client
	if ok {
		connected = session.Client()
	}
	asked := &login{client: c}
	if connected != nil {
		if entry := loginOf(connected); entry != nil && c.HasWill {
			asked.willTopic = entry.willTopic
		}
		asked.domainName = domainNameOf(connected)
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
	found, err := registry.Principals.ReadAll(l.shards,
		iot.Call{Context: ctx, Tenant: c.TenantName()},
		keys...)
	for i, p := range found {
		if p != nil && err == nil {
			asked.principal = keys[i]
			perms, err = l.readPermissions(ctx, asked, p)
			break
		}
	}
	if err != nil {
		return false, "", err
	}
	allow, why = perms.decide(&q, true)
	if perms.LacksAddress {
		why += "; a statement depends on aws:SourceIp, and the question has no address"
	}
	return allow, why, nil
}
