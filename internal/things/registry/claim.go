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

// claimTime is for how many seconds an ownership token is valid.
const claimTime = 60 * 60

// Use is what an ownership token is used for. It is kept until the token expires.
type Use struct {
	Thing    string     `json:"thing,omitempty"`
	Request  string     `json:"request"`            // a digest
	Response iot.Object `json:"response,omitempty"` // nil until the request has succeeded
}

// claim is a step of provisioning. Its members other than Hash may be empty.
type claim struct {
	Hash, Status string
	Use          *Use
}

func hashToken(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:])
}

// IsProvisioned reports whether the token is used up.
func (p *Principal) IsProvisioned() bool { return p.Use != nil && p.Use.Response != nil }

// mayProvision reports whether the token is good for a request. An earlier one may have been
// applied in part, so only that can be repeated.
func (p *Principal) mayProvision(u *Use) bool {
	first := cmp.Or(p.Use, u)
	return first.Request == u.Request && first.Thing == u.Thing &&
		(u.Thing == "" || len(p.Things) == 0 || slices.Contains(p.Things, u.Thing))
}

func (r *Registry) addClaims() {
	r.claim = shard.NewOp(r.s, "claim", func(tx *shard.Tx, in claim) (*Principal, error) {
		p := Principals.Get(tx)
		switch {
		case p == nil || p.Claim != in.Hash || p.Created+claimTime <= tx.Now.Unix():
			return nil, iot.BadToken.Errorf("the ownership token is unknown, or has expired")
		case in.Use == nil || p.IsProvisioned():
			return p, nil
		case !p.mayProvision(in.Use):
			return nil, iot.BadToken.Errorf(
				"the ownership token was used for another thing or request: get a new certificate")
		}
		if p.Use = in.Use; p.IsProvisioned() && p.Status == Pending {
			p.Status = in.Status
		}
		Principals.Put(tx, p)
		return p, nil
	})
	r.unclaimed = shard.NewTxTimer(r.s, "claims", time.Minute, func(tx *shard.Tx) {
		r.unclaimed.Set(tx, 0)
		switch p := Principals.Get(tx); {
		case p == nil || p.Claim == "":
		case p.Status == Pending &&
			(len(p.Things)+len(p.Policies) == 0 || p.Use != nil && !p.IsProvisioned()):
			r.drop(tx, p)
		default:
			p.Claim, p.Use = "", nil
			Principals.Put(tx, p)
		}
	})
}

// Claim returns a certificate if the token is its own. Unless the token is used up, it stores use,
// which may be nil. With a Response in that, status replaces PENDING_ACTIVATION.
func (r *Registry) Claim(
	c iot.Call, id, token string, use *Use, status string,
) (*Principal, error) {
	return r.claim.Do(c, Certificate+id, claim{hashToken(token), status, use})
}
