package registry

import (
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

// The prefixes of the keys of principals.
const (
	// Certificate begins the key of a certificate.
	Certificate = "cert/"
	// Key begins the key of an access key.
	Key = "key/"
	// User begins the key of a user who logs in by any other backend. A user has a record only
	// while a policy or a thing is attached.
	User = "user/"
)

// The statuses of certificates.
const (
	Active   = "ACTIVE"
	Inactive = "INACTIVE"
	Revoked  = "REVOKED"
	Pending  = "PENDING_ACTIVATION"
)

const (
	// maxPolicies is the number of policies that can be attached to a principal or a group.
	maxPolicies = 10
	// maxThings is the number of things in the record of a principal. Only a certificate can have
	// more: see overflow.go.
	maxThings = 1000
)

// Principal is the stored form of an identity that logs in: a certificate, an access key or a user.
type Principal struct {
	// Status is Active, Inactive, Revoked or Pending. Access keys and users are always Active.
	Status string `json:"status"`
	// Created is when the principal was created, in seconds since 1970.
	Created int64 `json:"created"`
	// Policies has the sorted names of the attached policies.
	Policies []string `json:"policies,omitempty"`
	// Things has the sorted names of up to maxThings attached things.
	Things []string `json:"things,omitempty"`
	// OverflowCount is the number of further attached things, which are in the table overflow.
	OverflowCount int `json:"overflow,omitempty"`
	// Exclusive is true if Things has one thing, and no other may be attached. That thing is the
	// thing of the principal's clients, whatever their client ids are.
	Exclusive bool `json:"exclusive,omitempty"`

	// PEM is the certificate. It is empty for other principals.
	PEM string `json:"pem,omitempty"`
	// CA is the id of the registered CA that has signed the certificate. It may be empty.
	CA string `json:"ca,omitempty"`
	// SNIOnly is true for a certificate in the mode SNI_ONLY: one that was registered without a CA,
	// or with a CA in that mode.
	SNIOnly bool `json:"sniOnly,omitempty"`
	// TokenHash is the hash of the certificate's ownership token: a secret that a device gets with
	// a new certificate, and sends back to be provisioned. It is empty if the certificate has no
	// valid token.
	TokenHash string `json:"claim,omitempty"`
	// TokenUse is the provisioning request in which a device has proved that this new certificate
	// is its own. It is nil before the first such request.
	TokenUse *TokenUse `json:"use,omitempty"`

	// Name says what an access key is for. An operator chooses it.
	Name string `json:"name,omitempty"`
	// Admin is true for an access key that may do everything that no policy denies.
	Admin bool `json:"admin,omitempty"`
	// Secret is the secret of an access key in plain text. It is set only if the broker has no key
	// to encrypt it.
	Secret string `json:"secret,omitempty"`
	// EncryptedSecret is the encrypted secret of an access key. It is nil if Secret is set.
	EncryptedSecret []byte `json:"sealed,omitempty"`
}

// principalService has the transactions on a principal. Each runs on the node that owns the shard
// of the principal's key.
type principalService struct {
	*environment
	attachments *attachmentService

	// createPrincipal stores a new principal.
	createPrincipal shard.Change[*Principal]
	// setStatus changes the status of a certificate.
	setStatus shard.Change[string]
	// deletePrincipal deletes a principal. If its argument is true, attached policies do not
	// prevent that.
	deletePrincipal shard.Change[bool]
	// claimCertificate checks the secret token by which a device proves, during provisioning, that
	// a new certificate is its own. It also records the request that has used the token.
	claimCertificate *shard.Op[claimStep, *Principal]
	// tokenExpiry fires when the secret token expires that a device got with a new certificate for
	// provisioning. It deletes the certificate if provisioning has not finished, and otherwise only
	// the token.
	tokenExpiry *shard.Timer
}

func (r *principalService) registerPrincipalOps() {
	r.createPrincipal = shard.NewChange(r.shards, "create-principal", r.putPrincipal)
	r.setStatus = shard.NewChange(r.shards, "set-status", r.changeStatus)
	r.deletePrincipal = shard.NewChange(r.shards, "delete-principal", r.removePrincipal)
	r.registerClaimOps()
}

// purgePrincipals removes the principals of a tenant, and what belongs to their certificates.
func (r *principalService) purgePrincipals(c iot.Call) error {
	var failure iot.FirstError
	failure.Add(Principals.Purge(r.shards, c, nil))
	failure.Add(overflow.Purge(r.shards, c, nil))
	return failure.Err()
}

// putPrincipal is the function of the Op createPrincipal.
func (r *principalService) putPrincipal(tx *shard.Tx, p *Principal) error {
	if Principals.Get(tx) != nil {
		id := strings.TrimPrefix(tx.Key, Certificate)
		return &iot.Error{
			Kind: iot.Exists, Message: "the certificate is registered already",
			Details: iot.Object{"resourceId": id, "resourceArn": iot.ARN(tx.Key)},
		}
	}
	p.Created = tx.Now.Unix()
	if p.TokenHash != "" {
		r.tokenExpiry.Set(tx, p.Created+tokenLifetimeSeconds)
	}
	Principals.Put(tx, p)
	return nil
}

// changePrincipal applies change to the principal with the key of tx. It creates and deletes the
// record of a user as needed. Another principal that is missing is an error only with mustExist.
func changePrincipal(tx *shard.Tx, mustExist bool, change func(*Principal) error) error {
	p := Principals.Get(tx)
	isUser := strings.HasPrefix(tx.Key, User)
	switch {
	case p != nil:
	case isUser:
		p = &Principal{Status: Active, Created: tx.Now.Unix()}
	case mustExist:
		return iot.Missing("principal", tx.Key)
	default:
		return nil
	}
	err := change(p)
	Principals.Put(tx, p)
	if isUser && len(p.Policies)+len(p.Things) == 0 {
		Principals.Put(tx, nil)
	}
	return err
}

// removePrincipal is the function of the Op deletePrincipal.
func (r *principalService) removePrincipal(tx *shard.Tx, force bool) error {
	switch p := Principals.Get(tx); {
	case p == nil:
		return iot.Missing("principal", tx.Key)
	case p.PEM != "" && p.Status == Active:
		return iot.CertificateState.Errorf("the certificate must be deactivated first")
	case p.PEM != "" && len(p.Things) > 0:
		return iot.DeleteConflict.Errorf("it is attached to the thing %s", p.Things[0])
	case p.OverflowCount > 0:
		return iot.DeleteConflict.Errorf("it is attached to %d things", p.OverflowCount)
	case len(p.Policies) > 0 && !force:
		return iot.DeleteConflict.Errorf("it has the policy %s", p.Policies[0])
	default:
		r.deleteWithAttachments(tx, p)
		return nil
	}
}

// deleteWithAttachments deletes a principal, and detaches its policies and things.
func (r *principalService) deleteWithAttachments(tx *shard.Tx, p *Principal) {
	Principals.Put(tx, nil)
	for _, policy := range p.Policies {
		targets.Of(policy).Put(tx, nil)
	}
	// A pending certificate has no clients whose rights could change.
	if p.Status != Pending {
		r.announceChange.Add(tx, tx.Key)
	}
	if len(p.Things) > 0 {
		r.attachments.detachThings.Add(tx, p.Things)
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

// readPrincipal returns the record of a principal by its ARN or key. For a user without a record it
// returns an empty one.
func readPrincipal(s *shard.Service, c iot.Call, arn string) (*Principal, error) {
	key, err := principalKey(arn)
	if err != nil {
		return nil, err
	}
	p, err := Principals.Require(s, c, "principal", key)
	if iot.Is(err, iot.NotFound) && strings.HasPrefix(key, User) {
		return new(Principal), nil
	}
	return p, err
}

// changeStatus is the function of the Op setStatus. It also invalidates the ownership token.
func (r *principalService) changeStatus(tx *shard.Tx, status string) (err error) {
	if status != Active {
		r.announceChange.Add(tx, tx.Key)
	}
	change := func(p *Principal) error {
		if p.Status == Revoked && status != Revoked {
			return iot.CertificateState.Errorf("a revoked certificate stays revoked")
		}
		p.Status = status
		p.TokenHash = ""
		p.TokenUse = nil
		return nil
	}
	// A tenant that has no room left must still be able to lock a device out.
	tx.IgnoringLimits(func() { err = changePrincipal(tx, true, change) })
	return err
}
