package usertoken

import (
	"testing"

	gojwt "github.com/golang-jwt/jwt/v5"
)

func TestAnInvalidExpiryCountsAsExpired(t *testing.T) {
	t.Parallel()
	for _, expiry := range []any{nil, "soon"} {
		claims := gojwt.MapClaims{"sub": "ann", "exp": expiry}
		token := gojwt.NewWithClaims(gojwt.SigningMethodHS256, claims)
		text, err := token.SignedString([]byte("key"))
		if err != nil {
			t.Fatal(err)
		}
		for _, check := range []string{"always", "login", "never"} {
			_, valid := Verifier{Secret: "key", CheckExpiry: check}.ForLogin(text)
			if valid != (check == "never") {
				t.Errorf("exp %v with %s: %v", expiry, check, valid)
			}
		}
	}
}

func TestATokenMayEndWithALineBreak(t *testing.T) {
	t.Parallel()
	token := gojwt.NewWithClaims(gojwt.SigningMethodHS256, gojwt.MapClaims{"sub": "ann"})
	text, err := token.SignedString([]byte("key"))
	if err != nil {
		t.Fatal(err)
	}
	got, valid := Verifier{Secret: "key"}.ForLogin(text + "\r\n")
	if !valid || got.User != "ann" {
		t.Errorf("got %+v, %v", got, valid)
	}
}
