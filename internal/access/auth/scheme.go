package auth

import (
	"context"
	"crypto/md5"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/hasher"
)

// A Scheme says how a database has hashed its passwords, if the hashes do not say so themselves.
// The schemes are those of EMQX: a hash in hexadecimal, with the salt in a field of its own.
type Scheme struct {
	text       string // as in the option
	name       string // its first word
	digest     func() hash.Hash
	position   string // of the salt: prefix, suffix or disable
	iterations uint32 // of PBKDF2
	length     int    // of a hash, in bytes
	// hasher is set instead of the above if only its hashes count.
	hasher hasher.Hasher
}

// SaltField is the column or field with the salt.
const SaltField = "salt"

var (
	schemeDigests = map[string]func() hash.Hash{
		"md5": md5.New, "sha": sha1.New, "sha224": sha256.New224, "sha256": sha256.New,
		"sha384": sha512.New384, "sha512": sha512.New,
	}
	saltPositions = []string{"prefix", "suffix", "disable"}

	errScheme = errors.New("expected plain, md5, sha, sha256 or sha512 and the position of the " +
		"salt (prefix, suffix or disable), or bcrypt, or pbkdf2 DIGEST ITERATIONS [BYTES]")
)

// maxDerivedKey limits the length of a hash by PBKDF2, in bytes. Its cost grows with the length.
const maxDerivedKey = 256

// ParseScheme reads the value of auth_sql_hash or auth_redis_hash. It returns nil for no text.
func ParseScheme(text string) (*Scheme, error) {
	words := strings.Fields(text)
	if len(words) == 0 {
		return nil, nil
	}
	s := &Scheme{text: strings.Join(words, " "), name: words[0]}
	s.hasher, _ = hasher.Parse(s.text)
	switch {
	case s.text == "bcrypt", s.IsGoAuth():
		return s, nil
	case s.name == "pbkdf2":
		return s, s.parsePBKDF2(words[1:])
	case s.text == "plain":
		s.position = "disable"
	case len(words) == 2 && slices.Contains(saltPositions, words[1]):
		s.position = words[1]
	default:
		return nil, errScheme
	}
	s.digest = schemeDigests[s.name]
	if s.IsPlain() {
		s.digest = sha256.New // both sides are hashed, so that a comparison hides the length
	}
	if s.digest == nil {
		return nil, errScheme
	}
	s.length = s.digest().Size()
	return s, nil
}

func (s *Scheme) parsePBKDF2(words []string) (err error) {
	if len(words) < 2 || len(words) > 3 || schemeDigests[words[0]] == nil {
		return errors.New("expected pbkdf2 DIGEST ITERATIONS [BYTES], with the digest md5, sha, " +
			"sha224, sha256, sha384 or sha512")
	}
	s.digest = schemeDigests[words[0]]
	length := uint32(s.digest().Size())
	if len(words) == 3 {
		if length, err = number("BYTES", words[2], 8, maxDerivedKey); err != nil {
			return err
		}
	}
	s.length = int(length)
	s.iterations, err = number("ITERATIONS", words[1], 1, maxIterations)
	return err
}

// IsPlain reports whether the passwords are stored without hashing.
func (s *Scheme) IsPlain() bool { return s != nil && s.name == "plain" }

// IsGoAuth reports whether the Scheme is a hasher of mosquitto-go-auth. s may be nil.
func (s *Scheme) IsGoAuth() bool { return s != nil && s.hasher != "" }

// sum hashes a password.
func (s *Scheme) sum(password, salt []byte) ([]byte, error) {
	if s.iterations > 0 {
		return pbkdf2.Key(s.digest, string(password), salt, int(s.iterations), s.length)
	}
	d := s.digest()
	if s.position == "prefix" {
		d.Write(salt)
	}
	d.Write(password)
	if s.position == "suffix" {
		d.Write(salt)
	}
	return d.Sum(nil), nil
}

// Stored is what a database has about the password of a user.
type Stored struct{ Hash, Salt string }

// Proof returns a value that changes with the password, and does not reveal it.
func (s Stored) Proof() any { return tag(s.Hash, s.Salt) }

// parse reads a stored password. A hash that names its own algorithm is read without the Scheme, so
// a table can get better hashes one user at a time. s may be nil.
func (s *Scheme) parse(stored Stored) (*Hash, error) {
	if s.IsGoAuth() {
		converted, ok := s.hasher.Convert(stored.Hash)
		if !ok {
			return nil, fmt.Errorf("expected a hash of %s", s.hasher)
		}
		return ParseForeignHash(converted)
	}
	h, err := ParseForeignHash(stored.Hash)
	if err == nil || s == nil || s.digest == nil || looksHashed(stored.Hash) {
		return h, err
	}
	return s.parseSalted(stored)
}

// parseSalted reads a stored password by a Scheme that has a digest.
func (s *Scheme) parseSalted(stored Stored) (*Hash, error) {
	h := &Hash{
		params: params{algorithm: SHA512, scheme: s, length: s.length}, salt: []byte(stored.Salt),
	}
	if s.iterations > 0 {
		h.algorithm = PBKDF2
	}
	if s.IsPlain() {
		sum := sha256.Sum256([]byte(stored.Hash))
		h.sum = sum[:]
		return h, nil
	}
	var err error
	h.sum, err = hex.DecodeString(strings.TrimSpace(stored.Hash)) // CHAR(n) is padded
	if err != nil || len(h.sum) != s.length {
		return nil, fmt.Errorf("expected a hash of %d hexadecimal digits for %s",
			2*s.length, s.text)
	}
	return h, nil
}

// Check checks a client's password against text, the hash that a database has for the user.
func (d *Decoy) Check(ctx context.Context, gate *Gate, r *Request, text string) (Answer, error) {
	return d.CheckStored(ctx, gate, r, nil, Stored{Hash: text})
}

// CheckStored is like Check, for a database with a Scheme. s may be nil.
func (d *Decoy) CheckStored(
	ctx context.Context, gate *Gate, r *Request, s *Scheme, stored Stored,
) (Answer, error) {
	h, err := s.parse(stored)
	if err != nil && s.IsGoAuth() {
		// For go-auth this is no failure, and another backend may allow.
		_, waitErr := gate.Matches(ctx, r, d.Hash())
		return Denied(err.Error()), waitErr
	}
	if err != nil {
		return Answer{}, fmt.Errorf("user %q: %w", r.Client.Username, err)
	}
	d.Like(h)
	ok, err := gate.Matches(ctx, r, h)
	switch {
	case err != nil:
		return Answer{}, err
	case !ok:
		return Denied("wrong password"), nil
	}
	return Answer{Verdict: Allow, Reason: "password", Proof: stored.Proof()}, nil
}
