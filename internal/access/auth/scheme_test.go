package auth

import (
	"strings"
	"testing"
)

func TestSaltedHashesOfEMQXAreChecked(t *testing.T) {
	t.Parallel()
	own, err := NewHash(SHA512, 0, []byte("pw"))
	if err != nil {
		t.Fatal(err)
	}
	// EMQX 5.8 computes these hashes for the password pw and the salt k3.
	for text, hash := range map[string]string{
		"plain":         "pw",
		"plain suffix":  "pwk3",
		"md5 prefix":    "725BED570625AA2684C8078F2C160954",
		"sha disable":   "1a91d62f7ca67399625a4368a6ab5d4a3baa6073  ",
		"sha256 suffix": "e20370f2e51ff004d4a7c65fe3d2fa9f4e99b1079837729d9035e3716ce8a9d1",
		"sha512 prefix": "6075ac748d6fd4c8ac05d9937814323d6ac45aae80594c13290fabdae6851e6a" +
			"84b39bef6436bc8e90e692fb15b682756026568be7c8ddd3028f1f4641bc2e9a",
		"pbkdf2 sha256 4096": "10b664d7a59742e668ee5852213a9d8f2a348835dd6352182d033dc6477874a6",
		"pbkdf2 sha 10 32":   "bddecd527ae694a969b1e599842bedf3c8db6bc79fed7dec399985182aa83b4f",
		"plain disable":      own.String(),
	} {
		s, err := ParseScheme(text)
		if err != nil {
			t.Fatal(err)
		}
		var d Decoy
		gate := NewGate()
		for _, password := range []string{"pw", "", "PW", "pw\x00", hash} {
			r := &Request{Client: named("ann"), Password: []byte(password)}
			a, err := d.CheckStored(t.Context(), gate, r, s, Stored{Hash: hash, Salt: "k3"})
			if err != nil || (a.Verdict == Allow) != (password == "pw") {
				t.Errorf("%s with %q: %v, %v", text, password, a.Verdict, err)
			}
		}
		if d.Hash().Matches([]byte("pw")) {
			t.Errorf("%s: the decoy matches", text)
		}
	}
}

func TestAHashThatDoesNotFitItsSchemeIsAnError(t *testing.T) {
	t.Parallel()
	for text, hash := range map[string]string{
		"sha256 suffix": "725bed57", "md5 disable": "secret", "bcrypt": "secret", "plain": "$7$1$",
	} {
		s, _ := ParseScheme(text)
		_, err := s.parse(Stored{Hash: hash})
		if err == nil || strings.Contains(err.Error(), hash) {
			t.Errorf("%s: %v", text, err)
		}
	}
	for _, text := range []string{
		"sha256", "sha3 suffix", "md5 before", "bcrypt 10", "pbkdf2", "pbkdf2 sha256 0",
		"pbkdf2 md4 1", "pbkdf2 sha 1 1",
	} {
		if _, err := ParseScheme(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}
