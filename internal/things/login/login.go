// Package login authenticates clients by registered certificates and access keys, and applies
// policies to all clients that have logged in.
//
// A login reads the registry, and binds the policies to the client. Later changes are announced to
// all nodes, which read again for the clients concerned (follow.go).
package login

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/admin/fanout"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/sigv4"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/policy"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shard"
	"github.com/uniomq/unio/mqtt"
)

// WebSocketService is the service that a WebSocket request is signed for.
const WebSocketService = "iotdevicegateway"

// Logins implements access.Policies.
type Logins struct {
	broker   *broker.Broker
	s        *shard.Service
	registry *registry.Registry
	ready    func() error
	follower
}

// New returns the Logins of a node. ready returns an error while there can be no registry.
func New(
	b *broker.Broker, s *shard.Service, r *registry.Registry, m *fanout.Machines,
	ready func() error,
) *Logins {
	l := &Logins{broker: b, s: s, registry: r, ready: ready}
	l.addFollower(m)
	r.Changed = l.announce
	return l
}

// login is the result of Govern.
type login struct {
	client    *broker.Client
	principal string // its key; empty: the client has proved no name
	state     atomic.Pointer[state]
	changes   int64 // follower.changes before the registry was read

	turn       sync.Mutex // keeps an older state from replacing a newer one
	reads      int64      // that have begun
	stored     int64      // the number of the read whose state is in force
	prev, next *login     // of the same principal; follower.mu guards them
}

// state is what the registry says about a login.
type state struct {
	registry.Grant
	ruled   bool // policies decide; otherwise the client may use only its own thing
	admin   bool
	refusal string // why its principal is not valid
}

// proof is auth.Answer.Proof. Govern takes the record out of it.
type proof struct {
	key     string
	record  *registry.Principal
	changes int64
}

// Name implements auth.Backend.
func (*Logins) Name() string { return auth.PoliciesName }

func offerOf(c *broker.Client) (certificate, signature string) {
	t := cmp.Or(c.Transport, new(broker.Transport))
	o := cmp.Or(t.Offer, new(broker.Offer))
	return cmp.Or(t.Fingerprint, o.Certificate), o.Signature
}

var principalID = regexp.MustCompile(`^([0-9a-f]{64}|UNIO[A-Z2-7]{16}(\..+)?)$`)

// Foresee implements auth.Foreseer. As for Explain, the username may stand for a principal.
func (*Logins) Foresee(c *broker.Client) (auth.Answer, bool) {
	certificate, signature := offerOf(c)
	return auth.Answer{}, certificate+signature == "" && !principalID.MatchString(c.Username)
}

// Check implements auth.Backend. A certificate that is not registered is left to other backends.
func (l *Logins) Check(ctx context.Context, r *auth.Request) (auth.Answer, error) {
	c, call := r.Client, iot.Call{Context: ctx, Tenant: r.Client.TenantName()}
	id, signature := offerOf(c)
	if id+signature == "" || c.Tenant != nil && !broker.ValidTenant(call.Tenant) ||
		l.ready() != nil {
		return auth.Answer{}, nil
	}
	var s *sigv4.Signature
	p := &proof{key: registry.Certificate + id, changes: l.changes.Load()}
	if signature != "" {
		if json.Unmarshal([]byte(signature), &s) != nil || s == nil {
			return auth.Denied("the signature of its request is malformed"), nil //nolint:nilerr // a refusal
		}
		id, p.key = s.Key, registry.Key+s.Key
	}
	var err error
	switch p.record, err = registry.Principals.Read(l.s, call, p.key); {
	case err != nil:
		return auth.Answer{}, err
	case p.record == nil && s == nil:
		return auth.Unknown("its certificate is not registered"), nil
	case p.record == nil:
		return auth.Denied(sigv4.ErrMismatch.Error() + ", and its id"), nil
	}
	why := refusal(p.record)
	if s != nil {
		why, err = l.verify(call, c, s, p.record)
	}
	if why != "" || err != nil {
		return auth.Denied(why), err
	}
	return auth.Answer{
		Verdict: auth.Allow, Reason: p.key, Username: cmp.Or(c.Transport.Username, id), Proof: p,
		Attributes: map[string][]string{"principal": {id}}, OfTenant: true,
	}, nil
}

