package auth

import (
	"errors"
	"fmt"
	"strings"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// hashLike matches the beginning of a password hash of any program, also of those that Unio cannot
// verify.
var hashLike = lazyregexp.New(`(?i)^!?(` + strings.Join([]string{
	`\$[a-z0-9-]{1,32}\$(.*\$|.{20})`,              // crypt(3), and the PHC string format
	`\$(2[a-z]?|argon2[a-z]*|pbkdf2[a-z0-9-]*)\$`,  // the same, if the rest is cut off
	`(pbkdf2|bcrypt|scrypt|argon2)[a-z0-9_-]*\$.+`, // mosquitto-go-auth and Django
	colonHash.String(),
	`scram-sha-\d+\$`,                              // PostgreSQL
	`\{(s?sha\d*|s?md5|b?crypt|argon2|pbkdf2.*)\}`, // LDAP servers and Spring
}, "|") + `)`)

// colonHash matches the beginning of Werkzeug's hashes, which contain colons.
var colonHash = lazyregexp.New(`^(pbkdf2:sha|scrypt:)\d`)

// hexDigest matches MD5, SHA-1 and SHA-2 in hexadecimal. A random password can look the same.
var hexDigest = lazyregexp.New(`(?i)^([0-9a-f]{8}){4,16}$`)

// commonDigest matches MD5, SHA-1, SHA-256 and SHA-512 in hexadecimal.
var commonDigest = lazyregexp.New(`(?i)^([0-9a-f]{32}|[0-9a-f]{40}|([0-9a-f]{64}){1,2})$`)

var errCommonDigest = errors.New("expected a plain text password, but this looks like an MD5 or " +
	"SHA hash; if it is the password, set it with `unio passwd FILE USER`")

// looksHashed reports whether a text begins like a hash.
func looksHashed(text string) bool {
	for _, p := range hashPrefixes {
		if strings.HasPrefix(text, p.prefix) {
			return true
		}
	}
	return hashLike.MatchString(text)
}

// unknownHashError returns the error for a text in none of the known forms. It advises hashing the
// text only if that cannot be a hash, because the text itself would become the password.
func unknownHashError(text string) error {
	if looksHashed(text) || hexDigest.MatchString(text) {
		return errors.New("expected a hashed password ($argon2id$, $7$, $6$, $2b$ or PBKDF2), " +
			"and this looks like a hash of another kind; `unio passwd FILE USER` sets a new password")
	}
	return errors.New("expected a hashed password ($argon2id$, $7$ or $6$), not plain text " +
		"or another hash; `unio passwd -U FILE` hashes the plain text passwords of a file")
}

// phcPBKDF2 matches PBKDF2 in the PHC string format. Its groups are the digest, the parameters, the
// salt and the hash.
var phcPBKDF2 = lazyregexp.New(`^\$pbkdf2-(sha512|sha256)\$([^$]*)\$([^$]*)\$([^$]*)$`)

// parsePHC reads the groups of phcPBKDF2.
func parsePHC(digest, parameters, salt, sum string) (*Hash, error) {
	form := "$pbkdf2-" + digest + "$i=ITERATIONS,l=BYTES$SALT$HASH"
	iterations := ""
	for parameter := range strings.SplitSeq(parameters, ",") {
		switch name, value, _ := strings.Cut(parameter, "="); name {
		case "i":
			iterations = value
		case "l": // HASH has this length.
		default:
			return nil, fmt.Errorf("expected %s, but the parameters are %.50q", form, parameters)
		}
	}
	h := &Hash{params: params{algorithm: PBKDF2, goAuth: "PBKDF2$" + digest + "$"}}
	if err := h.parse([]string{iterations, padBase64(salt), padBase64(sum)}); err != nil {
		return nil, fmt.Errorf("expected %s, but %w", form, err)
	}
	return h, nil
}

func padBase64(text string) string { return text + strings.Repeat("=", -len(text)&3) }

// parseFileHash reads the hash of a line in a password file, which may also be one of bcrypt or of
// EMQX.
func parseFileHash(text string) (*Hash, error) {
	if rest, ok := strings.CutPrefix(text, emqxPrefix); ok {
		return parseEMQXHash(rest)
	}
	if strings.HasPrefix(text, "$2") && looksHashed(text) {
		return ParseForeignHash(text)
	}
	return ParseHash(text)
}
