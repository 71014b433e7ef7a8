package auth

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/mqtt"
)

// Said is the answer of one backend, or its error.
type Said struct {
	Backend string
	Answer  Answer
	Err     error // why there is no Answer; nil if there is one
}

// String returns "BACKEND: REASON", or only the reason if no backend decided.
func (s Said) String() string {
	switch {
	case s.Err != nil:
		return s.Backend + ": " + s.Err.Error()
	case s.Backend == "":
		return s.Answer.Reason
	}
	return s.Backend + ": " + s.Answer.Reason
}

// Decision is the result of asking a chain.
type Decision struct {
	Allowed bool
	Said    []Said          // in the order in which the backends were asked
	Code    mqtt.ReasonCode // the reason code for the client, unless Allowed
	Banned  bool            // the client is banned, so no backend was asked
	Took    time.Duration
	// Option is the option of the configuration that refuses the client, and Limit its value. Both
	// may be empty.
	Option, Limit string

	answer Answer
	proof  proof
	who    string // begins the text of a Refusal: client ids do not tell tenants apart
}

// String returns the answers of all backends that were asked.
func (d *Decision) String() string {
	texts := make([]string, len(d.Said))
	for i, s := range d.Said {
		texts[i] = s.String()
	}
	return strings.Join(texts, "; ")
}

// Failed reports whether a backend returned an error instead of an answer.
func (d *Decision) Failed() bool {
	for _, s := range d.Said {
		if s.Err != nil {
			return true
		}
	}
	return false
}

// Refusal is the error for a client that is refused.
type Refusal struct{ Decision *Decision }

// Error returns the answers of the backends and the reason code.
func (r *Refusal) Error() string {
	code := ": " + r.Decision.Code.String() // the error of a backend may end with it
	return r.Decision.who + strings.TrimSuffix(r.Decision.cause(), code) + code
}

// cause returns the answers that have to do with a refusal.
func (d *Decision) cause() string {
	said := d.Said
	if len(said) > 1 && said[0].Backend == TransportName && said[0].Answer.Verdict == NotMine {
		said = said[1:]
	}
	return (&Decision{Said: said}).String()
}

// isExternal returns the value of Login.IsExternal.
func (d *Decision) isExternal() bool {
	return slices.ContainsFunc(d.Said, func(s Said) bool {
		return s.Backend != TransportName && s.Backend != PasswordFileName && s.Backend != chainName
	})
}

// Unwrap returns the reason code for the client, in a broker.OptionError if an option refuses it.
func (r *Refusal) Unwrap() error {
	d := r.Decision
	if d.Option == "" {
		return d.Code
	}
	return &broker.OptionError{Option: d.Option, Limit: d.Limit, Err: d.Code}
}

// chainName stands for the whole chain in a Decision that no backend made.
const chainName = "chain"

// needsNone reports whether the client may be accepted without a backend: it has no user name, or
// no backend checks user names.
func (l *Listener) needsNone(c *broker.Client) bool {
	if !c.HasUsername {
		return true
	}
	for _, b := range l.Chain {
		if b.Name() != TransportName && b.Name() != PoliciesName {
			return false
		}
	}
	return true
}

// link returns the backend with that name, or nil.
func (l *Listener) link(name string) Backend {
	for _, b := range l.Chain {
		if b.Name() == name {
			return b
		}
	}
	return nil
}

// ask asks the backends in turn until one allows or refuses the client.
func (l *Listener) ask(ctx context.Context, r *Request) *Decision {
	d := &Decision{Said: make([]Said, 0, len(l.Chain)+1)}
	for _, b := range l.Chain {
		answer, err := l.check(ctx, b, r)
		if d.add(b.Name(), answer, err) {
			return d
		}
	}
	l.conclude(d, r.Client)
	return d
}

// check asks one backend.
func (l *Listener) check(ctx context.Context, b Backend, r *Request) (Answer, error) {
	asGoAuth := l.GoAuth && slices.Contains(config.AuthLinks, b.Name()) && b.Name() != TransportName
	if asGoAuth && (!r.Client.HasUsername || len(r.Password) == 0) {
		return Unknown("no user name or no password"), nil
	}
	answer, err := b.Check(ctx, r)
	if asGoAuth && answer.Verdict == Deny {
		answer.Verdict = NotMine
	}
	if l.DenySpecialChars && strings.ContainsAny(r.Client.Username+r.Client.ID, "+#") {
		answer.Grant = acl.NoRights()
	}
	return answer, err
}

