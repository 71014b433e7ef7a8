package auth

import (
	"crypto/pbkdf2"
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"
)

func upgraded(text string) (*Editor, error) {
	e := EditText("f", []byte("ann:"+text+"\n"))
	_, err := e.Upgrade(func(password []byte) (*Hash, error) {
		return NewHash(SHA512, 0, password)
	})
	return e, err
}

func TestAPasswordFileTakesBcryptAndPHC(t *testing.T) {
	t.Parallel()
	blowfish, err := bcrypt.GenerateFromPassword([]byte("pw"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	const rest = "$MDEyMzQ1Njc4OWFiY2RlZg$bk6AzDNPufwraG/VjmAl+642J4ug0Z1+aNrlKzX8aHw"
	for _, text := range []string{
		string(blowfish), "$pbkdf2-sha512$i=1000,l=32" + rest, "$pbkdf2-sha512$l=32,i=1000" + rest,
	} {
		e, err := upgraded(text)
		if err != nil || string(e.Text()) != "ann:"+text+"\n" {
			t.Fatalf("Upgrade of %s: %s, %v", text, e.Text(), err)
		}
		p, err := e.Passwords()
		if err != nil {
			t.Fatal(err)
		}
		if !p.Verify("ann", []byte("pw")) || p.Verify("ann", []byte(text)) ||
			p.Verify("nobody", []byte("pw")) || p.dummy.Matches([]byte("pw")) {
			t.Errorf("%s does not accept exactly its password", text)
		}
	}
}

func TestAHashNeverBecomesAPassword(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"$2b$10$cut", "$2y$", "$5$salt$sum", "$1$salt$sum", "$y$j9T$salt$sum", "$apr1$salt$sum",
		"$argon2i$v=19$m=8,t=1,p=1$c2FsdA$c3Vt", "$pbkdf2-sha512$25000$c2FsdA$c3Vt",
		"$pbkdf2$1000$c2FsdA$c3Vt", "$P$B1234567890123456789012345678901", "!$6$salt$sum",
		"PBKDF2$sha1$901$c2FsdA==$c3Vt", "pbkdf2_sha256$600000$salt$sum", "{SSHA}c3VtYW5kc2FsdA==",
		"{bcrypt}$2a$10$cut", "SCRAM-SHA-256$4096",
	} {
		if e, err := upgraded(text); err == nil || string(e.Text()) != "ann:"+text+"\n" {
			t.Errorf("Upgrade of %s: %s, %v", text, e.Text(), err)
		}
		_, err := ParsePasswords("f", []byte("ann:"+text))
		if err == nil || strings.Contains(err.Error(), "-U") {
			t.Errorf("%s: %v", text, err)
		}
	}
	for _, text := range []string{strings.Repeat("5e", 32), "pbkdf2:sha256:1000$salt$sum"} {
		_, err := ParsePasswords("f", []byte("ann:"+text))
		if err == nil || strings.Contains(err.Error(), "-U") {
			t.Errorf("%s: %v", text, err)
		}
	}
	for _, text := range []string{"$ecret", "pa$$word", "$2fast", "$up$down", "{curly}", "bcrypt"} {
		e, err := upgraded(text)
		if err != nil {
			t.Fatalf("the password %s: %v", text, err)
		}
		if p, err := e.Passwords(); err != nil || !p.Verify("ann", []byte(text)) {
			t.Errorf("the password %s is not hashed: %v", text, err)
		}
	}
}

func TestAHexadecimalDigestNeverBecomesAPassword(t *testing.T) {
	t.Parallel()
	for digits := 30; digits <= 130; digits += 2 {
		_, err := upgraded(strings.Repeat("5E", digits/2))
		isDigest := digits == 32 || digits == 40 || digits == 64 || digits == 128
		if isDigest != strings.Contains(fmt.Sprint(err), "unio passwd FILE USER") {
			t.Errorf("%d digits: %v", digits, err)
		}
	}
}

func TestPBKDF2KeysOfOtherLengthsAreVerifiedWithinBounds(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		length, iterations int
		valid              bool
	}{
		{8, 2, true},
		{128, 2, true},
		{1024, 2, true},
		{7, 2, false},
		{1025, 2, false},
		{65, 6e6, false},
	} {
		key, err := pbkdf2.Key(sha512.New, "pw", []byte("salt"), 2, c.length)
		if err != nil {
			t.Fatal(err)
		}
		h, err := ParseHash(fmt.Sprintf("PBKDF2$sha512$%d$c2FsdA==$%s", c.iterations,
			base64.StdEncoding.EncodeToString(key)))
		if (err == nil) != c.valid {
			t.Errorf("%+v: %v", c, err)
		} else if c.valid && (!h.Matches([]byte("pw")) || h.Matches([]byte("other"))) {
			t.Errorf("%+v does not accept exactly its password", c)
		}
	}
}
