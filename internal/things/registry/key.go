package registry

import (
	"cmp"
	"crypto/rand"
	"errors"
	"strings"

	"github.com/uniomq/unio/internal/lib/keyring"
	"github.com/uniomq/unio/internal/things/iot"
)

// CreateKey adds an access key. Its id ends with a dot and the tenant, if there is one.
func (r *Registry) CreateKey(c iot.Call, name string, admin bool) (id, secret string, _ error) {
	id = strings.TrimSuffix("UNIO"+rand.Text()[:16]+"."+c.Tenant, ".")
	secret = (rand.Text() + rand.Text())[:40]
	p := &Principal{Status: Active, Name: name, Admin: admin, Secret: secret}
	key, err := r.keys.Key(c)
	if key != "" {
		p.Secret = ""
		p.Sealed, err = keyring.Seal(key, id, secret)
	}
	if err != nil {
		if c.Tenant != "" { // the cause names files and nodes
			err = errors.New("ask the broker's operator")
		}
		return "", "", iot.Unavailable.Errorf(
			"the secret cannot be encrypted with the key in flow_key_file: %v", err)
	}
	return id, secret, r.createPrincipal.Do(c, Key+id, p)
}

// TenantOfKey returns the tenant that the id of an access key names.
func TenantOfKey(id string) string {
	_, tenant, _ := strings.Cut(id, ".")
	return tenant
}

// SecretOf returns the secret of an access key.
func (r *Registry) SecretOf(c iot.Call, id string, p *Principal) (secret string, _ error) {
	if p.Sealed == nil {
		return p.Secret, nil
	}
	open := func() bool { return keyring.Open(r.keys.All(), id, p.Sealed, &secret) }
	if !open() {
		_, _, err := r.keys.Exchange(c) // this node may have missed a new key
		if !open() {
			r.locked.Store(id, true)
			return "", cmp.Or(err, ErrLocked)
		}
	}
	r.locked.Delete(id)
	return secret, nil
}

// ErrLocked is about an access key whose secret is lost.
var ErrLocked = errors.New("flow_key_file cannot decrypt the secret of the access key: restore " +
	"that file, or replace the access key")

// Locked returns how many access keys have failed on this node for lack of their secrets.
func (r *Registry) Locked() (n int) {
	for range r.locked.Range {
		n++
	}
	return n
}

// DeleteKey deletes an access key, disconnects its clients, and detaches its things.
func (r *Registry) DeleteKey(c iot.Call, id string) error {
	r.locked.Delete(id)
	return r.deletePrincipal.Do(c, Key+id, true)
}
