package registry

import (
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

	PEM   string `json:"pem,omitempty"`
	Claim string `json:"claim,omitempty"` // the hash of an ownership token
	Use   *Use   `json:"use,omitempty"`   // of that token

	Name   string `json:"name,omitempty"`
	Admin  bool   `json:"admin,omitempty"`  // it needs no policy
	Secret string `json:"secret,omitempty"` // only without a key to seal it
	Sealed []byte `json:"sealed,omitempty"`
}

type principalOps struct {
	createPrincipal shard.Change[*Principal]
	setStatus       shard.Change[string]
	deletePrincipal shard.Change[bool]
	attachmentOps
	claim     *shard.Op[claim, *Principal]
	unclaimed *shard.Timer
}

func (r *Registry) addPrincipals() {
	r.createPrincipal = shard.NewChange(r.s, "create-principal", r.putPrincipal)
	r.setStatus = shard.NewChange(r.s, "set-status", r.changeStatus)
	r.deletePrincipal = shard.NewChange(r.s, "delete-principal", r.removePrincipal)
	r.addAttachments()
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

// changePrincipal changes the principal of tx. Unless needed, it may be missing.
func changePrincipal(tx *shard.Tx, needed bool, change func(*Principal) error) error {
	p, isUser := Principals.Get(tx), strings.HasPrefix(tx.Key, User)
	switch {
	case p != nil:
	case isUser:
		p = &Principal{Status: Active, Created: tx.Now.Unix()}
	case needed:
		return iot.Missing("principal", tx.Key)
	default:
		return nil
	}
	err := change(p)
	if Principals.Put(tx, p); isUser && len(p.Policies)+len(p.Things) == 0 {
		Principals.Put(tx, nil)
	}
	return err
}

func (r *Registry) removePrincipal(tx *shard.Tx, force bool) error {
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
		r.drop(tx, p)
		return nil
	}
}

// drop deletes a principal with its attachments.
func (r *Registry) drop(tx *shard.Tx, p *Principal) {
	Principals.Put(tx, nil)
	for _, policy := range p.Policies {
		targets.Of(policy).Put(tx, nil)
	}
	if p.Status != Pending { // otherwise it has no clients
		r.announce.Add(tx, tx.Key)
	}
	if len(p.Things) > 0 {
		r.detachAll.Add(tx, p.Things)
	}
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
