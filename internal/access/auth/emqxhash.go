package auth

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
)

// emqxPrefix begins a hash that names its Scheme, with hyphens between the words. The salt and the
// sum follow in hexadecimal.
const emqxPrefix = "$emqx$"

const emqxForm = emqxPrefix + "ALGORITHM$SALT$HASH"

// Convert returns a hash for a password file that accepts the same password as a user's entry in
// EMQX. It hashes a password that is stored as plain text. The Scheme must not be one of
// mosquitto-go-auth. A nil Scheme accepts only bcrypt, whose hashes name their algorithm.
func (s *Scheme) Convert(stored Stored) (*Hash, error) {
	switch {
	case s == nil || s.digest == nil:
		if !strings.HasPrefix(stored.Hash, "$2") {
			return nil, errors.New("expected a hash of bcrypt, which begins with $2")
		}
		return ParseForeignHash(stored.Hash)
	case s.IsPlain():
		password, ok := s.withoutSalt(stored)
		if !ok || password == "" {
			return nil, fmt.Errorf("expected a password for %s", s.text)
		}
		return NewHash(PBKDF2, 0, []byte(password))
	case len(stored.Salt) > maxSalt:
		return nil, fmt.Errorf("expected a salt of at most %d bytes", maxSalt)
	}
	return s.parseSalted(stored)
}

// withoutSalt returns a password that is stored as plain text. ok is false if the salt is not where
// the Scheme has it.
func (s *Scheme) withoutSalt(stored Stored) (password string, ok bool) {
	switch s.position {
	case "prefix":
		return strings.CutPrefix(stored.Hash, stored.Salt)
	case "suffix":
		return strings.CutSuffix(stored.Hash, stored.Salt)
	}
	return stored.Hash, true
}

// parseEMQXHash reads what follows emqxPrefix.
func parseEMQXHash(text string) (*Hash, error) {
	fields := strings.Split(text, "$")
	if len(fields) != 3 {
		return nil, errors.New("expected " + emqxForm)
	}
	s, err := ParseScheme(strings.ReplaceAll(fields[0], "-", " "))
	if err != nil || s == nil || s.digest == nil || s.IsPlain() {
		return nil, fmt.Errorf("expected %s, with an ALGORITHM such as sha256-suffix or "+
			"pbkdf2-sha256-4096", emqxForm)
	}
	salt, err := hex.DecodeString(fields[1])
	if err != nil {
		return nil, fmt.Errorf("expected %s, but SALT is not hexadecimal", emqxForm)
	}
	return s.Convert(Stored{Hash: fields[2], Salt: string(salt)})
}
