// Package explain reports how a broker would decide about a request of a client, and why.
package explain

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/transport/httpapi"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/topic"
)

// A Question describes a request of a client, for Explain.
type Question struct {
	Action string // connect, publish, will, receive, subscribe or unsubscribe
	Topic  string // for subscribe and unsubscribe a filter, which may begin with $share
	QoS    byte
	Retain bool
	Dup    bool
	Size   int // length of the payload, in bytes

	ClientID   string
	Username   string
	Tenant     string // empty means the one that the listener finds, if any
	Anonymous  bool   // the client has no user name
	Address    string // the client's IP address; empty means none
	Listener   string // the name of the listener in the configuration; empty means the first one
	TLS        bool
	CommonName string              // of the client certificate, like the next three fields
	Subject    string              // in the format of RFC 2253
	Names      []string            // the alternative names
	SHA256     string              // the fingerprint
	PSK        string              // the identity of the pre-shared key
	Attributes map[string][]string // what the authentication would add: groups, roles and others
	Version    mqtt.Version
	CleanStart bool
	HasWill    bool
}

// An Answer is the decision of a broker with a certain configuration, with its reasons.
type Answer struct {
	Allow    bool   `json:"allow"`
	Action   string `json:"action"`
	Client   string `json:"client"`
	Username string `json:"user,omitempty"`
	Tenant   string `json:"tenant,omitempty"`
	Listener string `json:"listener"`
	Topic    string `json:"topic,omitempty"` // with the mount point of the listener
	// Reason is set if no rule decided. If an option of the configuration did, Option is its name,
	// and Limit its value.
	Reason string `json:"reason,omitempty"`
	Option string `json:"option,omitempty"`
	Limit  string `json:"limit,omitempty"`
	// Login says which backend decides whether the client can connect. For another action it says
	// why the client cannot connect at all, if that is so.
	Login string `json:"login,omitempty"`
	// Files are the decisions of acl_file, rules_file and dynamic security, as far as the listener
	// uses them. All of them must allow the request.
	Files []acl.Explanation `json:"files,omitempty"`
	// Policy names the statement that decides, with things. It must allow the request, too.
	Policy string `json:"policy,omitempty"`
	// Limits are those of the client, with their places. Allow does not depend on their use.
	Limits []string `json:"limits,omitempty"`
}

// Explain decides like a broker that is started with the configuration, and explains the decision.
// It knows no passwords, and asks no servers.
func Explain(cfg *config.Config, q Question) (*Answer, error) {
	by, err := access.Rules(cfg)
	if err != nil {
		return nil, err
	}
	return By(cfg, by, nil, q)
}

// By is like Explain, but uses the rules and the users that the caller has already loaded. If the
// client is connected to b, the rights that came with its login count, too. b may be nil.
func By(cfg *config.Config, by *access.Access, b *broker.Broker, q Question) (*Answer, error) {
	return WithRules(cfg, by, by.Authorizer, b, q)
}

