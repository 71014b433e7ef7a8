package auth

import (
	"strings"
	"testing"
)

func TestHashesOfEMQXWorkInAPasswordFile(t *testing.T) {
	t.Parallel()
	// The password is pw, and the salt k3.
	for text, hash := range map[string]string{
		"plain":              "pw",
		"plain prefix":       "k3pw",
		"plain suffix":       "pwk3",
		"md5 prefix":         "725BED570625AA2684C8078F2C160954",
		"sha disable":        "1a91d62f7ca67399625a4368a6ab5d4a3baa6073",
		"sha256 suffix":      "e20370f2e51ff004d4a7c65fe3d2fa9f4e99b1079837729d9035e3716ce8a9d1",
		"pbkdf2 sha256 4096": "10b664d7a59742e668ee5852213a9d8f2a348835dd6352182d033dc6477874a6",
		"pbkdf2 sha 10 32":   "bddecd527ae694a969b1e599842bedf3c8db6bc79fed7dec399985182aa83b4f",
	} {
		s, err := ParseScheme(text)
		if err != nil {
			t.Fatal(err)
		}
		h, err := s.Convert(Stored{Hash: hash, Salt: "k3"})
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		file, err := ParsePasswords("passwords", []byte("ann:"+h.String()))
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		for _, password := range []string{"pw", "", "PW", "pw\x00", "k3pw", hash} {
			if got := file.Verify("ann", []byte(password)); got != (password == "pw") {
				t.Errorf("%s with %q: %t", text, password, got)
			}
		}
		if file.Verify("bob", []byte("pw")) {
			t.Errorf("%s accepts an unknown user", text)
		}
	}
}

func TestTheWrittenFormOfAnEMQXHashStaysReadable(t *testing.T) {
	t.Parallel()
	const line = "ann:$emqx$md5-prefix$6b33$725bed570625aa2684c8078f2c160954\n"
	file, err := ParsePasswords("passwords", []byte(line))
	if err != nil || !file.Verify("ann", []byte("pw")) {
		t.Fatalf("the password is refused: %v", err)
	}
	if n, err := EditText("passwords", []byte(line)).Upgrade(nil); n != 0 || err != nil {
		t.Errorf("the hash counts as plain text: %d, %v", n, err)
	}
}

func TestWrongHashesOfEMQXAreRefused(t *testing.T) {
	t.Parallel()
	for hash, want := range map[string]string{
		"$emqx$md5-prefix$00":      "expected $emqx$ALGORITHM$SALT$HASH",
		"$emqx$$00$00":             "with an ALGORITHM such as",
		"$emqx$plain$$pw":          "with an ALGORITHM such as",
		"$emqx$bcrypt$$00":         "with an ALGORITHM such as",
		"$emqx$md5-prefix$k3$00":   "SALT is not hexadecimal",
		"$emqx$md5-prefix$00$0011": "32 hexadecimal digits",
	} {
		_, err := ParsePasswords("passwords", []byte("ann:"+hash))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", hash, err, want)
		}
	}
}

func TestTheDecoyOfAFileHasItsMostFrequentScheme(t *testing.T) {
	t.Parallel()
	slow := ":$emqx$pbkdf2-md5-99$00$" + strings.Repeat("0", 32) + "\n"
	quick := ":$6$AAAA$" + strings.Repeat("A", 86) + "==\n"
	text := "a" + slow + "b" + slow + "c" + slow + "d" + quick + "e" + quick
	file, err := ParsePasswords("passwords", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	if got := file.dummy.String(); !strings.HasPrefix(got, "$emqx$pbkdf2-md5-99$") {
		t.Errorf("the decoy is %s", got)
	}
}
