// Package hasher knows which password hashes each hasher of mosquitto-go-auth verifies. A user with
// a hash of another form cannot log in there, and so must not after a migration.
package hasher

import (
	"encoding/base64"
	"fmt"
	"strings"
)

// A Hasher is a setting of go-auth's option hasher, together with the encoding of its salts.
type Hasher string

// All hashers.
const (
	PBKDF2     Hasher = "go-auth-pbkdf2"
	PBKDF2UTF8 Hasher = "go-auth-pbkdf2-utf-8" // The text of the salt is the salt.
	Bcrypt     Hasher = "go-auth-bcrypt"
	Argon2id   Hasher = "go-auth-argon2id"
)

// Parse returns the Hasher with this name.
func Parse(name string) (h Hasher, ok bool) {
	h = Hasher(name)
	switch h {
	case PBKDF2, PBKDF2UTF8, Bcrypt, Argon2id:
		return h, true
	}
	return "", false
}

// Convert returns a hash in the form that a password file has. ok is false if the hash is not one
// of this Hasher. Convert does not check that the hash is complete.
func (h Hasher) Convert(hash string) (converted string, ok bool) {
	switch h {
	case Bcrypt:
		return hash, strings.HasPrefix(hash, "$2")
	case Argon2id:
		return hash, strings.HasPrefix(hash, "$argon2id$")
	default:
	}
	// go-auth ignores empty fields, and those after the key.
	fields := strings.FieldsFunc(hash, func(r rune) bool { return r == '$' })
	switch {
	case len(fields) >= 5 && fields[0] == "PBKDF2":
		digest, iterations, salt, key := fields[1], fields[2], fields[3], fields[4]
		if digest != "sha256" { // go-auth takes every other name for SHA-512.
			digest = "sha512"
		}
		salt = h.encodeSalt(salt, base64.StdEncoding)
		return fmt.Sprintf("PBKDF2$%s$%s$%s$%s", digest, iterations, salt, key), true
	case len(fields) >= 4 && fields[0] == "pbkdf2-sha512":
		parameters, salt, key := fields[1], fields[2], fields[3]
		salt = h.encodeSalt(salt, base64.RawStdEncoding)
		return fmt.Sprintf("$pbkdf2-sha512$%s$%s$%s", parameters, salt, key), true
	}
	return hash, strings.HasPrefix(hash, "PBKDF2$") || strings.HasPrefix(hash, "$pbkdf2-sha512$")
}

// encodeSalt returns the salt of a hash in base64.
func (h Hasher) encodeSalt(salt string, encoding *base64.Encoding) string {
	if h == PBKDF2UTF8 {
		return encoding.EncodeToString([]byte(salt))
	}
	return salt
}

// These are the lengths of the keys that Unio verifies, in bytes. Too many wrong passwords would
// match a shorter key.
const (
	MinPBKDF2Key = 8
	MinArgon2Key = 16
	MaxKey       = 1024
)

// MaxIterations returns how many iterations a PBKDF2 key of this length may have, so that a check
// takes a few seconds at most. PBKDF2 repeats all iterations for each block of the key.
func MaxIterations(keyLength int) int {
	const maxWork, blockSize = 10_000_000, 64
	blocks := max(1, (keyLength+blockSize-1)/blockSize)
	return maxWork / blocks
}
