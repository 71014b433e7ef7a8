package jwt

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/access/auth"
)

// Options say which tokens are accepted.
type Options struct {
	// JWKSURL is the URL of a JWKS (RFC 7517, 5). The backend fetches it at the start, every
	// Refresh, and when a token names an unknown key.
	JWKSURL string
	Refresh time.Duration // 0 means DefaultRefresh
	// CA holds PEM certificates of the authorities that may sign the server's certificate. nil
	// means those of the system.
	CA []byte
	// JWKS is the content of a JWKS file.
	JWKS []byte
	// Keys are public keys or certificates in PEM.
	Keys [][]byte
	// Secret is the key of the algorithms HS256, HS384 and HS512.
	Secret []byte
	// Algorithms are the allowed algorithms. nil allows those of public keys. With Secret, nil also
	// allows HS256, HS384 and HS512. If Secret is the only key, nil allows only these three.
	Algorithms []string

	Issuer   string        // the required value of the claim iss; empty allows every issuer
	Audience string        // a value that the claim aud must contain; empty allows every audience
	Leeway   time.Duration // the allowed difference between the clocks
	// AllowNoExpiry accepts tokens that never expire.
	AllowNoExpiry bool

	// UsernameClaim is the claim that holds the user name. A client that sends a user name must
	// send the same one. Without it and without a Check with %u, a client loses a user name that
	// differs from the claim sub.
	UsernameClaim string
	// TrustUsername lets a client keep such a name.
	TrustUsername bool
	// UsernameIsClientID refuses a client instead of taking its name, because the name has already
	// become its client id.
	UsernameIsClientID bool
	// ACLClaim is the claim that holds the rights of the client. Empty means acl.
	ACLClaim string
	// Checks are claims that must have a certain value. If a claim is an array, it must contain the
	// value.
	Checks []Check
	// Attributes maps the names of client attributes to the claims that they are copied from.
	Attributes map[string]string

	// FetchFailed is called with the error when keys could not be fetched. It may be nil.
	FetchFailed func(error)
	// KeysSkipped is called with a report when a JWKS has other unusable keys than before. It may
	// be nil.
	KeysSkipped func(string)
}

// Check requires a claim to have a value. Value is a template that may contain %u and %c.
type Check struct{ Claim, Value string }

// ChecksUsername reports whether a claim is compared with the user name.
func (o *Options) ChecksUsername() bool {
	checks, _ := parseChecks(o.Checks) // New reports the error.
	return o.UsernameClaim != "" ||
		slices.ContainsFunc(checks, func(c check) bool { return c.value.Has('u') })
}

// DefaultRefresh is the time between two fetches of keys.
const DefaultRefresh = time.Hour

var (
	publicAlgorithms = []string{
		"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA",
	}
	secretAlgorithms = []string{"HS256", "HS384", "HS512"}
)

// allowed returns the allowed algorithms. "none" is never allowed.
func (o *Options) allowed() ([]string, error) {
	public := o.JWKSURL != "" || o.JWKS != nil || len(o.Keys) > 0
	var usable []string
	if public {
		usable = append(usable, publicAlgorithms...)
	}
	if o.Secret != nil {
		usable = append(usable, secretAlgorithms...)
	}
	if len(usable) == 0 {
		return nil, errors.New("expected keys: a JWKS, a public key or a secret")
	}
	for _, a := range o.Algorithms {
		if !slices.Contains(usable, a) {
			return nil, fmt.Errorf("expected algorithms that fit the keys (%s), not %q",
				strings.Join(usable, ", "), a)
		}
	}
	if len(o.Algorithms) > 0 {
		usable = o.Algorithms
	}
	// RFC 7518, 3.2: the key must be at least as long as the hash.
	if n := leastSecret(usable); o.Secret != nil && len(o.Secret) < n {
		return nil, fmt.Errorf("expected a secret of at least %d bytes, not %d", n, len(o.Secret))
	}
	return usable, nil
}

func leastSecret(algorithms []string) int {
	switch {
	case slices.Contains(algorithms, "HS256"):
		return 32
	case slices.Contains(algorithms, "HS384"):
		return 48
	case slices.Contains(algorithms, "HS512"):
		return 64
	}
	return 0
}

// material identifies the source of the keys.
func (o *Options) material() [sha256.Size]byte {
	return sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q", o.JWKSURL, o.JWKS, o.Keys, o.Secret))
}

type check struct {
	claim string
	value *auth.Template
}

func parseChecks(checks []Check) ([]check, error) {
	parsed := make([]check, len(checks))
	for i, c := range checks {
		t, err := auth.ParseTemplate(c.Value, "uc")
		if err != nil {
			return nil, auth.InOption("auth_jwt_check", err)
		}
		parsed[i] = check{c.Claim, t}
	}
	return parsed, nil
}

func checkURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.User != nil {
		return errors.New("expected a URL https://HOST/PATH without a password")
	}
	return nil
}
