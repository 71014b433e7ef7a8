package auth

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"sync/atomic"

	"golang.org/x/crypto/bcrypt"
)

// maxBcryptCost limits the cost of checking one CONNECT packet: about 4 s.
const maxBcryptCost = 16

// maxBcryptPassword is the length of a password that bcrypt uses, in bytes. It ignores the rest.
const maxBcryptPassword = 72

// ParseForeignHash reads a hash from a database that other programs write, too. It accepts the
// hashes of password files, and bcrypt ("$2a$", "$2b$", "$2y$").
func ParseForeignHash(text string) (*Hash, error) {
	if !strings.HasPrefix(text, "$2") {
		h, err := ParseHash(text)
		if err != nil && !looksHashed(text) {
			return nil, fmt.Errorf("expected a hashed password ($argon2id$, $7$, $6$ or $2b$), not plain text or another hash")
		}
		return h, err
	}
	text = strings.TrimRight(text, " ")     // A column such as CHAR(64) pads it.
	const length = len("$2b$10$") + 22 + 31 // salt and hash in bcrypt's base64
	cost, err := bcrypt.Cost([]byte(text))
	if err != nil || len(text) != length {
		return nil, fmt.Errorf("expected $2b$COST$ and %d characters of salt and hash",
			length-len("$2b$10$"))
	}
	if cost > maxBcryptCost {
		return nil, fmt.Errorf("expected a cost of at most %d, not %d", maxBcryptCost, cost)
	}
	return &Hash{
		params: params{algorithm: bcryptHash, iterations: uint32(cost), length: length},
		sum:    []byte(text),
	}, nil
}

// matchesBcrypt refuses passwords that bcrypt cannot distinguish from others. bcrypt uses only the
// first 72 bytes. It repeats a shorter password, with a NUL after each copy, up to 72 bytes: "a" is
// the same as "a\x00a".
func (h *Hash) matchesBcrypt(password []byte) bool {
	matches := bcrypt.CompareHashAndPassword(h.sum, password) == nil
	return matches && len(password) <= maxBcryptPassword && bytes.IndexByte(password, 0) < 0
}

// A Decoy makes hashes for checking the passwords of unknown users. Such a hash costs as much as
// that of the last known user, so that the response time does not reveal whether a user exists. The
// zero value is usable.
type Decoy struct{ last atomic.Pointer[Hash] }

// Like makes later decoys cost as much as h.
func (d *Decoy) Like(h *Hash) { d.last.Store(h) }

// Hash returns a hash that no password matches.
func (d *Decoy) Hash() *Hash {
	like := d.last.Load()
	if like == nil {
		// A backend without users must not slow down the logins that it leaves to the next one.
		like = &Hash{
			params: params{algorithm: PBKDF2, iterations: FastIterations, length: 64},
			salt:   make([]byte, newSHA512Salt),
		}
	}
	return like.decoy()
}

// decoy returns a hash that costs as much as h and that no password matches.
func (h *Hash) decoy() *Hash {
	if h.algorithm == bcryptHash {
		// The last 31 characters are the hash. This one belongs to no known password.
		sum := bytes.Clone(h.sum)
		copy(sum[len(sum)-31:], bytes.Repeat([]byte("."), 31))
		return &Hash{params: h.params, sum: sum, isDecoy: true}
	}
	decoy := &Hash{
		params: h.params, salt: make([]byte, len(h.salt)), sum: make([]byte, h.length),
		isDecoy: true,
	}
	_, _ = rand.Read(decoy.salt)
	_, _ = rand.Read(decoy.sum)
	return decoy
}

// Unknown is like Check, for a user that is not in the database. It takes as long as Check.
func (d *Decoy) Unknown(ctx context.Context, gate *Gate, r *Request) (Answer, error) {
	_, err := gate.Matches(ctx, r, d.Hash())
	return Unknown("unknown user"), err
}
