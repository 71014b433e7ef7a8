package replica

// Unreachable reports that the connection to another node has ended. The groups that it led begin
// their elections within a few ticks, without waiting for the election timeout.
func (r *Replica) Unreachable(id uint64) {
	r.inbox.callLater(func() {
		r.peers.noteDisconnect(id) // The node counts as down at once.
		for _, g := range r.groups {
			g.node.ReportUnreachable(id) // A leader then probes the node before it sends more.
			delete(g.largeAppends, id)   // A lost large append may be repeated at once.
			if g.node.BasicStatus().Lead == id {
				// A follower that knows a leader would refuse its vote. The call never fails.
				_ = g.node.ForgetLeader()
				g.campaignIn = r.campaignDelay(g, id) // tick counts it down, and then campaigns.
			}
		}
	})
}

// campaignDelay returns after how many ticks this node should ask for the votes of a group whose
// leader has disconnected, or 0 if it should not. The wanted nodes are those that should be the
// voters, in an order that all nodes agree on. They ask in that order, 3 ticks apart, so that they
// do not split the votes.
func (r *Replica) campaignDelay(g *group, oldLeader uint64) int {
	ticks := 1
	for _, id := range r.members.wanted(g.number) {
		switch id {
		case r.o.ID:
			return ticks
		case oldLeader:
		default:
			ticks += 3
		}
	}
	return 0
}

// HandOver gives each group that this node leads, and that which selects, to the first other voter
// that is up to date, if there is one. It does not wait for that.
func (r *Replica) HandOver(which func(group byte) bool) {
	r.inbox.callLater(func() {
		for _, g := range r.groups {
			if !g.leads() || !which(g.number) {
				continue
			}
			for _, id := range g.log.conf.GetConfState().GetVoters() {
				if id != r.o.ID && !g.isBehind(id) {
					r.transferLeadership(g, id)
					break
				}
			}
		}
	})
}

// Retire hands over all groups that this node leads, because it is about to stop. From now on its
// messages tell the others to give none back. It does not wait.
func (r *Replica) Retire() {
	r.inbox.callLater(func() {
		for _, g := range r.groups {
			g.retired = true
		}
	})
	r.HandOver(func(byte) bool { return true })
}

// maxTransfers is how many groups are handed over at once. Their clients all log in again.
const maxTransfers = 4

// transferLeadership begins to make another node the leader of a group, unless that is under way.
// At most maxTransfers run at once. The store delays the entries that record which messages clients
// have acknowledged. It proposes them first, or the next owner would deliver those messages again.
func (r *Replica) transferLeadership(g *group, to uint64) {
	if g.transferring {
		return
	}
	g.transferring = true
	r.tasks.Go(func() {
		r.transfers <- struct{}{} // This waits for one of the maxTransfers slots.
		defer func() { <-r.transfers }()
		if r.Closed() {
			return
		}
		r.o.Leaving(g.shards()) // The broker prepares the clients to follow their sessions.
		// Settle makes the store propose what it holds back. The store reports its own failure.
		_ = r.store.Settle()
		r.inbox.call(func() {
			g.transferring = false
			if g.leads() {
				g.node.TransferLeader(to)
			}
		})
	})
}
