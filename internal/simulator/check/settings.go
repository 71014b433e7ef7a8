package check

import (
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// truth says whether something has held throughout a period, at no time in it, or perhaps. The
// minimum of several is their conjunction.
type truth int

const (
	no truth = iota
	perhaps
	yes
)

func (t truth) not() truth { return yes - t }

// inForceBy returns when all nodes must have a change, whatever happens to them later. A single
// broker has users and rules at once. The node of a cluster keeps the old ones while it is cut off
// or stalled, and a stream's filters must first be stored.
func (tl *timeline) inForceBy(c *history.Change) time.Duration {
	if c.Done == never || c.Done < 0 || !tl.setup.IsCluster(0) && c.Kind != plan.Filter {
		return c.Done
	}
	return tl.calmAfter(0, c.Done+moment)
}

// hasValue returns whether a setting has had a value in a period. Each value may be in force from
// the request that sets it until the next one must be.
func (tl *timeline) hasValue(s plan.Setting, value int, from, to time.Duration) truth {
	mayHave, mayLack := false, false
	note := func(candidate int) {
		mayHave, mayLack = mayHave || candidate == value, mayLack || candidate != value
	}
	last := 0
	for _, c := range tl.Logins.Changes {
		if c.Setting != s || c.Requested > to {
			continue
		}
		if from <= tl.inForceBy(c) {
			note(last)
		}
		last = c.Value
	}
	note(last)
	switch {
	case !mayHave:
		return no
	case mayLack:
		return perhaps
	}
	return yes
}

func (tl *timeline) isSet(s plan.Setting, from, to time.Duration) truth {
	return tl.hasValue(s, 0, from, to).not()
}

// hasRight returns whether the rules of the file and of the console have both allowed something.
func (tl *timeline) hasRight(
	v *history.Visit, right plan.Right, name string, from, to time.Duration,
) truth {
	if v.Device && right != plan.MayConnect && name != plan.FirstLoginTopic {
		return no
	}
	inFile := plan.Setting{Kind: plan.Denial, User: v.User, Right: right, Topic: name}
	inConsole := inFile
	inConsole.InConsole = true
	return max(tl.isSet(inFile, from, to), tl.isSet(inConsole, from, to)).not()
}

// mayLogIn returns whether a visit's password was valid, and its user allowed to be connected.
func (tl *timeline) mayLogIn(v *history.Visit, from, to time.Duration) truth {
	password := plan.Setting{Kind: plan.Password, User: v.User}
	return min(tl.hasValue(password, v.Password, from, to),
		tl.hasRight(v, plan.MayConnect, "", from, to))
}

// mayUse returns whether the rules and the size limit have allowed a request, which the server has
// decided by a time.
func (tl *timeline) mayUse(v *history.Visit, u *history.Use, by time.Duration) truth {
	allowed := tl.hasRight(v, u.Right, u.Topic, u.Sent, by)
	if u.IsLarge {
		return min(allowed, tl.isSet(plan.Setting{Kind: plan.SizeLimit}, u.Sent, by).not())
	}
	return allowed
}
