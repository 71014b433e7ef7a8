package registry

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

// tokenLifetimeSeconds is how long an ownership token is valid.
const tokenLifetimeSeconds = 60 * 60

// TokenUse records the provisioning request in which a device has used its ownership token, the
// secret that it got with its new certificate. It is kept until the token expires.
type TokenUse struct {
	// Thing is the name of the thing that the request registers. It is empty if the template has no
	// thing.
	Thing string `json:"thing,omitempty"`
	// RequestDigest is a hash of the request's template name and parameters, by which a repetition
	// is recognized.
	RequestDigest string `json:"request"`
	// Response is the response for the device. It is nil until the request has succeeded.
	Response iot.Object `json:"response,omitempty"`
}

// claimStep asks for a check of an ownership token, the secret by which a device proves during
// provisioning that a new certificate is its own. It travels between nodes as JSON, so the names of
// its fields must stay.
type claimStep struct {
	// Hash is the hash of the ownership token that the device has sent.
	Hash string
	// Status is the status that the certificate gets instead of Pending once provisioning has
	// succeeded, which is when Use has a response. Before that it may be empty.
	Status string
	// Use is the provisioning request to store as the token's use. If it is nil, the token is only
	// checked.
	Use *TokenUse
}

func hashToken(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:])
}

// IsProvisioned reports whether the token is used up.
func (p *Principal) IsProvisioned() bool { return p.TokenUse != nil && p.TokenUse.Response != nil }

// mayProvision reports whether the token may be used for a request. An earlier request may have
// been applied in part, so only that one can be repeated.
func (p *Principal) mayProvision(u *TokenUse) bool {
	first := cmp.Or(p.TokenUse, u)
	return first.RequestDigest == u.RequestDigest && first.Thing == u.Thing &&
		(u.Thing == "" || len(p.Things) == 0 || slices.Contains(p.Things, u.Thing))
}

func (r *principalService) registerClaimOps() {
	r.claimCertificate = shard.NewOp(r.shards, "claim",
		func(tx *shard.Tx, in claimStep) (*Principal, error) {
			p := Principals.Get(tx)
			switch {
			case p == nil || p.TokenHash != in.Hash ||
				p.Created+tokenLifetimeSeconds <= tx.Now.Unix():
				return nil, iot.BadToken.Errorf("the ownership token is unknown, or has expired")
			case in.Use == nil || p.IsProvisioned():
				return p, nil
			case !p.mayProvision(in.Use):
				return nil, iot.BadToken.Errorf(
					"the ownership token was used for another thing or request: get a new certificate")
			}
			p.TokenUse = in.Use
			if p.IsProvisioned() && p.Status == Pending {
				p.Status = in.Status
			}
			Principals.Put(tx, p)
			return p, nil
		})
	r.tokenExpiry = shard.NewTxTimer(r.shards, "claims", time.Minute, func(tx *shard.Tx) {
		r.tokenExpiry.Set(tx, 0)
		switch p := Principals.Get(tx); {
		case p == nil || p.TokenHash == "":
		case p.Status == Pending &&
			(len(p.Things)+len(p.Policies) == 0 || p.TokenUse != nil && !p.IsProvisioned()):
			r.deleteWithAttachments(tx, p)
		default:
			p.TokenHash = ""
			p.TokenUse = nil
			Principals.Put(tx, p)
		}
	})
}

// Claim checks a certificate's ownership token, and returns the certificate's record. If use is not
// nil and the token is not used up, it stores use. If use has a Response, status then replaces
// PENDING_ACTIVATION.
func (r *principalService) Claim(
	c iot.Call, id, token string, use *TokenUse, status string,
) (*Principal, error) {
	return r.claimCertificate.Do(c, Certificate+id, claimStep{hashToken(token), status, use})
}
