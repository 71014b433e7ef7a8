package registry

import (
	"crypto/rand"
	"errors"
	"strings"
	"sync"

	"github.com/uniomq/unio/internal/lib/keyring"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/store"
)

// keyService has the access keys.
type keyService struct {
	*environment
	principals *principalService

	// keyring encrypts the secrets of access keys.
	keyring *keyring.Ring
	// lockedKeys is the set of the ids of access keys whose secrets this node has failed to
	// decrypt.
	lockedKeys sync.Map
}

// CreateKey adds an access key. Its id ends with a dot and the tenant, if there is one.
func (r *keyService) CreateKey(c iot.Call, name string, admin bool) (id, secret string, _ error) {
	id = strings.TrimSuffix("UNIO"+rand.Text()[:16]+"."+c.Tenant, ".")
	secret = (rand.Text() + rand.Text())[:40]
	p := &Principal{Status: Active, Name: name, Admin: admin, Secret: secret}
	key, err := r.keyring.Key(c)
	if key != "" {
		p.Secret = ""
		p.EncryptedSecret, err = keyring.Seal(key, id, secret)
	}
	if err != nil {
		// A tenant does not get the cause, because it names files and nodes.
		if c.Tenant != "" {
			err = errors.New("ask the broker's operator")
		}
		return "", "", iot.Unavailable.Errorf(
			"the secret cannot be encrypted with the key in flow_key_file: %v", err)
	}
	return id, secret, r.principals.createPrincipal.Do(c, Key+id, p)
}

// TenantOfKey returns the tenant that the id of an access key names.
func TenantOfKey(id string) string {
	_, tenant, _ := strings.Cut(id, ".")
	return tenant
}

// SecretOf returns the secret of an access key.
func (r *keyService) SecretOf(c iot.Call, id string, p *Principal) (secret string, _ error) {
	if p.EncryptedSecret == nil {
		return p.Secret, nil
	}
	open := func() bool { return keyring.Open(r.keyring.All(), id, p.EncryptedSecret, &secret) }
	if !open() {
		// This node may have missed a new key, so it asks the others.
		_, _, err := r.keyring.Exchange(c)
		if !open() {
			r.lockedKeys.Store(id, true)
			if err != nil {
				return "", err
			}
			return "", ErrLocked
		}
	}
	r.lockedKeys.Delete(id)
	return secret, nil
}

// LockedKey reports whether a value of a store is an access key whose secret none of the keys
// decrypts, and returns its id.
func LockedKey(v *store.Value, keys []string) (id string, locked bool) {
	id, isKey := strings.CutPrefix(v.Key, Key)
	if !isKey {
		return "", false
	}
	p := Principals.Decode(TenantOfKey(id), v)
	return id, p != nil && p.EncryptedSecret != nil &&
		!keyring.Open(keys, id, p.EncryptedSecret, new(string))
}

// ErrLocked is the error for an access key whose secret cannot be decrypted.
var ErrLocked = errors.New("flow_key_file cannot decrypt the secret of the access key: restore " +
	"that file, or replace the access key")

// LockedKeyCount returns the number of access keys whose secrets this node has failed to decrypt.
func (r *keyService) LockedKeyCount() (n int) {
	for range r.lockedKeys.Range {
		n++
	}
	return n
}

// DeleteKey deletes an access key, disconnects its clients, and detaches its things.
func (r *keyService) DeleteKey(c iot.Call, id string) error {
	r.lockedKeys.Delete(id)
	return r.principals.deletePrincipal.Do(c, Key+id, true)
}
