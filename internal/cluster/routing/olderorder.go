package routing

import "github.com/uniomq/unio/internal/lib/clusterlevel"

// arrivalOrder is the connectionOrder below clusterlevel.Numbers. The claim that reaches the owner
// last wins, and no node remembers connections that have ended.
type arrivalOrder struct{ *takeover }

// keepsNumber is true for a stored session, which may move after the level has risen, and must have
// the same number then.
func (arrivalOrder) keepsNumber(stored bool) bool { return stored }

// isOrdered is false for a stored session, whose connection may get a new number at each owner.
func (o arrivalOrder) isOrdered(stored bool) bool {
	return !stored && o.view.supports(clusterlevel.SharedWills)
}

func (arrivalOrder) isOutdated(string, uint64) bool { return false }

func (arrivalOrder) remember(string, holder) {}

func (arrivalOrder) rememberRecent(map[uint64]uint64) {}

func (arrivalOrder) keepIfNeeded(string, holder) {}

func (o arrivalOrder) announce(key string, c *localClaim) {
	if !o.view.supports(clusterlevel.SharedWills) {
		return
	}
	if !c.isGranted && !c.stored || len(o.wills.blockingWills(key, o.view.id, c.number)) > 0 {
		o.replaceEverywhere(key, c)
	}
	o.reportUnanswered(key, c)
}

func (o arrivalOrder) hasReconnected(w *will) (granted bool) {
	o.claims.nested(func() { _, granted = o.claims.granted(w.key) })
	return granted
}

func (o arrivalOrder) delaysWills() bool { return o.view.lacksLinks() }
