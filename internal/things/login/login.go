// Package login authenticates clients by registered certificates and access keys, and applies
// policies to all clients that have logged in.
//
// A login reads the registry, and binds the policies to the client. Later changes are announced to
// all nodes, which read again for the clients concerned (tracker.go).
package login

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/lib/sigv4"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/policy"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shard"
	"github.com/uniomq/unio/mqtt"
)

// WebSocketService is the service that a WebSocket request is signed for.
const WebSocketService = "iotdevicegateway"

// pythonService is what AWS's first device SDK for Python signs for in place of WebSocketService.
const pythonService = "iotdata"

// Logins authenticates clients by the registry, and applies their policies. It implements
// access.Policies.
type Logins struct {
	// broker is the MQTT broker of this node.
	broker *broker.Broker
	// shards reads and changes the stored data, on the nodes that own its shards.
	shards *shard.Service
	// registry has the principals and their policies.
	registry *registry.Registry
	tracker
}

// New returns the Logins of a node.
func New(b *broker.Broker, s *shard.Service, r *registry.Registry, m *fanout.Nodes) *Logins {
	l := &Logins{broker: b, shards: s, registry: r}
	l.initTracker(m)
	r.Changed = l.announce
	return l
}

// login is the state of one client's login, which the broker keeps with the client. To reload a
// login is to read its permissions from the registry again.
type login struct {
	// client is the client that has logged in. It is nil only in the shared login for anonymous
	// clients.
	client *broker.Client
	// principal identifies the client's certificate, access key or user in the registry. It is
	// empty if the client has proved no identity.
	principal string
	// willTopic is the topic of the client's will, which policies can test. It may be empty.
	willTopic string
	// domainName is the server name that the client has asked for by TLS. It may be empty.
	domainName string
	// permissions are the client's current permissions. A reload replaces them.
	permissions atomic.Pointer[permissions]
	// changeCountAtRead is the number of registry changes that this node had heard of before it
	// read the registry for this login. It reveals changes made during the login.
	changeCountAtRead int64

	// reloadMu guards reloadsBegun and reloadInForce, which keep older permissions from replacing
	// newer ones.
	reloadMu sync.Mutex
	// reloadsBegun counts the reloads that have begun, and so numbers them.
	reloadsBegun int64
	// reloadInForce is the number of the reload whose permissions are in force.
	reloadInForce int64
	// prev is the previous connected login of the same principal, or nil. tracker.mu guards it.
	prev *login
	// next is the next connected login of the same principal, or nil. tracker.mu guards it.
	next *login
}

// permissions are what the registry allows a login. They are not changed once they are in force.
type permissions struct {
	registry.Grant
	// hasPolicies is true if policies decide for the client. That is so for every certificate and
	// access key, and for a user with a policy. Other clients may use the reserved topics of their
	// own thing only.
	hasPolicies bool
	// isAdmin is true for an access key that may do everything that no policy denies.
	isAdmin bool
	// isForDirectMessage is true for an HTTP request that sends a message to one client.
	isForDirectMessage bool
	// refusal is why the client's certificate or key is no longer valid. It is empty if it is
	// valid.
	refusal string
}

// proof records the certificate or access key that a client has logged in with. The broker keeps it
// with the client, as auth.Answer.Proof.
type proof struct {
	// principalKey identifies the certificate or access key in the registry.
	principalKey string
	// record is the stored certificate or key, as it was read for authentication. It is set to nil
	// to free the memory once the client's permissions have been derived from it.
	record *registry.Principal
	// applicant is set if the certificate is not active yet, and its CA lets it register by
	// connecting. It is set to nil together with record.
	applicant *registry.Applicant
	// changeCountAtRead is the number of registry changes that this node had heard of before it
	// read the certificate or key. It reveals changes made during the login.
	changeCountAtRead int64
}

// Name implements auth.Backend.
func (*Logins) Name() string { return auth.PoliciesName }

// credentialsOf returns the id of the certificate and the signature that a client has presented.
// Each may be empty.
func credentialsOf(c *broker.Client) (certificate, signature string) {
	t := cmp.Or(c.Transport, new(broker.Transport))
	o := cmp.Or(t.Offer, new(broker.Offer))
	return cmp.Or(t.Fingerprint, o.Certificate), o.Signature
}

// principalID matches the id of a certificate or an access key.
var principalID = lazyregexp.New(`^([0-9a-f]{64}|UNIO[A-Z2-7]{16}(\..+)?)$`)

