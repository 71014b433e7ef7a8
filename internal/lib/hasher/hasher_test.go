package hasher

import "testing"

func TestAHasherTakesOnlyItsOwnHashes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		hasher     Hasher
		hash, want string
	}{
		{PBKDF2, "PBKDF2$sha256$9$salt$sum", "PBKDF2$sha256$9$salt$sum"},
		{PBKDF2, "PBKDF2$SHA256$9$salt$sum", "PBKDF2$sha512$9$salt$sum"},
		{PBKDF2, "$PBKDF2$sha1$9$salt$sum$", "PBKDF2$sha512$9$salt$sum"},
		{PBKDF2, "$7$9$salt$sum", ""},
		{PBKDF2, "$2b$10$sum", ""},
		{PBKDF2UTF8, "PBKDF2$sha256$9$salt$sum", "PBKDF2$sha256$9$c2FsdA==$sum"},
		{PBKDF2UTF8, "$pbkdf2-sha512$i=9,l=3$salt$sum", "$pbkdf2-sha512$i=9,l=3$c2FsdA$sum"},
		{PBKDF2UTF8, "PBKDF2$", "PBKDF2$"},
		{Bcrypt, "$2y$10$sum", "$2y$10$sum"},
		{Bcrypt, "$argon2id$v=19", ""},
		{Argon2id, "$argon2id$v=19", "$argon2id$v=19"},
	} {
		got, ok := c.hasher.Convert(c.hash)
		if ok != (c.want != "") || ok && got != c.want {
			t.Errorf("%s, %s: got %q and %v, want %q", c.hasher, c.hash, got, ok, c.want)
		}
	}
}
