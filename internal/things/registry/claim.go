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

// claim is a step of provisioning. Its members other than Hash may be empty.
type claim struct{ Hash, Thing, Status string }

func hashToken(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:])
}

// mayProvision reports whether the token is good for a thing.
func (p *Principal) mayProvision(thing string) bool {
	return cmp.Or(p.ClaimedFor, thing) == thing &&
		(!p.Claimed && len(p.Things) == 0 || slices.Contains(p.Things, thing))
}

func (r *Registry) addClaims() {
	r.claim = shard.NewOp(r.s, "claim", func(tx *shard.Tx, in claim) (*Principal, error) {
		p := Principals.Get(tx)
		if p == nil || p.Claim != in.Hash || p.Created+claimTime <= tx.Now.Unix() ||
			in.Thing != "" && !p.mayProvision(in.Thing) {
			return nil, iot.BadToken.Errorf(
				"the ownership token is unknown, has expired, or was used for another thing")
		}
		if in.Thing != "" && p.ClaimedFor == "" {
			p.ClaimedFor = in.Thing
			Principals.Put(tx, p)
		}
		if in.Status != "" && !p.Claimed {
			if p.Claimed = true; p.Status == Pending {
				p.Status = in.Status
			}
			Principals.Put(tx, p)
		}
		return p, nil
	})
	r.unclaimed = shard.NewTxTimer(r.s, "claims", time.Minute, func(tx *shard.Tx) {
		p := Principals.Get(tx)
		if r.unclaimed.Set(tx, 0); p == nil || p.Claim == "" {
			return
		}
		if p.Claim, p.ClaimedFor, p.Claimed = "", "", false; p.Status == Pending &&
			len(p.Things)+len(p.Policies) == 0 {
			p = nil
		}
		Principals.Put(tx, p)
	})
}

// Claim returns a certificate if the token is its own. A thing, if not empty, becomes the only one
// that the token is good for. A status, if not empty, replaces PENDING_ACTIVATION, and uses it up.
func (r *Registry) Claim(c iot.Call, id, token, thing, status string) (*Principal, error) {
	return r.claim.Do(c, Certificate+id, claim{hashToken(token), thing, status})
}
