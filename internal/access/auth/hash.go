package auth

import (
	"cmp"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/crypto/argon2"

	"github.com/uniomq/unio/internal/lib/hasher"
)

// Algorithm is a password hash algorithm.
type Algorithm uint8

// The algorithms of password files.
const (
	Argon2id Algorithm = iota // "$argon2id$...", which the releases of Mosquitto do not read
	// "$7$...", PBKDF2 with HMAC-SHA-512, read by Mosquitto 2.0 and later
	PBKDF2
	SHA512     // "$6$...", one round of SHA-512, read by all versions of Mosquitto
	bcryptHash // "$2b$...", only read: see ParseForeignHash
)

// algorithmNames are the names that mosquitto_passwd -H accepts.
var algorithmNames = [...]string{Argon2id: "argon2id", PBKDF2: "sha512-pbkdf2", SHA512: "sha512"}

// String returns the name that "unio passwd -H" accepts.
func (a Algorithm) String() string {
	if int(a) >= len(algorithmNames) {
		return "bcrypt"
	}
	return algorithmNames[a]
}

// ParseAlgorithm returns the algorithm with this name.
func ParseAlgorithm(name string) (Algorithm, error) {
	for a, n := range algorithmNames {
		if n == name {
			return Algorithm(a), nil
		}
	}
	return 0, fmt.Errorf("unknown hash type '%s', expected %s",
		name, strings.Join(algorithmNames[:], ", "))
}

// The numbers of PBKDF2 iterations in new hashes.
const (
	// DefaultIterations is for a password that a person may have chosen. Mosquitto uses as many.
	DefaultIterations = 20_000
	// FastIterations is for a long random password, which nobody can guess at any speed.
	FastIterations = 1000
)

// NextIterations returns the number of PBKDF2 iterations for the password that replaces h. It is
// never less than that of h, which is nil for a new user.
func (h *Hash) NextIterations() int {
	if h == nil || h.algorithm != PBKDF2 {
		return DefaultIterations
	}
	return max(DefaultIterations, int(h.iterations))
}

// These limits bound the cost that a hash in a file can cause for each CONNECT packet. They are far
// above the values in normal use. They prevent a typing mistake from blocking the broker.
const (
	maxIterations = 10_000_000 // of PBKDF2: a few seconds
	maxTime       = 1000       // passes of Argon2
	maxMemory     = 1 << 20    // KiB of Argon2: 1 GiB
	maxSalt       = 1024       // bytes
)

// The parameters of new hashes. For Argon2id, OWASP recommends 7 MiB with 5 passes as equal to
// Mosquitto's 46 MiB with one. Mosquitto 2.0 reads only salts of 12 bytes. Mosquitto 2.1 reads
// salts of 12 and of 64 bytes.
const (
	argon2Version = argon2.Version
	newTime       = 5
	newMemory     = 7168 // KiB
	newThreads    = 1
	newArgon2Salt = 64
	newSHA512Salt = 12
)

// A Hash is the salted hash of one password. In a password file, it follows the user name. A Hash
// does not change.
type Hash struct {
	params
	salt, sum []byte
	isDecoy   bool // made for an unknown user: no password matches
}

// params determine the cost of a check.
type params struct {
	scheme     *Scheme // if it is not nil, it computes the hash
	algorithm  Algorithm
	iterations uint32 // passes of Argon2, iterations of PBKDF2
	memory     uint32 // KiB, Argon2 only
	threads    uint8  // Argon2 only
	length     int    // bytes of sum
	goAuth     string // the prefix of a PBKDF2 hash from mosquitto-go-auth
}

// NewHash hashes a password with a new random salt. Only PBKDF2 uses iterations; 0 means
// DefaultIterations.
func NewHash(a Algorithm, iterations int, password []byte) (*Hash, error) {
	h := &Hash{params: params{algorithm: a, length: sha512.Size}}
	salt := newSHA512Salt
	switch a {
	case Argon2id:
		h.iterations, h.memory, h.threads = newTime, newMemory, newThreads
		salt = newArgon2Salt
	case PBKDF2:
		if iterations == 0 {
			iterations = DefaultIterations
		}
		if iterations < 1 || iterations > maxIterations {
			return nil, fmt.Errorf("expected 1 to %d iterations, not %d", maxIterations, iterations)
		}
		h.iterations = uint32(iterations)
		if ambiguous(a, password) {
			return nil, fmt.Errorf("expected a password that does not end in NUL, for %v", a)
		}
	case SHA512:
	default:
		return nil, fmt.Errorf("%v hashes are only read", a)
	}
	h.salt = make([]byte, salt)
	_, _ = rand.Read(h.salt) // it never fails, see crypto/rand
	var err error
	h.sum, err = h.hash(password)
	return h, err
}

