package jwt

import (
	"fmt"
	"maps"
	"slices"
	"time"

	gojwt "github.com/golang-jwt/jwt/v5"

	"github.com/uniomq/unio/broker"
)

// mismatchRetention is how long a mismatch is reported after the last login that had one.
const mismatchRetention = 24 * time.Hour

// A mismatch is a login with a valid token, whose user name was not the token's subject.
type mismatch struct {
	at   time.Time
	text string
}

// provesName reports whether a client has no user name, or one that its token or its transport has
// proved.
func provesName(c *broker.Client, claims gojwt.MapClaims) bool {
	return !c.HasUsername || c.Transport != nil && c.Transport.Username != "" ||
		slices.Contains(Values(claims, "sub"), c.Username)
}

func (b *Backend) noteMismatch(name string, claims gojwt.MapClaims) {
	outcome := "has logged in without that name and its rights"
	if b.o.UsernameIsClientID {
		outcome = "was refused"
	}
	advice := "no claim of the token has that name, so name the one that has the right name, as " +
		"in 'auth_jwt_username_claim sub'"
	if claim := claimWith(claims, name); claim != "" {
		advice = fmt.Sprintf("if users cannot choose the claim %.100s, which has that name, add "+
			"'auth_jwt_username_claim %.100[1]s'", claim)
	}
	b.lastMismatch.Store(&mismatch{time.Now(), fmt.Sprintf("a client whose username %.100q is not "+
		"the sub of its token %s: %s. 'auth_jwt_trust_username true' lets every token have any "+
		"name", name, outcome, advice)})
}

// claimWith returns the first claim whose value is a text, or "".
func claimWith(claims gojwt.MapClaims, text string) string {
	for _, claim := range slices.Sorted(maps.Keys(claims)) {
		if claims[claim] == text && isName(claim) {
			return claim
		}
	}
	return ""
}

// UnprovedUsername implements auth.UsernameDropper.
func (b *Backend) UnprovedUsername() string {
	if m := b.lastMismatch.Load(); m != nil && time.Since(m.at) < mismatchRetention {
		return m.text
	}
	return ""
}
