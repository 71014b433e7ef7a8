// Package usertoken logs in clients that send a JSON Web Token as their user name, as those of
// mosquitto-go-auth's backend jwt do. Package jwt is for tokens in the password.
//
// The token stays the client's user name. Only the backend that verifies it sees the name within,
// so a token never gets the rights that another backend has for a user of that name.
package usertoken

import (
	"cmp"
	"strings"
	"time"

	gojwt "github.com/golang-jwt/jwt/v5"
)

// A Verifier verifies tokens. Its fields are the options auth_user_token_...
type Verifier struct {
	Secret      string
	Claim       string // Empty means sub.
	CheckExpiry string // always, login or never
}

// A Token is what a valid token says.
type Token struct {
	User    string
	Expires time.Time // It is zero if the client may stay for ever.
}

var parser = gojwt.NewParser(gojwt.WithValidMethods([]string{"HS256", "HS384", "HS512"}),
	gojwt.WithoutClaimsValidation())

// ForLogin returns the token if it is valid for a login, and for being a superuser.
func (v Verifier) ForLogin(text string) (t Token, valid bool) {
	return v.verify(text, v.CheckExpiry != "never")
}

// ForTopics returns the token if it is valid for the use of topics.
func (v Verifier) ForTopics(text string) (t Token, valid bool) {
	return v.verify(text, v.endsAtExpiry())
}

func (v Verifier) endsAtExpiry() bool {
	return v.CheckExpiry != "login" && v.CheckExpiry != "never"
}

func (v Verifier) verify(text string, checkExpiry bool) (t Token, valid bool) {
	text = strings.TrimRight(text, "\r\n") // A token from a file may end so.
	claims := gojwt.MapClaims{}
	key := func(*gojwt.Token) (any, error) { return []byte(v.Secret), nil }
	if _, err := parser.ParseWithClaims(text, claims, key); err != nil {
		return Token{}, false
	}
	if !checkExpiry {
		delete(claims, "exp")
	}
	expires, err := claims.GetExpirationTime()
	if err != nil {
		return Token{}, false
	}
	if expires != nil && v.endsAtExpiry() {
		t.Expires = expires.Time
	}
	t.User, _ = claims[cmp.Or(v.Claim, "sub")].(string)
	return t, t.User != "" && gojwt.NewValidator(gojwt.WithIssuedAt()).Validate(claims) == nil
}
