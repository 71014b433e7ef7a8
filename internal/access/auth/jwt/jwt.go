package jwt

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"unicode"

	gojwt "github.com/golang-jwt/jwt/v5"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
)

// Name is the backend's name in auth_chain.
const Name = "jwt"

// Backend verifies tokens.
type Backend struct {
	o         Options
	material  [sha256.Size]byte
	parser    *gojwt.Parser
	validator *gojwt.Validator
	checks    []check
	keys      *keys

	// needsSubject says that only the claim sub proves a user name.
	needsSubject bool
	lastMismatch atomic.Pointer[mismatch]
}

var (
	_ auth.Backend         = (*Backend)(nil)
	_ auth.Validator       = (*Backend)(nil)
	_ auth.UsernameDropper = (*Backend)(nil)
)

// New returns a Backend. It fetches the keys of JWKSURL in the background. Until they have arrived,
// tokens are refused.
func New(o Options) (*Backend, error) {
	algorithms, err := o.allowed()
	if err != nil {
		return nil, err
	}
	if o.JWKSURL != "" {
		if err := checkURL(o.JWKSURL); err != nil {
			return nil, err
		}
	}
	b := &Backend{o: o, material: o.material()}
	b.needsSubject = !o.TrustUsername && !o.ChecksUsername()
	if b.checks, err = parseChecks(o.Checks); err != nil {
		return nil, err
	}
	rules := []gojwt.ParserOption{
		gojwt.WithValidMethods(algorithms), gojwt.WithLeeway(o.Leeway), gojwt.WithJSONNumber(),
		gojwt.WithStrictDecoding(),
	}
	if o.Issuer != "" {
		rules = append(rules, gojwt.WithIssuer(o.Issuer))
	}
	if o.Audience != "" {
		rules = append(rules, gojwt.WithAudience(o.Audience))
	}
	if !o.AllowNoExpiry {
		rules = append(rules, gojwt.WithExpirationRequired())
	}
	b.parser, b.validator = gojwt.NewParser(rules...), gojwt.NewValidator(rules...)
	b.keys, err = newKeys(&o)
	return b, err
}

// Close stops the fetching of keys.
func (b *Backend) Close() error {
	b.keys.close()
	return nil
}

// Name returns Name.
func (*Backend) Name() string { return Name }

// Check verifies the token that the client sent as its password.
func (b *Backend) Check(ctx context.Context, r *auth.Request) (auth.Answer, error) {
	text := strings.TrimRight(string(r.Password), "\r\n") // A token from a file may end so.
	if !isToken(text) {
		return auth.Unknown("no token"), nil
	}
	claims := gojwt.MapClaims{}
	_, err := b.parser.ParseWithClaims(text, claims, func(t *gojwt.Token) (any, error) {
		// RFC 7515, 4.1.11: a token with unknown extensions must not be accepted.
		if _, there := t.Header["crit"]; there {
			return nil, errCritical
		}
		return b.keys.find(ctx, t)
	})
	switch {
	case errors.Is(err, errNoKeys):
		return auth.Answer{}, errNoKeys
	case err != nil:
		return auth.Denied(reason(err)), nil
	}
	a := b.judge(r.Client, claims)
	if a.Grant, err = b.grant(claims); err != nil {
		return auth.Denied("the token's " + err.Error()), nil
	}
	if a.DropsUsername {
		b.noteMismatch(r.Client.Username, claims)
		if b.o.UsernameIsClientID {
			return auth.Denied("the user name is not the token's sub"), nil
		}
	}
	return a, nil
}

// grant returns the rights in a token, or nil if it has none.
func (b *Backend) grant(claims gojwt.MapClaims) (*acl.Grant, error) {
	name := cmp.Or(b.o.ACLClaim, "acl")
	rights := lookup(claims, name)
	_, there := claims[name]
	if rights == nil && !there || auth.MeansSuperuser(claims["is_superuser"]) {
		return nil, nil
	}
	text, err := json.Marshal(rights)
	if err != nil {
		return nil, err
	}
	return acl.ParseGrant(text)
}

// judge checks the claims of a token whose signature and times are valid.
func (b *Backend) judge(c *broker.Client, claims gojwt.MapClaims) auth.Answer {
	a := auth.Answer{Verdict: auth.Allow, Reason: "token"}
	if b.needsSubject && !provesName(c, claims) {
		a.Reason, a.DropsUsername = "token, whose sub is not the user name", true
	}
	a.Proof = proof{b.material, b.o.ACLClaim, claims, a.DropsUsername}
	name := c.Username
	if claim := b.o.UsernameClaim; claim != "" {
		var ok bool
		if name, ok = lookup(claims, claim).(string); !ok || !isName(name) {
			return auth.Denied("the token has no claim " + claim +
				" for the user name: expected a string of printable characters")
		}
		if c.Username != "" && c.Username != name {
			return auth.Denied("the user name is not that of the token")
		}
		a.Username = name
	}
	for _, check := range b.checks {
		want := check.value.Expand(func(letter byte) string {
			if letter == 'u' {
				return name
			}
			return auth.ValueOf(letter, c, nil)
		})
		if !slices.Contains(Values(claims, check.claim), want) {
			return auth.Denied("the claim " + check.claim + " does not fit the client")
		}
	}
	if auth.OverridesID(c, claims[auth.OverrideField]) {
		return auth.Denied(auth.OverrideReason)
	}
	a.Attributes = b.emqxAttributes(claims)
	for name, claim := range b.o.Attributes {
		if values := Values(claims, claim); values != nil {
			if a.Attributes == nil {
				a.Attributes = map[string][]string{}
			}
			a.Attributes[name] = values
		}
	}
	if end, err := claims.GetExpirationTime(); err == nil && end != nil {
		a.Expires = end.Add(b.o.Leeway)
	}
	return a
}

