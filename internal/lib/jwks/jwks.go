// Package jwks reads the keys for signatures from a JSON Web Key Set (RFC 7517).
//
// Each key is read by itself, so an odd one does not make the others unusable (RFC 7517, 5). The
// set is trusted because of where it comes from. Thumbprints and certificates add nothing to that,
// and are not checked: providers get them wrong in keys that work.
package jwks

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/MicahParks/jwkset"
)

const (
	// MaxBytes is the length of the longest set.
	MaxBytes = 1 << 20

	maxKeys    = 100  // that can be used
	maxNamed   = 5    // skipped keys that a report names
	minRSABits = 1024 // package rsa refuses smaller keys
)

// A Key verifies signatures.
type Key struct {
	ID        string // may be empty
	Algorithm string // empty allows every algorithm that fits the key
	Key       any    // a public key, or a secret as []byte
}

// A Set is the usable part of a JWKS.
type Set struct {
	Keys []Key
	// Skipped says which keys cannot be used, and why. It is empty if there are none.
	Skipped string
}

// Parse reads a JWKS. It is an error if no key can be used.
func Parse(text []byte) (Set, error) {
	if len(text) > MaxBytes {
		return Set{}, fmt.Errorf("expected a JWKS of at most %d bytes", MaxBytes)
	}
	var document struct{ Keys []json.RawMessage }
	if json.Unmarshal(bytes.TrimPrefix(text, []byte("\ufeff")), &document) != nil {
		return Set{}, errors.New("expected a JWKS: a JSON object with keys")
	}
	var s Set
	var reasons []string
	for i, member := range document.Keys {
		key, err := parseKey(member)
		if err == nil {
			s.Keys = append(s.Keys, key)
		} else if len(reasons) < maxNamed {
			reasons = append(reasons, fmt.Sprintf("key %d (kid %.64q) %v", i+1, key.ID, err))
		}
	}
	if n := len(document.Keys) - len(s.Keys); n > 0 {
		s.Skipped = fmt.Sprintf("skipped %d of %d keys: %s", n, len(document.Keys),
			strings.Join(reasons, "; "))
	}
	if len(s.Keys) == 0 || len(s.Keys) > maxKeys {
		text := fmt.Sprintf("expected a JWKS with 1 to %d keys for signatures, not %d; %s",
			maxKeys, len(s.Keys), s.Skipped)
		return Set{}, errors.New(strings.TrimSuffix(text, "; "))
	}
	return s, nil
}

// members are the members of a key that matter for verifying.
type members struct {
	Kid, Alg, Use, Kty, Crv string
	N, E, X, Y, K           string
	Operations              any `json:"key_ops"`
	Certificates            any `json:"x5c"`
}

var algorithms = strings.Fields("HS256 HS384 HS512 RS256 RS384 RS512 PS256 PS384 PS512 " +
	"ES256 ES384 ES512 EdDSA")

// parseKey returns the id of the key also with an error. The error continues a sentence about it.
func parseKey(text []byte) (Key, error) {
	var m members
	err := json.Unmarshal(text, &m)
	key := Key{ID: m.Kid, Algorithm: m.Alg}
	operations, _ := m.Operations.([]any)
	isForSignatures := len(operations) == 0 || slices.Contains(operations, "verify") ||
		slices.Contains(operations, "sign")
	switch {
	case err != nil:
		return key, errors.New("is not an object, or has a member of the wrong type")
	case m.Use != "" && m.Use != "sig", !isForSignatures:
		return key, errors.New("is not for signatures")
	case m.Alg != "" && !slices.Contains(algorithms, m.Alg):
		return key, fmt.Errorf("has the unsupported algorithm %.32q", m.Alg)
	}
	key.Key, err = m.material()
	if err != nil {
		return key, err
	}
	switch k := key.Key.(type) {
	case *rsa.PublicKey:
		if k.N.BitLen() < minRSABits {
			return key, fmt.Errorf("has fewer than %d bits", minRSABits)
		}
	case *ecdsa.PublicKey, ed25519.PublicKey, []byte:
	default:
		return key, errors.New("is not for signatures")
	}
	return key, nil
}

// toURLEncoding accepts the other alphabet of base64, which some providers use.
var toURLEncoding = strings.NewReplacer("+", "-", "/", "_", "=", "").Replace

// material returns the key itself. It comes from the certificate only if there is no other.
func (m *members) material() (any, error) {
	if chain, _ := m.Certificates.([]any); len(chain) > 0 && m.N+m.X+m.K == "" {
		der, _ := base64.StdEncoding.DecodeString(fmt.Sprint(chain[0])) // the next step fails then
		certificate, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, errors.New("has only a certificate, which is not valid")
		}
		return certificate.PublicKey, nil
	}
	if m.Kty == "oct" && strings.TrimSpace(toURLEncoding(m.K)) == "" {
		return nil, errors.New("is an empty secret")
	}
	jwk, err := jwkset.NewJWKFromMarshal(jwkset.JWKMarshal{
		KTY: jwkset.Kty(m.Kty), CRV: jwkset.Crv(m.Crv), N: toURLEncoding(m.N),
		E: toURLEncoding(m.E), X: toURLEncoding(m.X), Y: toURLEncoding(m.Y), K: toURLEncoding(m.K),
	}, jwkset.JWKReadOptions{Private: true, Validate: jwkset.JWKValidateOptions{SkipAll: true}})
	switch {
	case errors.Is(err, jwkset.ErrUnsupportedKey):
		return nil, fmt.Errorf("has the unsupported type %.32q", strings.TrimSpace(m.Kty+" "+m.Crv))
	case err != nil:
		return nil, fmt.Errorf("is not a valid key of the type %.32q", m.Kty)
	}
	return jwk.Key(), nil
}

// PublicJSON returns a JWKS with the public keys, for a library that refuses a set with an odd key.
func (s Set) PublicJSON() ([]byte, error) {
	var document jwkset.JWKSMarshal
	for _, k := range s.Keys {
		if _, isSecret := k.Key.([]byte); isSecret {
			continue
		}
		jwk, err := jwkset.NewJWKFromKey(k.Key, jwkset.JWKOptions{
			Metadata: jwkset.JWKMetadataOptions{KID: k.ID, ALG: jwkset.Alg(k.Algorithm)},
			Validate: jwkset.JWKValidateOptions{SkipAll: true},
		})
		if err != nil {
			return nil, fmt.Errorf("key %.64q: %w", k.ID, err)
		}
		document.Keys = append(document.Keys, jwk.MarshalPublic())
	}
	return json.Marshal(document)
}
