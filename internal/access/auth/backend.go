package auth

import (
	"context"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/mqtt"
)

// Verdict is what a Backend decides about a client.
type Verdict uint8

// The verdicts.
const (
	NotMine Verdict = iota // the backend does not know the client: the next backend is asked
	Allow
	Deny
)

// String returns the verdict as it appears in logs.
func (v Verdict) String() string { return [...]string{"not mine", "allow", "deny"}[v] }

// Answer is the verdict of a Backend with its reason. Reason never holds a secret.
type Answer struct {
	Verdict Verdict
	Reason  string
	// Username is the authenticated user name, for a client that gave none in CONNECT.
	Username string
	// DropsUsername says that the login does not prove the user name in CONNECT, so that the client
	// goes on without one.
	DropsUsername bool
	// Attributes are for broker.Client.Attributes. "groups" and "roles" are renamed to "group" and
	// "role".
	Attributes map[string][]string
	Expires    time.Time  // for broker.Client.Expires
	Proof      any        // passed to Valid and Recheck of the same Backend
	Grant      *acl.Grant // the rights that come with the login; may be nil
	OfTenant   bool       // the backend has looked for the user within the client's tenant
}

// Denied returns the answer Deny.
func Denied(reason string) Answer { return Answer{Verdict: Deny, Reason: reason} }

// Unknown returns the answer NotMine.
func Unknown(reason string) Answer { return Answer{Verdict: NotMine, Reason: reason} }

// Request is what a Backend has to check. The Backend must not change Client, and must not keep
// Client or Password after Check returns.
type Request struct {
	Client   *broker.Client
	Password []byte // nil if the client sent no password; an empty password is not nil
}

// A Backend is one link of a chain. Its dynamic type is a pointer. Many goroutines call its methods
// at the same time. The methods return when ctx ends.
type Backend interface {
	// Name returns the name of the backend in auth_chain.
	Name() string
	// Check checks a client. If it returns an error, the client is refused and no other backend is
	// asked, because the failed backend might have refused the client. The error must not hold a
	// secret. If the error is or wraps a mqtt.ReasonCode, the client gets that code.
	Check(ctx context.Context, r *Request) (Answer, error)
}

// A Validator is a Backend that can report at once, without I/O, whether it would still accept a
// client that it accepted before. It does not know the password, so it checks only what it can.
// proof is the Proof of the earlier Answer. After a reload, that Answer may come from another
// Backend of the same name.
type Validator interface {
	Valid(c *broker.Client, proof any) bool
}

// A Rechecker is a Backend that has to ask a server whether it would still accept a client.
type Rechecker interface {
	Recheck(ctx context.Context, c *broker.Client, proof any) (bool, error)
}

// An Exchanger is a Backend for enhanced authentication (the AUTH packets of MQTT 5). Its Check
// returns NotMine.
type Exchanger interface {
	// Exchange begins an enhanced authentication. It returns nil if the backend does not support
	// the method.
	Exchange(ctx context.Context, c *broker.Client, method string) Exchange
}

// Exchange is one enhanced authentication.
type Exchange interface {
	// Next takes the client's data and returns the data to send to the client. A nil Answer means
	// that the exchange continues. Answer.Username is the authenticated user name. With Deny, it is
	// the name that the client tried to authenticate.
	Next(ctx context.Context, data []byte) (reply []byte, a *Answer, err error)
}

// proof is what Authenticate stores in broker.Client.Auth.
type proof struct {
	backend string // the backend that accepted the client; empty if allow_anonymous did
	value   any
	grant   *acl.Grant
	*permissions
}

// Grant implements acl.Granter.
func (p proof) Grant() *acl.Grant {
	if p.permissions != nil {
		return p.permissions.grant.Load()
	}
	return p.grant
}

// TransportName is the name of the chain link that accepts clients that the transport has
// authenticated.
const TransportName = "transport"

// Transport returns the backend that accepts a client whose user name comes from its certificate or
// its pre-shared key. The transport has already authenticated that name, so no password is checked.
// Mosquitto does the same with use_identity_as_username.
func Transport() Backend { return transport{} }

type transport struct{}

func (transport) Name() string { return TransportName }

func (transport) Check(_ context.Context, r *Request) (Answer, error) {
	return byTransport(r.Client), nil
}

func byTransport(c *broker.Client) Answer {
	t := c.Transport
	switch {
	case t == nil || t.Username == "":
		return Unknown("the transport names nobody")
	case t.PSKIdentity != "":
		return Answer{Verdict: Allow, Reason: "pre-shared key"}
	}
	return Answer{Verdict: Allow, Reason: "client certificate"}
}

// Valid returns true, because the client still uses the connection that was authenticated.
func (transport) Valid(*broker.Client, any) bool { return true }

// PasswordFileName is the name of the chain link that checks the password file.
const PasswordFileName = "password_file"

// PasswordFile returns the backend that checks users against a password file. g limits how many
// hashes are computed at the same time.
func PasswordFile(p *Passwords, g *Gate) Backend { return &passwordFile{users: p, gate: g} }

type passwordFile struct {
	users *Passwords // nil if there are only extra ones
	extra *Passwords
	gate  *Gate
}

func (*passwordFile) Name() string { return PasswordFileName }

// Check takes as long for an unknown user as for a wrong password.
func (f *passwordFile) Check(ctx context.Context, r *Request) (Answer, error) {
	if !r.Client.HasUsername {
		return Unknown("no user name"), nil
	}
	h, known := f.of(r.Client.Username).candidate(r.Client.Username)
	if h == nil {
		return Unknown("unknown user"), nil
	}
	ok, err := f.gate.Matches(ctx, r, h)
	switch {
	case err != nil:
		return Answer{}, err
	case !known:
		return Unknown("unknown user"), nil
	case len(r.Password) == 0:
		return Denied("no password"), nil
	case !ok:
		return Denied("wrong password"), nil
	}
	return Answer{Verdict: Allow, Reason: "password", Proof: h.String()}, nil
}

// Valid reports whether the user still exists with the hash that the password matched.
func (f *passwordFile) Valid(c *broker.Client, proof any) bool {
	h, known := f.of(c.Username).users[c.Username]
	return known && proof == h.String()
}

// reasonOf returns the reason code that a client gets for a backend's error.
func reasonOf(err error) mqtt.ReasonCode {
	if code, ok := asReason(err); ok {
		return code
	}
	return mqtt.ServerUnavailable
}

// InOption says which option an error of a backend's constructor is about. It returns nil for nil.
func InOption(option string, err error) error {
	if err == nil {
		return nil
	}
	return &broker.OptionError{Option: option, Err: err}
}