// WithRules is like By, but with rules that are not in force.
func WithRules(
	cfg *config.Config, by *access.Access, rules *acl.Authorizer, b *broker.Broker, q Question,
) (*Answer, error) {
	a, l, err := q.access(cfg)
	if err != nil {
		return nil, err
	}
	answer := &Answer{
		Action: q.Action, Client: a.Client.ID, Username: a.Client.Username, Listener: l.Name(),
		Topic: string(a.Topic), Allow: true, Tenant: a.Client.TenantName(),
	}
	if t := a.Client.Tenant; t != nil && b != nil {
		held, release, err := by.Tenants.Hold(context.Background(), t.Name)
		if err != nil {
			answer.Refuse(err)
			return answer, nil
		}
		defer release()
		if why := by.Tenants.Refuses(held, l.Name()); why != "" {
			answer.Refuse(errors.New(why))
			return answer, nil
		}
		a.Client.Tenant = held
	} else if t != nil {
		return nil, errors.New("tenants have rules in the store" + askTheBroker)
	}
	if err := mayConnect(cfg, l, by, a.Client); err != nil {
		answer.Login = "it cannot connect: " + reason.Details(err)
		if a.Action == broker.ActionConnect {
			answer.Refuse(err)
			return answer, nil
		}
	} else if _, decides := by.Authenticator.Foresee(a.Client); decides != "" &&
		a.Action == broker.ActionConnect {
		answer.Login = decides + " decides whether it can connect"
	}
	if err := exceeds(cfg, l, by, &a); err != nil {
		answer.Refuse(err)
		return answer, nil
	}
	if d := by.Dynamic()[l.Name()]; d != nil {
		a.Client.Attributes = withAttributes(d.Attributes(a.Client.Username), q.Attributes)
	}
	if b != nil {
		takeLogin(a.Client, b, l)
	}
	if l.Auth.HasACL() {
		if b == nil {
			return nil, errors.New("a backend has the ACLs" + askTheBroker)
		}
		seen := a
		seen.Topic = bytes.TrimPrefix(a.Topic, []byte(mountPoint(l, a.Client)))
		if err := by.Authenticator.Suppose(context.Background(), seen); err != nil {
			answer.Refuse(err)
			return answer, nil
		}
	}
	answer.judge(rules, a)
	if by.Policies != nil {
		allow, why, err := by.Policies.Explain(context.Background(), a)
		if err != nil {
			return nil, err
		}
		answer.Allow, answer.Policy = answer.Allow && allow, why
	} else if cfg.Things {
		return nil, errors.New("things have policies in the store" + askTheBroker)
	}
	for _, limit := range rules.LimitsOf(a.Client) {
		answer.Limits = append(answer.Limits, limit.String())
	}
	return answer, nil
}

// takeLogin gives the client of a question the rights of its login, if it is connected.
func takeLogin(asked *broker.Client, b *broker.Broker, l *config.Listener) {
	s, ok := b.Session(asked.ID, mountPoint(l, asked))
	if !ok {
		return
	}
	c := s.Client()
	if c != nil && c.Granted && c.Username == asked.Username && c.Listener == asked.Listener {
		asked.Auth, asked.Granted = c.Auth, true
		asked.Attributes = withAttributes(c.Attributes, asked.Attributes)
	}
}

// Refuse notes what refuses the request instead of the rules.
func (a *Answer) Refuse(err error) {
	a.Allow, a.Login, a.Reason = false, "", reason.Details(err)
	if o, ok := errors.AsType[*broker.OptionError](err); ok {
		a.Option, a.Limit = o.Option, o.Limit
	}
}

// judge asks the rules.
func (a *Answer) judge(by *acl.Authorizer, q broker.Access) {
	own := q.Topic
	if q.Client.Tenant != nil {
		_, own = broker.SplitTenant(own)
	}
	switch {
	case (q.Action == broker.ActionPublish || q.Action == broker.ActionWill) &&
		(broker.Reserved(own) || broker.Reserved(q.Topic)):
		a.Allow, a.Reason =
			false, "no client publishes below $SYS or $share, whatever the rules say"
		return
	case q.Client.Tenant != nil && broker.IsControl(own) &&
		(q.Action == broker.ActionPublish || q.Action == broker.ActionWill):
		a.Allow, a.Reason = false, "a tenant has no $CONTROL, whatever the rules say"
		return
	case q.Action == broker.ActionWill && broker.IsControl(q.Topic):
		a.Allow, a.Reason =
			false, "no will is a request below $CONTROL, whatever the rules say"
		return
	}
	a.Allow, a.Files = by.Explain(q)
	if len(a.Files) == 0 {
		a.Reason = "the listener has neither acl_file nor rules_file nor dynamic security"
		if !a.Allow {
			a.Reason += ": " + by.Reason(q)
		}
	}
}

// withAttributes combines the attributes of two sources.
func withAttributes(a, b map[string][]string) map[string][]string {
	all := map[string][]string{}
	for _, m := range []map[string][]string{a, b} {
		for k, values := range m {
			all[k] = append(all[k], values...)
		}
	}
	return all
}

