package redis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	redigo "github.com/gomodule/redigo/redis"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
)

// Name is the backend's name in auth_chain.
const Name = "redis"

// Options name the server and the keys and fields of the users.
type Options struct {
	// URL is redis://[USER@]HOST[:PORT][/DATABASE], or rediss:// for TLS. It has no password.
	URL      string
	Password string
	// CA holds PEM certificates of the authorities that may sign the server's certificate. nil
	// means those of the system.
	CA         []byte
	Key        string   // the key of a user, with %u and %c; empty means DefaultKey
	Field      string   // the field that holds the hash of the password; empty means DefaultField
	Attributes []string // the fields that become attributes of the client, for access control
	ACLKey     string   // the key of a hash with the rules of a client; may be empty
	Hash       string   // the text of an auth.Scheme; may be empty
	// GoAuth replaces the five fields above by the keys of mosquitto-go-auth. Hash may then name
	// one of its hashers. Checks has those of user, superuser and acl that are read; nil means all.
	GoAuth bool
	Checks []string
	// Compat makes the topics of these keys match as in go-auth.
	Compat bool
	// Gate limits how many hashes are computed at the same time.
	Gate *auth.Gate
}

// The defaults of Options.
const (
	DefaultKey   = "mqtt_user:%u"
	DefaultField = "password_hash"
)

// Backend reads users from Redis.
type Backend struct {
	server server
	key    *auth.Template
	aclKey *auth.Template // may be nil
	goAuth bool
	compat bool
	checks []string
	fields []string     // the first one holds the hash, and with a scheme the second one the salt
	scheme *auth.Scheme // may be nil
	gate   *auth.Gate
	decoy  auth.Decoy

	pool redigo.Pool
	// connections counts the goroutines that have a connection or are connecting, at most
	// maxConnections. The pool has such a limit, too, but it panics if it is closed while a waiting
	// goroutine gives up (v1.9.3).
	connections auth.Connections
}

var (
	_ auth.Backend   = (*Backend)(nil)
	_ auth.Rechecker = (*Backend)(nil)
)

// New returns a Backend. It does not connect to the server yet.
func New(o Options) (*Backend, error) {
	b := &Backend{gate: o.Gate, goAuth: o.GoAuth, connections: auth.NewConnections(maxConnections)}
	b.compat, b.checks = o.Compat, o.Checks
	var err error
	if b.server, err = parseURL(&o); err != nil {
		return nil, err
	}
	b.pool = redigo.Pool{DialContext: b.server.dial, MaxIdle: maxConnections, IdleTimeout: maxIdle}
	if b.scheme, err = auth.ParseScheme(o.Hash); err != nil {
		return nil, auth.InOption("auth_redis_hash", err)
	}
	if o.GoAuth && (o.Key+o.Field+o.ACLKey != "" || o.Attributes != nil || b.hasSalt()) {
		return nil, errors.New("expected no key, field, hash or attributes with the layout go-auth")
	}
	if o.ACLKey != "" {
		if b.aclKey, err = auth.ParseTemplate(o.ACLKey, auth.ACLLetters); err != nil {
			return nil, auth.InOption("auth_redis_acl_key", err)
		}
	}
	if o.Key == "" {
		o.Key = DefaultKey
	}
	if o.Field == "" {
		o.Field = DefaultField
	}
	if b.key, err = auth.ParseTemplate(o.Key, auth.ClientLetters); err != nil {
		return nil, auth.InOption("auth_redis_key", err)
	}
	if !strings.ContainsAny(b.key.Letters(), auth.IdentityLetters) {
		return nil, auth.InOption("auth_redis_key",
			errors.New("expected a key with %u or %c: without one all users are the same"))
	}
	b.fields = []string{o.Field}
	if b.hasSalt() {
		b.fields = append(b.fields, auth.SaltField)
	}
	b.fields = append(b.fields, o.Attributes...)
	return b, nil
}

// hasSalt reports whether the salt is in a field of its own.
func (b *Backend) hasSalt() bool { return b.scheme != nil && !b.scheme.IsGoAuth() }

// answers reports whether one of go-auth's checks is among the Checks.
func (b *Backend) answers(check string) bool {
	return b.checks == nil || slices.Contains(b.checks, check)
}

// Name returns Name.
func (*Backend) Name() string { return Name }

// Check looks the user up and checks the password.
func (b *Backend) Check(ctx context.Context, r *auth.Request) (auth.Answer, error) {
	if !b.answers("user") {
		return auth.Unknown("it has only ACLs"), nil
	}
	if !r.Client.HasUsername && b.key.Has('u') {
		return auth.Unknown("no user name"), nil
	}
	values, err := b.user(ctx, r.Client)
	if err != nil {
		return auth.Answer{}, err
	}
	if values[0] == "" {
		return b.decoy.Unknown(ctx, b.gate, r)
	}
	a, err := b.decoy.CheckStored(ctx, b.gate, r, b.scheme, b.stored(values))
	if err != nil || a.Verdict != auth.Allow {
		return a, err
	}
	a.Attributes, a.OfTenant = b.attributes(values), b.key.Has('t') && !b.goAuth
	if auth.OverridesID(r.Client, strings.Join(a.Attributes[auth.OverrideField], ",")) {
		return auth.Denied(auth.OverrideReason), nil
	}
	return a, nil
}

// stored returns the password among the values of a user.
func (b *Backend) stored(values []string) auth.Stored {
	if !b.hasSalt() {
		return auth.Stored{Hash: values[0]}
	}
	return auth.Stored{Hash: values[0], Salt: values[1]}
}

// attributes returns those among the values of a user.
func (b *Backend) attributes(values []string) map[string][]string {
	all := map[string][]string{}
	for i, field := range b.fields[1:] {
		isSalt := b.hasSalt() && field == auth.SaltField
		if list := auth.SplitList(values[i+1]); len(list) > 0 && !isSalt {
			all[field] = list
		}
	}
	return all
}

// Recheck reports whether the user still exists with the hash that the password matched.
func (b *Backend) Recheck(ctx context.Context, c *broker.Client, proof any) (bool, error) {
	values, err := b.user(ctx, c)
	return err == nil && values[0] != "" && proof == b.stored(values).Proof() &&
		auth.KeepsTenant(c, b.attributes(values)), err
}

// FindUser implements auth.Directory.
func (b *Backend) FindUser(ctx context.Context, c *broker.Client) (bool, error) {
	if !b.answers("user") {
		return false, nil
	}
	values, err := b.user(ctx, c)
	return err == nil && values[0] != "", err
}

// user returns the values of the user's fields. The value of a missing field is empty.
func (b *Backend) user(ctx context.Context, c *broker.Client) ([]string, error) {
	if b.goAuth {
		hash, err := b.get(ctx, c.Username)
		if !strings.Contains(hash, "$") { // the client may have named any key
			hash = ""
		}
		return []string{hash}, err
	}
	args := make([]any, 0, 1+len(b.fields))
	args = append(args, b.key.Fill(auth.ValuesOf(c, nil)))
	for _, field := range b.fields {
		args = append(args, field)
	}
	values, err := redigo.Strings(b.ask(ctx, "HMGET", args...))
	if err == nil && len(values) != len(b.fields) {
		err = fmt.Errorf("expected %d values, not %d", len(b.fields), len(values))
	}
	return values, err
}