// isReadByMosquitto reports whether the hash has one of the two forms that Mosquitto writes.
func (h *Hash) isReadByMosquitto() bool {
	return h.scheme == nil && h.goAuth == "" && (h.algorithm == PBKDF2 || h.algorithm == SHA512)
}

// Matches reports whether the password is the one that was hashed. It returns false for the empty
// password, even if the hash is that of the empty password. It takes the same time for all
// passwords of the same length.
func (h *Hash) Matches(password []byte) bool { return h.matches(password) && len(password) > 0 }

func (h *Hash) matches(password []byte) bool {
	if h.algorithm == bcryptHash {
		return h.matchesBcrypt(password)
	}
	sum, err := h.hash(password)
	return err == nil && subtle.ConstantTimeCompare(sum, h.sum) == 1 &&
		!ambiguous(h.algorithm, password)
}

// ambiguous reports whether the algorithm cannot distinguish the password from another one. HMAC
// pads its key with NUL bytes [RFC 2104, 2], so PBKDF2 ignores NUL bytes at the end of a password.
// Such passwords are refused, because in MQTT a NUL byte is part of the password.
func ambiguous(a Algorithm, password []byte) bool {
	return a == PBKDF2 && len(password) > 0 && password[len(password)-1] == 0
}

func (h *Hash) hash(password []byte) ([]byte, error) {
	if h.scheme != nil {
		return h.scheme.sum(password, h.salt)
	}
	switch h.algorithm {
	case Argon2id:
		return argon2.IDKey(password, h.salt, h.iterations, h.memory, h.threads,
			uint32(h.length)), nil
	case PBKDF2:
		digest := sha512.New
		if h.goAuth == goAuthSHA256 {
			digest = sha256.New
		}
		return pbkdf2.Key(digest, string(password), h.salt, int(h.iterations), h.length)
	default:
		d := sha512.New()
		d.Write(password)
		d.Write(h.salt)
		return d.Sum(nil), nil
	}
}

// String returns the hash in the format of a password file.
func (h *Hash) String() string {
	if h.scheme != nil {
		algorithm := strings.ReplaceAll(h.scheme.text, " ", "-")
		return fmt.Sprintf("%s%s$%x$%x", emqxPrefix, algorithm, h.salt, h.sum)
	}
	switch h.algorithm {
	case bcryptHash:
		return string(h.sum)
	case Argon2id:
		b := base64.RawStdEncoding
		return fmt.Sprintf("$argon2id$v=%d$m=%d,t=%d,p=%d$%s$%s", argon2Version,
			h.memory, h.iterations, h.threads, b.EncodeToString(h.salt), b.EncodeToString(h.sum))
	case PBKDF2:
		b := base64.StdEncoding
		return fmt.Sprintf("%s%d$%s$%s", cmp.Or(h.goAuth, "$7$"), h.iterations,
			b.EncodeToString(h.salt), b.EncodeToString(h.sum))
	default:
		b := base64.StdEncoding
		return fmt.Sprintf("$6$%s$%s", b.EncodeToString(h.salt), b.EncodeToString(h.sum))
	}
}

// hashPrefixes are the prefixes of hashes, and the expected form of each hash.
var hashPrefixes = [...]struct {
	prefix, form string
	algorithm    Algorithm
}{
	{"$argon2id$", "$argon2id$v=19$m=KIB,t=PASSES,p=THREADS$SALT$HASH", Argon2id},
	{"$7$", "$7$ITERATIONS$SALT$HASH", PBKDF2},
	{"$6$", "$6$SALT$HASH", SHA512},
	{"PBKDF2$sha512$", "PBKDF2$sha512$ITERATIONS$SALT$HASH", PBKDF2},
	{goAuthSHA256, goAuthSHA256 + "ITERATIONS$SALT$HASH", PBKDF2},
}

