package psk

import (
	"crypto/sha256"
	"crypto/sha512"
	"hash"
	"slices"
	"strings"
)

// version12 is the number of TLS 1.2, the only supported version.
const version12 = 0x0303

// Suite is the number of a cipher suite.
type Suite uint16

// The cipher suites of this package.
const (
	PSKWithAES128GCM Suite = 0x00A8 // TLS_PSK_WITH_AES_128_GCM_SHA256, RFC 5487
	PSKWithAES256GCM Suite = 0x00A9 // TLS_PSK_WITH_AES_256_GCM_SHA384, RFC 5487
	PSKWithChaCha20  Suite = 0xCCAB // TLS_PSK_WITH_CHACHA20_POLY1305_SHA256, RFC 7905
	// TLS_PSK_WITH_AES_128_CBC_SHA256, RFC 5487; with encrypt-then-MAC
	PSKWithAES128CBC      Suite = 0x00AE
	ECDHEPSKWithAES128GCM Suite = 0xD001 // TLS_ECDHE_PSK_WITH_AES_128_GCM_SHA256, RFC 8442
	ECDHEPSKWithAES256GCM Suite = 0xD002 // TLS_ECDHE_PSK_WITH_AES_256_GCM_SHA384, RFC 8442
	ECDHEPSKWithChaCha20  Suite = 0xCCAC // TLS_ECDHE_PSK_WITH_CHACHA20_POLY1305_SHA256, RFC 7905
	// TLS_ECDHE_PSK_WITH_AES_128_CBC_SHA256, RFC 5489; with encrypt-then-MAC
	ECDHEPSKWithAES128CBC   Suite = 0xC037
	suiteEmptyRenegotiation Suite = 0x00FF // TLS_EMPTY_RENEGOTIATION_INFO_SCSV, RFC 5746
	suiteFallback           Suite = 0x5600 // TLS_FALLBACK_SCSV, RFC 7507
)

// suite has the properties of a cipher suite. The PRF of all suites uses SHA-256 or SHA-384.
type suite struct {
	id       Suite
	openssl  string // the name in OpenSSL
	standard string // the name in the RFC
	ecdhe    bool
	hash     func() hash.Hash
	macLen   int // 0 except for CBC
	keyLen   int
	ivLen    int // length of the part of the nonce that comes from the key block
	protect  func(mac, key, iv []byte) protector
}

func (s *suite) cbc() bool { return s.macLen > 0 }

// suites are in a server's order of preference. Suites with forward secrecy come first: with them,
// old recordings stay secret even if a key becomes known. Within both groups AEAD comes before CBC.
var suites = []*suite{
	{
		ECDHEPSKWithAES128GCM, "ECDHE-PSK-AES128-GCM-SHA256",
		"TLS_ECDHE_PSK_WITH_AES_128_GCM_SHA256", true, sha256.New, 0, 16, 4, newGCM,
	},
	{
		ECDHEPSKWithAES256GCM, "ECDHE-PSK-AES256-GCM-SHA384",
		"TLS_ECDHE_PSK_WITH_AES_256_GCM_SHA384", true, sha512.New384, 0, 32, 4, newGCM,
	},
	{
		ECDHEPSKWithChaCha20, "ECDHE-PSK-CHACHA20-POLY1305",
		"TLS_ECDHE_PSK_WITH_CHACHA20_POLY1305_SHA256", true, sha256.New, 0, 32, 12, newChaCha20,
	},
	{
		ECDHEPSKWithAES128CBC, "ECDHE-PSK-AES128-CBC-SHA256",
		"TLS_ECDHE_PSK_WITH_AES_128_CBC_SHA256", true, sha256.New, 32, 16, 0, newCBC,
	},
	{
		PSKWithAES128GCM, "PSK-AES128-GCM-SHA256", "TLS_PSK_WITH_AES_128_GCM_SHA256", false,
		sha256.New, 0, 16, 4, newGCM,
	},
	{
		PSKWithAES256GCM, "PSK-AES256-GCM-SHA384", "TLS_PSK_WITH_AES_256_GCM_SHA384", false,
		sha512.New384, 0, 32, 4, newGCM,
	},
	{
		PSKWithChaCha20, "PSK-CHACHA20-POLY1305", "TLS_PSK_WITH_CHACHA20_POLY1305_SHA256", false,
		sha256.New, 0, 32, 12, newChaCha20,
	},
	{
		PSKWithAES128CBC, "PSK-AES128-CBC-SHA256", "TLS_PSK_WITH_AES_128_CBC_SHA256", false,
		sha256.New, 32, 16, 0, newCBC,
	},
}