// access converts the question to the broker.Access that the engine would use.
func (q *Question) access(cfg *config.Config) (broker.Access, *config.Listener, error) {
	a := broker.Access{QoS: q.QoS, Retain: q.Retain, Dup: q.Dup, Size: q.Size}
	l, err := q.findListener(cfg)
	if err != nil {
		return a, nil, err
	}
	var ok bool
	if a.Action, ok = acl.ParseAction(q.Action); !ok {
		return a, nil, fmt.Errorf(
			"expected connect, publish, will, receive, subscribe or unsubscribe, not %q", q.Action)
	}
	switch a.Action {
	case broker.ActionConnect:
		if q.Topic != "" {
			return a, nil, errors.New("expected no topic with connect")
		}
	case broker.ActionSubscribe, broker.ActionUnsubscribe:
		if err := topic.ValidFilter(q.Topic); err != nil {
			return a, nil, fmt.Errorf("expected a topic filter, not %q: %w", q.Topic, err)
		}
		group, rest, _ := topic.SplitShare(q.Topic)
		a.Share, a.Topic = group, []byte(rest)
	default:
		if err := topic.ValidName(q.Topic); err != nil {
			return a, nil, fmt.Errorf("expected the name of a topic, not %q: %w", q.Topic, err)
		}
		a.Topic = []byte(q.Topic)
		if l.Protocol == config.HTTPAPI {
			a.Spelled = httpapi.Spelled(q.Topic)
		}
	}
	a.Client = &broker.Client{
		ID: q.ClientID, Username: q.Username, HasUsername: !q.Anonymous, LoggedIn: !q.Anonymous,
		Version: q.Version, CleanStart: q.CleanStart, HasWill: q.HasWill,
		LocalAddr: &net.TCPAddr{Port: int(l.Port)}, Listener: l.Name(), Transport: q.transport(),
		Attributes: q.Attributes,
	}
	if err := q.name(a.Client, l); err != nil {
		return a, nil, err
	}
	if a.Action != broker.ActionConnect && l.Protocol != config.HTTPAPI {
		a.Topic = append([]byte(mountPoint(l, a.Client)), a.Topic...)
	}
	if q.Address != "" {
		addr, err := netip.ParseAddr(q.Address)
		if err != nil {
			return a, nil, fmt.Errorf("expected an IP address, not %q", q.Address)
		}
		a.Client.RemoteAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(addr, 0))
	}
	return a, l, nil
}

// mountPoint returns the prefix of a client's topics.
func mountPoint(l *config.Listener, c *broker.Client) string {
	return cmp.Or(broker.TenantPrefix(c.TenantName()), l.MountPoint)
}

// transport returns the properties of the connection below MQTT. It returns nil if there are none.
func (q *Question) transport() *broker.Transport {
	if !q.TLS && q.CommonName == "" && q.Subject == "" && len(q.Names) == 0 && q.SHA256 == "" &&
		q.PSK == "" {
		return nil
	}
	return &broker.Transport{ // all these properties require TLS
		TLS: "TLSv1.3", CommonName: q.CommonName, Subject: q.Subject, Names: q.Names,
		Fingerprint: q.SHA256, PSKIdentity: q.PSK,
	}
}

// findListener returns the listener with the name in the question, or the first one if the name is
// empty. A port is enough if only one listener has it.
func (q *Question) findListener(cfg *config.Config) (*config.Listener, error) {
	var names []string
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		if cmp.Or(q.Listener, l.Name()) == l.Name() {
			return l, nil
		}
		names = append(names, l.Name())
	}
	hasPort := func(name string) bool { return strings.HasSuffix(name, q.Listener) }
	if i := slices.IndexFunc(names, hasPort); i >= 0 && strings.HasPrefix(q.Listener, ":") &&
		!slices.ContainsFunc(names[i+1:], hasPort) {
		return &cfg.Listeners[i], nil
	}
	return nil, fmt.Errorf("expected a listener of the configuration, which has %s, not %q",
		strings.Join(names, ", "), q.Listener)
}

const askTheBroker = ", so only a running broker can tell: give --socket or --url"
