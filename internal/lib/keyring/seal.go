package keyring

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/json"
	"slices"
)

func cipherOf(key string) (cipher.AEAD, error) {
	secret, err := hkdf.Key(sha256.New, []byte(key), nil, "unio connectors", 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(secret)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// Seal returns the JSON of a secret in AES-256-GCM, after its nonce. name is the additional data.
func Seal(key, name string, secret any) ([]byte, error) {
	c, err := cipherOf(key)
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(secret)
	return c.Seal(nil, nil, text, []byte(name)), err
}

// Open reverses Seal. It reports whether one of the keys fits.
func Open(keys []string, name string, sealed []byte, to any) bool {
	return slices.ContainsFunc(keys, func(key string) bool {
		c, err := cipherOf(key)
		if err != nil {
			return false
		}
		text, err := c.Open(nil, nil, sealed, []byte(name))
		return err == nil && json.Unmarshal(text, to) == nil
	})
}
