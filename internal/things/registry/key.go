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
	if keyring.Open(r.keys.All(), id, p.Sealed, &secret) {
		return secret, nil
	}
	_, _, err := r.keys.Exchange(c) // this node may have missed a new key
	if keyring.Open(r.keys.All(), id, p.Sealed, &secret) {
		return secret, nil
	}
	return "", errors.Join(errors.New("flow_key_file cannot decrypt the secret of the access key "+
		id+": restore that file, or create a new access key"), err)
}

// DeleteKey deletes an access key, disconnects its clients, and detaches its things.
func (r *Registry) DeleteKey(c iot.Call, id string) error {
	p, err := Principals.Read(r.s, c, Key+id)
	if err = cmp.Or(err, r.remove(c, Key+id, true)); p == nil {
		return err
	}
	_, detaching := r.linkPrincipal.DoAll(c, p.Things, link{Name: Key + id})
	return cmp.Or(err, detaching)
}
