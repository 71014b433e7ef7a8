package auth

import (
	"context"
	"net/netip"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
)

// party is who waits for a turn at hashes or connections. Client addresses take turns, and within
// an address, which may be a load balancer, so do the tenants.
type party struct {
	at     netip.Prefix
	tenant string
	// known means that a login has proved this tenant before. Otherwise the name may be made up.
	known bool
}

func partyOf(c *broker.Client, known bool) party {
	return party{at: Network(c.IP()), tenant: c.TenantName(), known: known}
}

func (p party) claim(count int64) fairpool.Claim {
	return fairpool.Claim{
		Key: p.at.String(), Count: count, Lane: p.tenant, IsLaneUnproven: !p.known,
	}
}

// enter waits for the turn of a party. The caller calls leave unless there is an error, which is
// that of ctx. A caller whose ctx has ended gets no turn, even if one is free.
func (p party) enter(
	ctx context.Context, slots *fairpool.Slots, count int64,
) (leave func(), hasWaited bool, _ error) {
	if err := ctx.Err(); err != nil {
		return nil, false, err
	}
	claim := p.claim(count)
	hasWaited, err := slots.Claim(ctx, claim)
	return func() { slots.Return(claim) }, hasWaited, err
}

func newSlots(total int) *fairpool.Slots {
	s := new(fairpool.Slots)
	s.SetLimits(total, 0)
	return s
}
