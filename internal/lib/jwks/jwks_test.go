package jwks_test

import (
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/lib/jwks"
	"github.com/uniomq/unio/internal/transport/pki"
)

// rsaMembers are those of a public key with 2048 bits, in the other alphabet of base64.
var rsaMembers = `"kty":"RSA","e":"AQAB","n":"AP` + strings.Repeat("/", 340) + `8="`

func TestAKeyWithOddDecorationsIsUsed(t *testing.T) {
	t.Parallel()
	made, err := pki.Issue(new(x509.Certificate), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	_, body, _ := strings.Cut(string(made.CertPEM()), "\n")
	body, _, _ = strings.Cut(body, "-")
	chain := fmt.Sprintf(`"x5c":[%q]`, body)
	hexThumbprint := base64.RawURLEncoding.EncodeToString([]byte(strings.Repeat("A1", 20)))
	for _, members := range []string{
		rsaMembers + `,` + chain + `,"x5t":"` + hexThumbprint + `"`,
		rsaMembers + `,"x5c":"text","x5t#S256":7,"x5u":"http://h","key_ops":["verify","new"]`,
		rsaMembers + `,"x5c":["%"],"use":null,"d":"?"`,
		`"kty":"EC",` + chain,
	} {
		s, err := jwks.Parse([]byte("\ufeff" + `{"keys":[{"kid":"k",` + members + "}]}\r\n"))
		if err != nil || s.Skipped != "" || s.Keys[0].ID != "k" {
			t.Fatalf("%s: %+v, %v", members, s, err)
		}
		if _, isEC := s.Keys[0].Key.(*ecdsa.PublicKey); isEC != strings.Contains(members, `"EC",`) {
			t.Errorf("%s: the key is a %T", members, s.Keys[0].Key)
		}
	}
}

func TestAKeyThatCannotBeUsedIsSkippedAndReported(t *testing.T) {
	t.Parallel()
	for key, want := range map[string]string{
		`{` + rsaMembers + `,"use":"enc"}`:                 "not for signatures",
		`{` + rsaMembers + `,"key_ops":["wrapKey",{}]}`:    "not for signatures",
		`{` + rsaMembers + `,"alg":"RSA-OAEP"}`:            `algorithm "RSA-OAEP"`,
		`{` + rsaMembers + `,"kid":7}`:                     "wrong type",
		`{"kty":"RSA","n":"AQAB","e":"AQAB"}`:              "fewer than 1024 bits",
		`{"kty":"RSA","kid":"old"}`:                        `(kid "old") is not a valid key`,
		`{"kty":"EC","crv":"P-256","x":"AQ","y":"AQ"}`:     "not a valid key",
		`{"kty":"EC","crv":"secp256k1","x":"AQ","y":"AQ"}`: `type "EC secp256k1"`,
		`{"kty":"AKP"}`:              `type "AKP"`,
		`{"kty":"oct","k":"\n"}`:     "empty secret",
		`{"kty":"RSA","x5c":["AQ"]}`: "only a certificate",
		`"text"`:                     "not an object",
	} {
		s, err := jwks.Parse([]byte(`{"keys":[` + key + `,{` + rsaMembers + `}]}`))
		if err != nil || len(s.Keys) != 1 || !strings.Contains(s.Skipped, want) ||
			!strings.HasPrefix(s.Skipped, "skipped 1 of 2 keys: key 1 ") {
			t.Errorf("%s: %d keys, %s, %v", key, len(s.Keys), s.Skipped, err)
		}
		_, err = jwks.Parse([]byte(`{"keys":[` + key + `]}`))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s alone: %v", key, err)
		}
	}
}
