package scram

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/xdg-go/scram"

	"github.com/uniomq/unio/config/mistake"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/files"
)

// The iterations of PBKDF2, which the client computes. RFC 7677, 4 requires at least 4096.
const (
	minIterations     = 4096
	maxIterations     = 10_000_000
	DefaultIterations = 10_000
)

const saltLength = 16 // bytes, for new credentials

// methods are the supported authentication methods.
var methods = []struct {
	name   string // in the AUTH packet
	prefix string // in the credentials file
	hash   scram.HashGeneratorFcn
	length int // length of a key, in bytes
}{
	{"SCRAM-SHA-256", "$scram-sha-256$", scram.SHA256, 32},
	{"SCRAM-SHA-512", "$scram-sha-512$", scram.SHA512, 64},
}

// Credentials are the credentials of one user, one entry for each element of methods.
type Credentials []scram.StoredCredentials

// NewCredentials makes credentials from a password. The password is normalized as RFC 4013
// requires.
func NewCredentials(iterations int, password []byte) (Credentials, error) {
	if iterations < minIterations || iterations > maxIterations {
		return nil, fmt.Errorf("expected %d to %d iterations, not %d",
			minIterations, maxIterations, iterations)
	}
	var all Credentials
	for _, m := range methods {
		client, err := m.hash.NewClient("user", string(password), "")
		if err != nil || len(password) == 0 || bytes.IndexByte(password, 0) >= 0 {
			return nil, errors.New("expected a password of printable characters that were known to Unicode 3.2 (RFC 4013)")
		}
		salt := make([]byte, saltLength)
		_, _ = rand.Read(salt) // it never fails, see crypto/rand
		stored, err := client.GetStoredCredentialsWithError(scram.KeyFactors{
			Salt: string(salt), Iters: iterations,
		})
		if err != nil {
			return nil, err
		}
		all = append(all, stored)
	}
	return all, nil
}

// String returns the credentials in the format of the file.
func (c Credentials) String() string {
	texts := make([]string, len(c))
	for i, s := range c {
		b := base64.StdEncoding
		texts[i] = fmt.Sprintf("%s%d$%s$%s$%s", methods[i].prefix, s.Iters,
			b.EncodeToString([]byte(s.Salt)), b.EncodeToString(s.StoredKey),
			b.EncodeToString(s.ServerKey))
	}
	return strings.Join(texts, " ")
}

// parseCredentials parses the format that String returns.
func parseCredentials(text string) (Credentials, error) {
	fields := strings.Fields(text)
	if len(fields) != len(methods) {
		return nil,
			errors.New("expected two entries of credentials, as unio passwd -H scram writes them")
	}
	all := make(Credentials, len(methods))
	for i, m := range methods {
		rest, found := strings.CutPrefix(fields[i], m.prefix)
		parts := strings.Split(rest, "$")
		if !found || len(parts) != 4 {
			return nil, fmt.Errorf("expected %sITERATIONS$SALT$STOREDKEY$SERVERKEY", m.prefix)
		}
		n, err := strconv.Atoi(parts[0])
		if err != nil || n < minIterations || n > maxIterations {
			return nil, fmt.Errorf("expected %d to %d iterations in %s",
				minIterations, maxIterations, m.prefix)
		}
		var values [3][]byte
		for j, part := range parts[1:] {
			v, err := base64.StdEncoding.DecodeString(part)
			if err != nil || len(v) == 0 || j > 0 && len(v) != m.length {
				return nil, fmt.Errorf("expected SALT and keys of %d bytes in base64 in %s",
					m.length, m.prefix)
			}
			values[j] = v
		}
		all[i] = scram.StoredCredentials{
			KeyFactors: scram.KeyFactors{Salt: string(values[0]), Iters: n}, StoredKey: values[1],
			ServerKey: values[2],
		}
	}
	return all, nil
}

// secretPrefix begins the line with the file's secret. Programs that do not know this line treat it
// as a comment. The secret follows in base64; it has secretLength bytes. The salts of unknown users
// are derived from it.
const (
	secretPrefix = "#unknown-users "
	secretLength = 32
)