func suiteOf(id Suite) *suite {
	for _, s := range suites {
		if s.id == id {
			return s
		}
	}
	return nil
}

// String returns the name of the suite in OpenSSL.
func (id Suite) String() string {
	if s := suiteOf(id); s != nil {
		return s.openssl
	}
	return "unknown"
}

// AllSuites returns all suites of this package, the preferred one first.
func AllSuites() []Suite {
	all := make([]Suite, len(suites))
	for i, s := range suites {
		all[i] = s.id
	}
	return all
}

// ParseSuites reads a list of cipher suites in the format of the option ciphers in mosquitto.conf.
// The list has the names of suites in OpenSSL or in the RFCs, separated by colons, commas or
// spaces. It may also have OpenSSL's words for groups of suites. A "-" or "!" before a name removes
// suites; after "!" they cannot be added again. known are the suites that remain, in the order of
// the list. unknown are the names that are not known and have no effect, because OpenSSL has more
// suites and more words.
func ParseSuites(list string) (known []Suite, unknown []string) {
	banned := map[Suite]bool{}
	for _, name := range strings.FieldsFunc(strings.ReplaceAll(list, "@", ":@"), func(r rune) bool {
		return strings.ContainsRune(":, ;\t", r)
	}) {
		if strings.HasPrefix(name, "@") ||
			slices.Contains(emptyKeywords, strings.TrimLeft(name, "!-+")) {
			// @ changes the order, which is fixed here; the words stand for groups without any of
			// these suites
			continue
		}
		ids := suitesOf(strings.TrimLeft(name, "!-+"))
		switch {
		case ids == nil:
			unknown = append(unknown, name)
		case name[0] == '+': // would only move suites to the end
		case name[0] == '!' || name[0] == '-':
			known = slices.DeleteFunc(known, func(id Suite) bool {
				return slices.Contains(ids, id)
			})
			for _, id := range ids {
				banned[id] = banned[id] || name[0] == '!'
			}
		default:
			for _, id := range ids {
				if !banned[id] && !slices.Contains(known, id) {
					known = append(known, id)
				}
			}
		}
	}
	return known, unknown
}

// emptyKeywords are OpenSSL's words for groups that contain no suite of this package.
var emptyKeywords = []string{
	"aNULL", "eNULL", "NULL", "ADH", "AECDH", "LOW", "MEDIUM", "EXP", "EXPORT", "RC4", "RC2", "DES",
	"3DES", "IDEA", "SEED", "MD5", "SRP", "DSS", "aDSS", "CAMELLIA", "ARIA", "AESCCM", "RSA",
	"aRSA", "kRSA", "ECDSA", "aECDSA", "DH", "DHE", "EDH", "kDHE", "kDHEPSK", "kRSAPSK", "SSLv3",
	"TLSv1", "SHA", "SHA1",
}

// suitesOf returns the suites that a name or a word of OpenSSL stands for; nil if the name is
// unknown.
func suitesOf(name string) []Suite {
	is := func(s *suite) bool { return name == s.openssl || name == s.standard }
	switch name {
	case "PSK", "aPSK", "ALL", "HIGH", "DEFAULT", "TLSv1.2":
		is = func(*suite) bool { return true }
	case "kPSK":
		is = func(s *suite) bool { return !s.ecdhe }
	case "kECDHEPSK", "ECDHE", "EECDH", "kECDHE", "kEECDH":
		is = func(s *suite) bool { return s.ecdhe }
	case "AES", "AES128", "AES256", "CHACHA20":
		is = func(s *suite) bool { return strings.Contains(s.openssl, name) }
	case "AESGCM":
		is = func(s *suite) bool { return strings.Contains(s.openssl, "GCM") }
	}
	var ids []Suite
	for _, s := range suites {
		if is(s) {
			ids = append(ids, s.id)
		}
	}
	return ids
}

// choose returns the suites with the given ids, or all suites if there are no ids. The second
// result is false if an id is unknown.
func choose(ids []Suite) ([]*suite, bool) {
	if len(ids) == 0 {
		return suites, true
	}
	var chosen []*suite
	for _, id := range ids {
		s := suiteOf(id)
		if s == nil {
			return nil, false
		}
		chosen = append(chosen, s)
	}
	return chosen, true
}