// reservedAttributes give rights by their names alone, so only an option takes them from a token.
var reservedAttributes = []string{"superuser", "is_superuser", "group", "groups", "role", "roles"}

// emqxAttributes returns the attributes from the claims is_superuser and client_attrs, or nil. The
// placeholders in the token's ACL may need the latter.
func (b *Backend) emqxAttributes(claims gojwt.MapClaims) map[string][]string {
	attributes := map[string][]string{}
	if auth.MeansSuperuser(claims["is_superuser"]) {
		attributes["superuser"] = []string{"true"}
	}
	members, _ := claims["client_attrs"].(map[string]any)
	for name, value := range members {
		_, isMapped := b.o.Attributes[name]
		text, isText := value.(string)
		if isText && !isMapped && !slices.Contains(reservedAttributes, name) {
			attributes[name] = []string{text}
		}
	}
	if len(attributes) == 0 {
		return nil
	}
	return attributes
}

// maxName is the longest user name in MQTT, in bytes.
const maxName = 65535

// isName reports whether a text may be a user name. User names appear in logs and, through access
// rules with %u, in topics.
func isName(text string) bool {
	return text != "" && len(text) <= maxName &&
		strings.IndexFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) < 0
}

// errCritical means that a token requires an extension that is not supported, such as the payloads
// of RFC 7797.
var errCritical = errors.New("crit")

// proof is what Valid needs to know about an accepted token. It does not contain the signature.
type proof struct {
	material [sha256.Size]byte
	aclClaim string
	claims   gojwt.MapClaims
	lostName bool // The client has logged in without the user name that it has sent.
}

// Valid reports whether the client's token would be accepted under the current options. The keys
// must come from the same source, and the claims must still pass all checks. A client that would
// now lose its user name, or might keep the one that it has lost, must log in again.
func (b *Backend) Valid(c *broker.Client, p any) bool {
	was, ok := p.(proof)
	if !ok || was.material != b.material || was.aclClaim != b.o.ACLClaim ||
		was.lostName && !b.needsSubject || b.validator.Validate(was.claims) != nil {
		return false
	}
	a := b.judge(c, was.claims)
	return a.Verdict == auth.Allow && !a.DropsUsername
}

// isToken reports whether a text looks like a signed token (RFC 7515, 3.1): it has three parts, and
// the first part is a header.
func isToken(text string) bool {
	parts := strings.Split(text, ".")
	if len(parts) != 3 {
		return false
	}
	header, err := base64.RawURLEncoding.DecodeString(parts[0])
	var fields struct {
		Alg string `json:"alg"`
	}
	return err == nil && json.Unmarshal(header, &fields) == nil && fields.Alg != ""
}

// reason says why a token is denied. The text contains nothing of the token.
func reason(err error) string {
	for _, cause := range []struct {
		err  error
		text string
	}{
		{gojwt.ErrTokenExpired, "the token has expired"},
		{gojwt.ErrTokenNotValidYet, "the token is not valid yet"},
		{gojwt.ErrTokenInvalidIssuer, "the token is of another issuer"},
		{gojwt.ErrTokenInvalidAudience, "the token is for another audience"},
		{
			gojwt.ErrTokenRequiredClaimMissing,
			"the token lacks a claim that is asked for: exp, iss or aud",
		},
		{errCritical, "the token has crit: it asks for an extension that is not known"},
		{errNoKey, "the token is signed with an unknown key"},
		{gojwt.ErrTokenSignatureInvalid, "the token's signature or algorithm is not accepted"},
		{gojwt.ErrTokenUnverifiable, "the token's algorithm is not known"},
	} {
		if errors.Is(err, cause.err) {
			return cause.text
		}
	}
	return "the token is malformed"
}

// Values returns the values of a claim as texts. A dot in path selects a member of an object,
// unless a claim has the whole path as its name. It returns nil if there is no such claim.
func Values(claims map[string]any, path string) []string { return texts(lookup(claims, path)) }

// lookup returns a claim. A dot in path selects a member of an object, unless a claim has the whole
// path as its name.
func lookup(claims map[string]any, path string) any {
	if v, ok := claims[path]; ok {
		return v
	}
	first, rest, nested := strings.Cut(path, ".")
	if object, ok := claims[first].(map[string]any); ok && nested {
		return lookup(object, rest)
	}
	return nil
}

// texts returns the value of a claim as strings. An array gives one string for each element. An
// object is returned as JSON.
func texts(v any) []string {
	switch v := v.(type) {
	case nil:
		return nil
	case string:
		return []string{v}
	case []any:
		all := make([]string, 0, len(v))
		for _, element := range v {
			if _, nested := element.([]any); !nested {
				all = append(all, texts(element)...)
			}
		}
		return all
	}
	text, err := json.Marshal(v)
	if err != nil {
		return nil
	}
	return []string{string(text)}
}