// Foresee implements auth.Foreseer. As for Explain, the username may stand for a principal.
func (*Logins) Foresee(c *broker.Client) (auth.Answer, bool) {
	certificate, signature := credentialsOf(c)
	return auth.Answer{}, certificate+signature == "" && !principalID.MatchString(c.Username)
}

// Check implements auth.Backend. A certificate that is not registered is left to other backends.
func (l *Logins) Check(ctx context.Context, r *auth.Request) (auth.Answer, error) {
	c := r.Client
	call := iot.Call{Context: ctx, Tenant: r.Client.TenantName()}
	id, signature := credentialsOf(c)
	if id+signature == "" || c.Tenant != nil && !broker.ValidTenant(call.Tenant) {
		return auth.Answer{}, nil
	}
	var sig *sigv4.Signature
	p := &proof{principalKey: registry.Certificate + id, changeCountAtRead: l.changeCount.Load()}
	if signature != "" {
		if json.Unmarshal([]byte(signature), &sig) != nil || sig == nil {
			return auth.Denied("the signature of its request is malformed"), nil //nolint:nilerr // a refusal
		}
		id = sig.Key
		p.principalKey = registry.Key + sig.Key
	}
	var err error
	p.record, err = registry.Principals.Read(l.shards, call, p.principalKey)
	if err == nil && sig == nil {
		p.applicant, err = l.registry.FindApplicant(call, p.record, takeCertificate(c))
	}
	switch {
	case err != nil:
		return auth.Answer{}, err
	case p.applicant != nil:
		// Govern registers the certificate, when it is certain that its tenant may be changed.
		return p.answer(c, id), nil
	case p.record == nil && sig == nil:
		return auth.Unknown("its certificate is not registered"), nil
	case p.record == nil:
		return auth.Denied(sigv4.ErrMismatch.Error() + ", and its id"), nil
	}
	why := refusalReason(p.record)
	if sig != nil {
		why, err = l.verifySignature(call, c, sig, p.record)
	}
	if why != "" || err != nil {
		return auth.Denied(why), err
	}
	return p.answer(c, id), nil
}

// answer returns the answer that accepts a client. id is that of its certificate or access key.
func (p *proof) answer(c *broker.Client, id string) auth.Answer {
	return auth.Answer{
		Verdict:    auth.Allow,
		Reason:     p.principalKey,
		Username:   cmp.Or(c.Transport.Username, id),
		Proof:      p,
		Attributes: map[string][]string{"principal": {id}},
		OfTenant:   true,
	}
}

// takeCertificate returns the client's certificate in DER, or nil. It removes the certificate from
// the client, which would otherwise keep it in memory while it is connected.
func takeCertificate(c *broker.Client) []byte {
	offer := c.Transport.Offer
	if offer == nil || offer.DER == nil {
		return nil
	}
	der := *offer.DER
	offer.DER = nil
	return der
}

// verifySignature checks the signature of a request with an access key's secret. It returns the
// reason for refusing it, or "".
func (l *Logins) verifySignature(
	call iot.Call, c *broker.Client, sig *sigv4.Signature, p *registry.Principal,
) (why string, _ error) {
	secret, err := l.registry.SecretOf(call, sig.Key, p)
	if errors.Is(err, registry.ErrLocked) {
		return err.Error(), nil
	} else if err != nil {
		return "", err
	}
	// The time of receipt counts, because a move of the session checks the signature again later.
	switch err := sig.Verify(secret, sig.Received); {
	case err == sigv4.ErrMismatch: //nolint:errorlint // it is not wrapped
		return err.Error() + ", and its id", nil
	case err != nil:
		return err.Error(), nil //nolint:nilerr // a refusal
	case c.Version != 0 && sig.Service() != WebSocketService && sig.Service() != pythonService:
		return "expected a signature for the service " + WebSocketService, nil
	}
	return "", nil
}

// refusalReason returns why a certificate or a key may not log in, or "". p is nil if it has been
// deleted.
func refusalReason(p *registry.Principal) string {
	switch {
	case p == nil:
		return "its certificate or access key is deleted"
	case p.Status != registry.Active:
		return "its certificate is " + p.Status
	case p.PEM == "":
		return ""
	}
	cert, err := registry.ParseCertificate(p.PEM)
	now := clock.Now()
	switch {
	case err != nil:
		return err.Error()
	case now.Before(cert.NotBefore) || now.After(cert.NotAfter):
		return fmt.Sprintf("its certificate is valid only from %s to %s",
			cert.NotBefore.Format(time.DateOnly), cert.NotAfter.Format(time.DateOnly))
	}
	return ""
}

// anonymous is the login that all clients share that have proved no name.
var anonymous = func() *login {
	entry := new(login)
	entry.permissions.Store(new(permissions))
	return entry
}()