func (l *Logins) verify(
	call iot.Call, c *broker.Client, s *sigv4.Signature, p *registry.Principal,
) (why string, _ error) {
	secret, err := l.registry.SecretOf(call, s.Key, p)
	if errors.Is(err, registry.ErrLocked) {
		return err.Error(), nil
	} else if err != nil {
		return "", err
	}
	switch err := s.Verify(secret, s.Received); { // a move of the session checks it again later
	case err == sigv4.ErrMismatch: //nolint:errorlint // it is not wrapped
		return err.Error() + ", and its id", nil
	case err != nil:
		return err.Error(), nil //nolint:nilerr // a refusal
	case c.Version != 0 && s.Service() != WebSocketService:
		return "expected a signature for the service " + WebSocketService, nil
	}
	return "", nil
}

// refusal returns why a certificate or a key may not log in, or "". p may be nil.
func refusal(p *registry.Principal) string {
	switch {
	case p == nil:
		return "its certificate or access key is deleted"
	case p.Status != registry.Active:
		return "its certificate is " + p.Status
	case p.PEM == "":
		return ""
	}
	cert, err := registry.ParseCertificate(p.PEM)
	switch now := clock.Now(); {
	case err != nil:
		return err.Error()
	case now.Before(cert.NotBefore) || now.After(cert.NotAfter):
		return fmt.Sprintf("its certificate is valid only from %s to %s",
			cert.NotBefore.Format(time.DateOnly), cert.NotAfter.Format(time.DateOnly))
	}
	return ""
}

// nobody is the login of the clients that have proved no name.
var nobody = func() *login {
	one := new(login)
	one.state.Store(new(state))
	return one
}()

// Govern implements auth.Policies.
func (l *Logins) Govern(ctx context.Context, c *broker.Client) (any, error) {
	p, own := auth.ProofOf(c).(*proof)
	if !own {
		if !c.LoggedIn || c.Username == "" {
			return nobody, nil
		}
		p = &proof{key: registry.User + c.Username, changes: l.changes.Load()}
	}
	one := &login{client: c, principal: p.key, changes: p.changes}
	s, err := l.read(ctx, one, p.record)
	if p.record = nil; err != nil {
		return nil, err
	}
	one.state.Store(s)
	return one, nil
}

// read returns the present state of a login. It reads the principal unless it gets it.
func (l *Logins) read(ctx context.Context, one *login, p *registry.Principal) (*state, error) {
	c, s := one.client, new(state)
	call, err := iot.Call{Context: ctx, Tenant: c.TenantName()}, error(nil)
	if p == nil && l.ready() == nil {
		p, err = registry.Principals.Read(l.s, call, one.principal)
	}
	if s.ruled = !one.isUser(); s.ruled {
		s.refusal = refusal(p)
	}
	if p == nil || s.refusal != "" {
		return s, err
	}
	facts := policy.Facts{Address: c.IP()}
	// HTTP has no client id. No policy allows a longer one, and each variable would copy it.
	if c.Version != 0 && len(c.ID) <= policy.MaxName {
		facts.ClientID = c.ID
	}
	s.Grant, err = l.registry.GrantOf(call, one.principal, p, facts)
	s.ruled, s.admin = s.ruled || len(s.Policies) > 0, p.Admin
	return s, err
}

// reload applies the registry to a connected client.
func (l *Logins) reload(ctx context.Context, one *login) error {
	one.turn.Lock()
	one.reads++
	number := one.reads
	one.turn.Unlock()
	s, err := l.read(ctx, one, nil)
	if err != nil {
		return err
	}
	one.turn.Lock()
	if number > one.stored {
		one.stored = number
		one.state.Store(s)
	}
	one.turn.Unlock()
	if why := l.Denial(broker.Access{Client: one.client, Action: broker.ActionConnect}); why != "" {
		l.broker.DisconnectClient(one.client, fmt.Errorf("%s: %w", why, mqtt.NotAuthorized))
	} else {
		l.broker.RecheckClient(one.client)
	}
	return nil
}