// AddSecret adds a secret for the salts of unknown users, if the file has none. With the secret,
// the salt of an unknown user does not change when other users are added or removed. The salts of
// known users do not change then, either.
func AddSecret(e *auth.Editor) {
	secret := make([]byte, secretLength)
	_, _ = rand.Read(secret)
	e.AddComment(secretPrefix, base64.StdEncoding.EncodeToString(secret))
}

// File holds the users of a credentials file. It does not change.
type File struct {
	users      map[string]Credentials
	key        []byte // for the salts of unknown users
	stable     bool   // whether key is the secret from the file
	iterations int    // for unknown users: the iterations of the first user in the file
}

// Load reads a credentials file. Its error is a mistake.Errors with all mistakes of the file.
func Load(path string) (*File, error) {
	text, err := files.Read(path, files.MaxUsers)
	if err != nil {
		return nil, mistake.Errors{
			{File: path, Msg: "the file of credentials cannot be read: " + err.Error()},
		}
	}
	return parse(path, string(text))
}

func parse(path, text string) (*File, error) {
	f := &File{users: map[string]Credentials{}, iterations: DefaultIterations}
	var mistakes mistake.Errors
	n := 0
	for line := range strings.Lines(text) {
		if n++; mistakes.Full(path, n) {
			break
		}
		line = strings.TrimSpace(line)
		wrong := func(format string, args ...any) {
			mistakes = append(mistakes,
				&mistake.Error{File: path, Line: n, Msg: fmt.Sprintf(format, args...)})
		}
		if text, found := strings.CutPrefix(line, secretPrefix); found && !f.stable {
			if f.key, f.stable = parseSecret(text); !f.stable {
				wrong("expected %sand %d bytes in base64", secretPrefix, secretLength)
			}
		}
		if line == "" || line[0] == '#' {
			continue
		}
		user, rest, found := strings.Cut(line, ":")
		if user = strings.TrimSpace(user); !found || auth.CheckName(user) != nil {
			wrong("expected USER:CREDENTIALS")
			continue
		}
		c, err := parseCredentials(rest)
		switch {
		case err != nil:
			wrong("user %q: %v", user, err)
		case f.users[user] != nil:
			wrong("user %q is there twice", user)
		default:
			if len(f.users) == 0 {
				f.iterations = c[0].Iters
			}
			f.users[user] = c
		}
	}
	if len(mistakes) > 0 {
		return nil, mistakes
	}
	f.prepareDecoys()
	return f, nil
}

func parseSecret(text string) (secret []byte, ok bool) {
	secret, err := base64.StdEncoding.DecodeString(text)
	return secret, err == nil && len(secret) == secretLength
}

// Warnings returns what may surprise the operator.
func (f *File) Warnings() []string {
	if f.stable || len(f.users) == 0 {
		return nil
	}
	return []string{"strangers can find out which users exist, because the salts of unknown " +
		"users change with the file: `unio passwd -H scram` adds a secret that prevents this"}
}

// prepareDecoys prepares the answers for unknown users, which must look like those for known users.
// The salt of an unknown user must be the same each time. If the file has no secret, the key is a
// hash of all users, so the salts stay the same until the file changes.
func (f *File) prepareDecoys() {
	if f.stable {
		return
	}
	var lines []string
	for user, c := range f.users {
		lines = append(lines, user+":"+c.String())
	}
	slices.Sort(lines)
	sum := sha256.Sum256([]byte(strings.Join(lines, "\n")))
	f.key = sum[:]
}

// find returns the credentials of a user for the method with this index. It also reports whether
// the user exists.
func (f *File) find(user string, method int) (scram.StoredCredentials, bool) {
	if c := f.users[user]; c != nil {
		return c[method], true
	}
	m := hmac.New(sha256.New, f.key)
	m.Write([]byte(methods[method].name + ":" + user))
	never := make([]byte, methods[method].length)
	_, _ = rand.Read(never)
	return scram.StoredCredentials{
		KeyFactors: scram.KeyFactors{Salt: string(m.Sum(nil)[:saltLength]), Iters: f.iterations},
		StoredKey:  never, ServerKey: never,
	}, false
}
