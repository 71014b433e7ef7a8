package guard

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// The limits of user names, in bytes.
const (
	maxName   = 128  // longer names are shortened
	maxFolded = 1024 // longer names are not folded; no directory has them
)

// nameOf returns the user name, or a short form of a long name, to limit the memory that it needs.
func nameOf(user string) string {
	if len(user) <= maxName {
		return user
	}
	sum := sha256.Sum256([]byte(user))
	const shown = maxName / 2
	return fmt.Sprintf("%s...%x", strings.ToValidUTF8(user[:shown], ""), sum[:8])
}

// fold returns the same text for all names that a directory or a database may treat as equal. LDAP
// (RFC 4518) and the usual collations of databases ignore case, forms of a letter, accents,
// invisible characters, and the number of spaces.
func fold(user string) string {
	if len(user) > maxFolded {
		return user
	}
	letters := strings.Map(func(r rune) rune {
		switch {
		case unicode.IsSpace(r):
			return ' '
		case unicode.In(r, unicode.Mn, unicode.Cf, unicode.Cc):
			return -1
		}
		return unicode.ToLower(unicode.ToUpper(r))
	}, norm.NFKD.String(user))
	if folded := strings.Join(strings.Fields(letters), " "); folded != "" {
		return folded
	}
	return user
}
