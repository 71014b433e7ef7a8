package registry

import (
	"cmp"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

// The prefixes of the keys of principals.
const (
	Certificate = "cert/"
	Key         = "key/"  // an access key
	User        = "user/" // of any other login; it has a record only while something is attached
)

// The statuses of certificates.
const (
	Active   = "ACTIVE"
	Inactive = "INACTIVE"
	Revoked  = "REVOKED"
	Pending  = "PENDING_ACTIVATION"
)

const (
	maxPolicies = 10   // of a principal or a group
	maxThings   = 1000 // of a principal
)

// Principal is the record of something that logs in.
type Principal struct {
	Status   string   `json:"status"`
	Created  int64    `json:"created"`
	Policies []string `json:"policies,omitempty"`
	Things   []string `json:"things,omitempty"`

	PEM     string `json:"pem,omitempty"`
	Claim   string `json:"claim,omitempty"`   // the hash of an ownership token
	Claimed bool   `json:"claimed,omitempty"` // that token is used

	Name   string `json:"name,omitempty"`
	Admin  bool   `json:"admin,omitempty"`  // it needs no policy
	Secret string `json:"secret,omitempty"` // only without a key to seal it
	Sealed []byte `json:"sealed,omitempty"`
}

type principalOps struct {
	createPrincipal shard.Change[*Principal]
	setStatus       shard.Change[string]
	deletePrincipal shard.Change[bool]
	linkThing       shard.Change[link] // to a principal
	linkPrincipal   shard.Change[link] // to a thing
	claim           *shard.Op[claim, *Principal]
	unclaimed       *shard.Timer
}

func (r *Registry) addPrincipals() {
	r.createPrincipal = shard.NewChange(r.s, "create-principal", r.putPrincipal)
	r.setStatus = shard.NewChange(r.s, "set-status", setStatus)
	r.deletePrincipal = shard.NewChange(r.s, "delete-principal", deletePrincipal)
	r.linkThing = shard.NewChange(r.s, "link-thing", func(tx *shard.Tx, l link) error {
		_, err := changePrincipal(tx, l.Add, func(p *Principal) error {
			return l.apply(&p.Things, maxThings, "things of a principal")
		})
		return err
	})
	r.linkPrincipal = shard.NewChange(r.s, "link-principal", func(tx *shard.Tx, l link) error {
		t := Things.Get(tx)
		if t == nil && !l.Add {
			return nil
		} else if t == nil {
			return iot.Missing("thing", tx.Key)
		}
		err := l.apply(&t.Principals, maxPrincipals, "principals of a thing")
		Things.Put(tx, t)
		return err
	})
	r.addClaims()
}

func (r *Registry) putPrincipal(tx *shard.Tx, p *Principal) error {
	if Principals.Get(tx) != nil {
		id := strings.TrimPrefix(tx.Key, Certificate)
		return &iot.Error{
			Kind: iot.Exists, Message: "the certificate is registered already",
			Details: iot.Object{"resourceId": id, "resourceArn": iot.ARN(tx.Key)},
		}
	}
	if p.Created = tx.Now.Unix(); p.Claim != "" {
		r.unclaimed.Set(tx, p.Created+claimTime)
	}
	Principals.Put(tx, p)
	return nil
}

// changePrincipal reports whether the principal may have clients. Unless needed, it may be missing.
func changePrincipal(tx *shard.Tx, needed bool, change func(*Principal) error) (bool, error) {
	p, isUser := Principals.Get(tx), strings.HasPrefix(tx.Key, User)
	switch {
	case p != nil:
	case isUser:
		p = &Principal{Status: Active, Created: tx.Now.Unix()}
	case needed:
		return false, iot.Missing("principal", tx.Key)
	default:
		return false, nil
	}
	err := change(p)
	if Principals.Put(tx, p); isUser && len(p.Policies)+len(p.Things) == 0 {
		Principals.Put(tx, nil)
	}
	return p.Status == Active, err
}

func deletePrincipal(tx *shard.Tx, force bool) error {
	switch p := Principals.Get(tx); {
	case p == nil:
		return iot.Missing("principal", tx.Key)
	case p.PEM != "" && p.Status == Active:
		return iot.CertificateState.Errorf("the certificate must be deactivated first")
	case p.PEM != "" && len(p.Things) > 0:
		return iot.DeleteConflict.Errorf("it is attached to the thing %s", p.Things[0])
	case len(p.Policies) > 0 && !force:
		return iot.DeleteConflict.Errorf("it has the policy %s", p.Policies[0])
	default:
		Principals.Put(tx, nil)
		for _, policy := range p.Policies {
			targets.Of(policy).Put(tx, nil)
		}
		return nil
	}
}

func (r *Registry) remove(c iot.Call, key string, force bool) error {
	err := r.deletePrincipal.Do(c, key, force)
	if err != nil && !iot.Is(err, iot.NotFound) { // an earlier request may have failed below
		return err
	}
	return cmp.Or(r.Changed(c, key), err)
}

// principalKey returns the key of a principal, from itself or from its ARN.
func principalKey(text string) (string, error) {
	key := iot.Resource(text)
	for _, prefix := range []string{Certificate, Key, User} {
		if strings.HasPrefix(key, prefix) && len(key) > len(prefix) && len(key) <= 512 {
			return key, nil
		}
	}
	return "", iot.InvalidRequest.Errorf("expected the ARN of a certificate, key/ID or user/NAME, "+
		"not %.140q", text)
}

// Attachment is the input of AttachThingPrincipal and DetachThingPrincipal.
type Attachment struct {
	ThingName
	Principal string `json:"principal"`
}

// AttachThingPrincipal lets the policies of a principal refer to a thing.
func (r *Registry) AttachThingPrincipal(c iot.Call, in *Attachment) (iot.Object, error) {
	key, err := principalKey(in.Principal)
	if err == nil {
		_, err = Things.Need(r.s, c, "thing", in.Name)
	}
	if err == nil {
		err = r.linkThing.Do(c, key, link{in.Name, true})
	}
	if err != nil {
		return nil, err
	}
	if err = r.linkPrincipal.Do(c, in.Name, link{key, true}); err == nil {
		return nil, cmp.Or(r.Changed(c, "thing/"+in.Name),
			r.linkThing.Do(c, key, link{in.Name, true})) // a detachment may have removed it
	} else if !iot.Is(err, iot.Unavailable) {
		_ = r.linkThing.Do(c, key, link{Name: in.Name}) // what is left counts for nothing
	}
	return nil, err
}

// DetachThingPrincipal succeeds if they are not attached.
func (r *Registry) DetachThingPrincipal(c iot.Call, in *Attachment) (iot.Object, error) {
	key, err := principalKey(in.Principal)
	if err == nil {
		err = r.linkPrincipal.Do(c, in.Name, link{Name: key})
	}
	if err != nil {
		return nil, err
	}
	err = cmp.Or(r.Changed(c, "thing/"+in.Name), r.linkThing.Do(c, key, link{Name: in.Name}))
	t, failed := Things.Read(r.s, c, in.Name)
	if t != nil && slices.Contains(t.Principals, key) { // it is attached again
		failed = r.linkThing.Do(c, key, link{in.Name, true})
	}
	return nil, cmp.Or(err, failed)
}

// ListThingPrincipals returns their ARNs.
func (r *Registry) ListThingPrincipals(c iot.Call, in *ThingPage) (iot.Object, error) {
	t, err := Things.Need(r.s, c, "thing", in.Name)
	if err != nil {
		return nil, err
	}
	page, next := Slice(t.Principals, in.Page)
	return iot.Object{"principals": iot.Map(page, iot.ARN)}.With("nextToken", next), nil
}

// PrincipalPage is the input of ListPrincipalThings.
type PrincipalPage struct {
	iot.Page
	Principal string `json:"principal"`
}

// ListPrincipalThings returns their names.
func (r *Registry) ListPrincipalThings(c iot.Call, in *PrincipalPage) (iot.Object, error) {
	p, err := r.principal(c, in.Principal)
	if err != nil {
		return nil, err
	}
	page, next := Slice(p.Things, in.Page)
	return iot.Object{"things": page}.With("nextToken", next), nil
}

// principal returns a principal by its ARN. Every user exists.
func (r *Registry) principal(c iot.Call, arn string) (*Principal, error) {
	key, err := principalKey(arn)
	if err != nil {
		return nil, err
	}
	p, err := Principals.Need(r.s, c, "principal", key)
	if iot.Is(err, iot.NotFound) && strings.HasPrefix(key, User) {
		return new(Principal), nil
	}
	return p, err
}