// conclude decides about a client that no backend has accepted or refused.
func (l *Listener) conclude(d *Decision, c *broker.Client) {
	switch {
	case !l.needsNone(c):
		d.add(chainName, Denied("nobody knows the user"), nil)
	case l.RefuseAnonymous:
		d.add(chainName, Denied("anonymous clients are refused (allow_anonymous false)"), nil)
		d.Option, d.Limit = "allow_anonymous", "false"
	default:
		d.add("", Answer{Verdict: Allow, Reason: "allow_anonymous"}, nil)
	}
}

// add records a backend's answer. It reports whether that answer is final.
func (d *Decision) add(backend string, a Answer, err error) bool {
	if err == nil && a.Verdict == Allow && !a.Expires.IsZero() && !time.Now().Before(a.Expires) {
		a = Denied("expired")
	}
	if backend != PoliciesName || a.Reason != "" || err != nil { // or the client has no certificate
		d.Said = append(d.Said, Said{backend, a, err})
	}
	switch {
	case err != nil:
		d.Code = reasonOf(err)
		return true
	case a.Verdict == NotMine:
		return false
	case a.Verdict == Deny:
		d.Code = mqtt.NotAuthorized
		return true
	}
	d.Allowed, d.answer, d.proof = true, a, proof{backend, a.Proof, a.Grant, nil}
	return true
}

// settle copies the result into the client. If the backend authenticated a user name, CONNECT must
// have the same name or none: limits and client identifiers may depend on the name in CONNECT.
func (d *Decision) settle(c *broker.Client) {
	a := &d.answer
	if name := a.Username; name != "" && c.HasUsername && c.Username != "" && c.Username != name &&
		d.proof.backend != PoliciesName { // AWS IoT ignores the username
		d.Allowed, d.Code = false, mqtt.NotAuthorized
		d.Said = append(d.Said,
			Said{chainName, Denied("the user name is not the one that was proved"), nil})
		return
	}
	if a.Username != "" {
		c.Username, c.HasUsername = a.Username, true
	}
	if a.DropsUsername {
		c.Username, c.HasUsername = "", false
	}
	c.Attributes, c.Expires = usualNames(a.Attributes), a.Expires
	if d.proof.backend != "" {
		c.Auth, c.LoggedIn, c.Granted = d.proof, true, a.Grant != nil
	}
}

// attributeNames maps attribute names that backends use to the names of package broker.
var attributeNames = map[string]string{
	"groups": broker.AttributeGroup, "roles": broker.AttributeRole,
}

// usualNames returns the attributes under the names of package broker. It does not change its
// argument, which may belong to a cached answer.
func usualNames(attributes map[string][]string) map[string][]string {
	if len(attributes) == 0 {
		return nil
	}
	all := make(map[string][]string, len(attributes))
	for name, values := range attributes {
		if usual, ok := attributeNames[name]; ok {
			name = usual
		}
		all[name] = append(all[name], values...)
	}
	return all
}

// Login describes one login attempt for a Guard.
type Login struct {
	Client  string     // the client id
	Address netip.Addr // the zero Addr if unknown, for example for a Unix socket
	// Forwarded means that the client has not proved that Address is its own; see broker.Transport.
	// A Guard must not treat such a login more gently.
	Forwarded bool
	User      string // empty if there is none
	Tenant    string // the one that the client has named; empty if there is none
	// Proved means that the client has proved User by its certificate or its pre-shared key.
	Proved bool
	// Credential identifies the pair of user name and password without revealing it. Equal pairs
	// have equal values.
	Credential uint64

	// The fields below are set only for Guard.Failed.

	// Cause says why the login has failed.
	Cause string
	// IsExternal says that a backend was asked whose users the Authenticator does not have, so that
	// it cannot tell whose password a reload has changed.
	IsExternal bool
}

// A Guard slows down and bans clients that guess passwords.
type Guard interface {
	// Banned reports whether the login must be refused without asking a backend.
	Banned(Login) bool
	// Failed records a failed login. It returns how long to delay the answer to the client.
	Failed(Login) time.Duration
	// Succeeded records a successful login.
	Succeeded(Login)
	// Cause describes the failed logins for which a login is banned.
	Cause(Login) string
	// Forgive forgets the failed logins of users who have got a password, and lifts the bans that
	// these have led to. tenant is that of the users, or empty for users at any tenant.
	Forgive(tenant string, users iter.Seq[string])
}

// An Explainer is a Guard that also bans for other reasons than failed logins.
type Explainer interface {
	// WhyBanned returns such a reason. It is empty if there is none.
	WhyBanned(Login) string
}