// Govern implements auth.Policies.
func (l *Logins) Govern(ctx context.Context, c *broker.Client) (any, error) {
	p, isOurs := auth.ProofOf(c).(*proof)
	if !isOurs {
		if !c.LoggedIn || c.Username == "" {
			return anonymous, nil
		}
		p = &proof{
			principalKey: registry.User + c.Username, changeCountAtRead: l.changeCount.Load(),
		}
	}
	if p.applicant != nil {
		if err := l.admitApplicant(iot.Call{Context: ctx, Tenant: c.TenantName()}, p); err != nil {
			return nil, err
		}
	}
	entry := &login{
		client: c, principal: p.principalKey, willTopic: broker.WillTopic(ctx),
		domainName: domainNameOf(c), changeCountAtRead: p.changeCountAtRead,
	}
	perms, err := l.readPermissions(ctx, entry, p.record)
	p.record = nil
	if err != nil {
		return nil, err
	}
	entry.permissions.Store(perms)
	return entry, nil
}

// admitApplicant registers the certificate of a client by its CA. It returns an error unless that
// has made the certificate active.
func (l *Logins) admitApplicant(call iot.Call, p *proof) error {
	record, err := l.registry.RegisterApplicant(call, p.applicant)
	p.applicant = nil
	if iot.Is(err, iot.Unavailable) {
		return err
	}
	if err != nil {
		return &auth.DenialError{Reason: "its registration by its CA has failed: " + err.Error()}
	}
	if why := refusalReason(record); why != "" {
		return &auth.DenialError{Reason: why}
	}
	p.record = record
	return nil
}

// domainNameOf returns the server name that a client has asked for by TLS, in lower case.
func domainNameOf(c *broker.Client) string {
	if c.Transport == nil || c.Transport.Offer == nil {
		return ""
	}
	return strings.ToLower(c.Transport.Offer.ServerName)
}

// facts returns what the connection of a login tells its policies.
func (entry *login) facts() policy.Facts {
	c := entry.client
	facts := policy.Facts{Address: c.IP(), DomainName: entry.domainName}
	if c.Version == 0 {
		// An HTTP request has no CONNECT.
		return facts
	}
	// No policy allows a longer client id, and each variable would copy it.
	if len(c.ID) <= policy.MaxName {
		facts.ClientID = c.ID
	}
	facts.Persistent = !c.CleanStart || c.HasExpiry
	facts.HasWill = c.HasWill
	facts.WillTopic = entry.willTopic
	return facts
}

// readPermissions returns the present permissions of a login. It reads the principal's record if p
// is nil.
func (l *Logins) readPermissions(
	ctx context.Context, entry *login, p *registry.Principal,
) (*permissions, error) {
	return l.readPermissionsFor(ctx, entry, p, entry.facts())
}

// readPermissionsFor is readPermissions with the facts that the policies get.
func (l *Logins) readPermissionsFor(
	ctx context.Context, entry *login, p *registry.Principal, facts policy.Facts,
) (*permissions, error) {
	c := entry.client
	perms := new(permissions)
	call := iot.Call{Context: ctx, Tenant: c.TenantName()}
	var err error
	if p == nil {
		p, err = registry.Principals.Read(l.shards, call, entry.principal)
	}
	perms.hasPolicies = !entry.isUser()
	if perms.hasPolicies {
		perms.refusal = refusalReason(p)
	}
	if p == nil || perms.refusal != "" {
		return perms, err
	}
	perms.Grant, err = l.registry.GrantOf(call, entry.principal, p, facts)
	perms.hasPolicies = perms.hasPolicies || len(perms.Policies) > 0
	perms.isAdmin = p.Admin
	return perms, err
}

// reload reads a connected client's permissions again, and disconnects the client if it may no
// longer connect. Its subscriptions stay.
func (l *Logins) reload(ctx context.Context, entry *login) error {
	entry.reloadMu.Lock()
	entry.reloadsBegun++
	number := entry.reloadsBegun
	entry.reloadMu.Unlock()
	perms, err := l.readPermissions(ctx, entry, nil)
	if err != nil {
		return err
	}
	entry.reloadMu.Lock()
	if number > entry.reloadInForce {
		entry.reloadInForce = number
		entry.permissions.Store(perms)
	}
	entry.reloadMu.Unlock()
	why := l.Denial(broker.Access{Client: entry.client, Action: broker.ActionConnect})
	if why != "" {
		l.broker.DisconnectClient(entry.client, fmt.Errorf("%s: %w", why, mqtt.NotAuthorized))
	}
	return nil
}