const goAuthSHA256 = "PBKDF2$sha256$"

// ParseHash reads a hash in the format of a password file. Its error says what was expected.
func ParseHash(text string) (*Hash, error) {
	if groups := phcPBKDF2.FindStringSubmatch(text); groups != nil {
		return parsePHC(groups[1], groups[2], groups[3], groups[4])
	}
	for _, p := range hashPrefixes {
		rest, found := strings.CutPrefix(text, p.prefix)
		if !found {
			continue
		}
		fields := strings.Split(rest, "$")
		if len(fields) != strings.Count(p.form, "$")-1 {
			return nil, fmt.Errorf("expected %s", p.form)
		}
		h := &Hash{params: params{algorithm: p.algorithm}}
		if p.prefix[0] != '$' {
			h.goAuth = p.prefix
		}
		if err := h.parse(fields); err != nil {
			return nil, fmt.Errorf("expected %s, but %w", p.form, err)
		}
		return h, nil
	}
	return nil, unknownHashError(text)
}

// parse reads the fields after the algorithm's name. Dollar signs separate them in the file.
func (h *Hash) parse(fields []string) error {
	var err error
	encoding := base64.StdEncoding
	minLength, maxLength := sha512.Size, sha512.Size
	switch h.algorithm {
	case Argon2id:
		encoding = base64.RawStdEncoding
		minLength, maxLength = hasher.MinArgon2Key, hasher.MaxKey
		if err = h.parseArgon2(fields[0], fields[1]); err != nil {
			return err
		}
	case PBKDF2:
		if h.goAuth != "" {
			minLength, maxLength = hasher.MinPBKDF2Key, hasher.MaxKey
		}
		if h.iterations, err = number("ITERATIONS", fields[0], 1, maxIterations); err != nil {
			return err
		}
	default:
	}
	fields = fields[len(fields)-2:]
	h.salt, err = encoding.DecodeString(fields[0])
	if err != nil || len(h.salt) == 0 || len(h.salt) > maxSalt {
		return fmt.Errorf("SALT is not base64 of 1 to %d bytes", maxSalt)
	}
	h.sum, err = encoding.DecodeString(fields[1])
	h.length = len(h.sum)
	if err != nil || h.length < minLength || h.length > maxLength {
		if minLength == maxLength {
			return fmt.Errorf("HASH is not base64 of %d bytes", minLength)
		}
		return fmt.Errorf("HASH is not base64 of %d to %d bytes", minLength, maxLength)
	}
	if most := hasher.MaxIterations(h.length); h.algorithm == PBKDF2 && int(h.iterations) > most {
		return fmt.Errorf("ITERATIONS is above %d, the limit for a HASH of %d bytes",
			most, h.length)
	}
	return nil
}

// parseArgon2 reads the version and the parameters.
func (h *Hash) parseArgon2(version, parameters string) error {
	if version != "v="+strconv.Itoa(argon2Version) {
		return fmt.Errorf("the version is %q", version)
	}
	ps := strings.Split(parameters, ",")
	if len(ps) != 3 {
		return fmt.Errorf("the parameters are %q", parameters)
	}
	var values [3]uint32
	for i, p := range [3]struct {
		name     string
		min, max uint32
	}{{"m", 8, maxMemory}, {"t", 1, maxTime}, {"p", 1, 255}} {
		text, found := strings.CutPrefix(ps[i], p.name+"=")
		if !found {
			return fmt.Errorf("the parameters are %q", parameters)
		}
		var err error
		if values[i], err = number(p.name, text, p.min, p.max); err != nil {
			return err
		}
	}
	h.memory, h.iterations, h.threads = values[0], values[1], uint8(values[2])
	if h.memory < 8*uint32(h.threads) { // RFC 9106, 3.1
		return fmt.Errorf("m is less than 8 times p")
	}
	return nil
}

func number(name, text string, least, most uint32) (uint32, error) {
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil || n < uint64(least) || n > uint64(most) {
		return 0, fmt.Errorf("%s is %q, not %d to %d", name, text, least, most)
	}
	return uint32(n), nil
}