// judge decides about a client, unless the Guard has banned it. guess means that the client sent
// something that may be a guessed password.
func (g *generation) judge(
	ctx context.Context, c *broker.Client, login Login, guess bool, ask func() *Decision,
) error {
	start := time.Now()
	if err := g.banned(c, login); err != nil {
		return err
	}
	d := ask()
	if d.Allowed {
		d.settle(c)
	}
	if d.Allowed && (len(g.TenantAttributes) > 0 || c.Tenant != nil) {
		if g.enterTenant(ctx, c, d); d.Allowed {
			if err := g.banned(c, LoginOf(c)); err != nil { // only now the tenant may be known
				return err
			}
		}
	}
	if d.Allowed {
		d.overrule(g.screen(c, d.proof.backend))
	}
	if d.Allowed {
		g.fetchACL(ctx, c, d)
	}
	if d.Allowed && g.Policies != nil {
		g.govern(ctx, c, d)
	}
	if d.Took = time.Since(start); !d.Allowed && c.Tenant != nil {
		d.who = fmt.Sprintf("as %.200q: ", Qualified(c, c.Username))
	}
	if d.Allowed && c.Tenant != nil {
		g.owner.gate.learn(c)
	}
	var wait time.Duration
	switch {
	case g.Guard == nil:
	case d.Allowed && d.proof.backend != "":
		login.User, login.Tenant = Qualified(c, c.Username), c.TenantName()
		g.Guard.Succeeded(login)
	case !d.Allowed && guess && !d.Failed():
		login.Cause, login.IsExternal = d.cause(), d.isExternal()
		wait = g.failed(ctx, login)
	}
	g.report(c, d)
	if d.Allowed {
		return nil
	}
	Pause(ctx, wait, nil)
	return &Refusal{d}
}

// failed records a failed login and returns how long to delay the answer. A device with an outdated
// password waits for the answer. A client that closes the connection first does not, so each of its
// attempts counts as a new guess, even with the same password.
func (g *generation) failed(ctx context.Context, login Login) time.Duration {
	if !broker.Gone(ctx) {
		return g.Guard.Failed(login)
	}
	login.Credential = random()
	g.Guard.Failed(login)
	return 0
}

// banned returns a *Refusal if the Guard has banned the login, otherwise nil.
func (g *generation) banned(c *broker.Client, login Login) error {
	if g.Guard == nil || !g.Guard.Banned(login) {
		return nil
	}
	d := &Decision{
		Banned: true, Code: mqtt.Banned, Option: "auth_ban_attempts",
		Said: []Said{{"ban", Denied(g.Guard.Cause(login)), nil}},
	}
	if e, ok := g.Guard.(Explainer); ok {
		if why := e.WhyBanned(login); why != "" {
			d.Said, d.Option = []Said{{"ban", Denied(why), nil}}, ""
		}
	}
	g.report(c, d)
	return &Refusal{d}
}

func (g *generation) report(c *broker.Client, d *Decision) {
	if g.Decided != nil {
		g.Decided(c, d)
	}
}

// Pause waits for the duration d. It returns earlier if early is closed or receives a value, or if
// ctx ends. early may be nil.
func Pause(ctx context.Context, d time.Duration, early <-chan struct{}) {
	if d <= 0 {
		return
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-early:
	case <-ctx.Done():
	}
}

// LoginOf returns the login attempt of a client, without its password.
func LoginOf(c *broker.Client) Login {
	login := Login{
		Client: Qualified(c, c.ID), Address: c.IP(), User: Qualified(c, c.Username),
		Tenant: c.TenantName(),
	}
	if t := c.Transport; t != nil {
		login.Forwarded, login.Proved = t.Forwarded, t.Username != ""
	}
	return login
}

// Network returns the network that counts as one client address: the address itself for IPv4, and
// its /64 for IPv6, because one host usually has a whole /64. For the zero Addr it returns the zero
// Prefix.
func Network(a netip.Addr) netip.Prefix {
	bits := a.BitLen()
	if a.Is6() {
		bits = 64
	}
	p, _ := a.Prefix(bits)
	return p
}

// processKey is a random key for each process. Tags of passwords are therefore useless outside of
// the process.
var processKey = sync.OnceValue(func() []byte {
	key := make([]byte, sha256.Size)
	_, _ = rand.Read(key)
	return key
})

// tag returns an HMAC under processKey of all parts, each with its length.
func tag(parts ...string) [sha256.Size]byte {
	m := hmac.New(sha256.New, processKey())
	for _, p := range parts {
		var n [8]byte
		binary.LittleEndian.PutUint64(n[:], uint64(len(p)))
		m.Write(n[:])
		m.Write([]byte(p))
	}
	return [sha256.Size]byte(m.Sum(nil))
}

// credential returns the value of Login.Credential.
func credential(user string, password []byte) uint64 {
	sum := tag(user, string(password))
	return binary.LittleEndian.Uint64(sum[:])
}
