package jwt

import (
	"fmt"
	"testing"

	gojwt "github.com/golang-jwt/jwt/v5"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
)

func TestClaimsForEMQXAreUnderstood(t *testing.T) {
	t.Parallel()
	b, err := New(Options{
		Secret: make([]byte, 32), Checks: []Check{{"sub", "${username}"}},
		Attributes: map[string]string{"tenant": "tenant"},
	})
	if err != nil {
		t.Fatal(err)
	}
	c := &broker.Client{ID: "c", Username: "ann", HasUsername: true}
	attributes := map[string]any{"site": "x", "role": "admin", "superuser": "1", "tenant": "t"}
	for want, claims := range map[string]gojwt.MapClaims{
		"map[site:[x]]":         {"sub": "ann", "client_attrs": attributes, "is_superuser": "0"},
		"map[superuser:[true]]": {"sub": "ann", "is_superuser": "1"},
	} {
		if a := b.judge(c, claims); a.Verdict != auth.Allow || fmt.Sprint(a.Attributes) != want {
			t.Errorf("%v: %v, %v", claims, a.Verdict, a.Attributes)
		}
	}
	for _, claims := range []gojwt.MapClaims{
		{"sub": "${username}"}, {"sub": "ann", "clientid_override": "d"},
	} {
		if a := b.judge(c, claims); a.Verdict != auth.Deny {
			t.Errorf("%v: %v", claims, a.Verdict)
		}
	}
}
