package routing

import "github.com/uniomq/unio/internal/lib/clusterlevel"

// rules are what a level does in another way than an earlier one. They are chosen when the level is
// set. The files whose names begin with "older" have those of earlier levels, which also apply
// while the level is not known yet. order decides which of two connections of a client stays, and
// retainedOrder which of two retained messages. copies decides which nodes keep a will, and
// backlogs how messages that have waited are sent.
type rules struct {
	order         connectionOrder
	retainedOrder retainedOrder
	copies        willCopies
	backlogs      backlogRule
}

// chooseRules returns the rules of a level. It begins with those of today's, and replaces each one
// that the level does not have yet by its earlier form. The level of a cluster is the highest
// version of its protocol that all nodes know.
func (p *parts) chooseRules(level int) rules {
	r := rules{
		order: numberedOrder{p.takeover}, retainedOrder: storedStamps{p.inbound},
		copies: keeperCopies{p.wills}, backlogs: windowedBacklogs{},
	}
	// Before this level, the claim that arrives last wins, and stamps are only in memory.
	if level < clusterlevel.Numbers {
		r.order, r.retainedOrder = arrivalOrder{p.takeover}, memoryStamps{p.inbound}
	}
	// Before this level, each node has the wills of all others.
	if level < clusterlevel.Fleets {
		r.copies = fullCopies{p.wills}
	}
	// Before this level, a backlog waits for its subscribers instead of exceeding their queues.
	if level < clusterlevel.Bursts {
		r.backlogs = pacedBacklogs{}
	}
	return r
}

// supports reports whether all nodes have a level, which is a constant of clusterlevel.
func (v *view) supports(level int) bool { return v.level >= level }

// SetLevel sets the level of the format that all nodes know: see wire.Newest.
func (n *Node) SetLevel(level int) {
	n.coordinator.locked(func() {
		previous := n.view.level
		n.view.level, n.view.rules = level, n.chooseRules(level)
		if level > previous {
			n.routes.rehash()
		}
	})
}
