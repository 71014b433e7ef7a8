package replica

// Unreachable reports that the connection to another node has ended. The groups that it led begin
// their elections within a few ticks, without waiting for the election timeout.
func (r *Replica) Unreachable(id uint64) {
	r.inbox.callLater(func() {
		r.peers.noteDisconnect(id)
		for _, g := range r.groups {
			g.node.ReportUnreachable(id)
			delete(g.largeAppends, id)
			if g.node.BasicStatus().Lead == id {
				_ = g.node.ForgetLeader()
				g.campaignIn = r.campaignDelay(g, id)
			}
		}
	})
}

// campaignDelay returns after how many ticks this node should ask for the votes of a group whose
// leader has disconnected, or 0 if it should not. The wanted nodes ask in their order, 3 ticks
// apart, so that they do not split the votes.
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

// HandOver gives the groups that this node leads to others, if there are any that can lead them.
// It does not wait for that.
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
// At most maxTransfers run at once. First the store proposes the acknowledgements that it holds
// back, or clients would get those messages again.
func (r *Replica) transferLeadership(g *group, to uint64) {
	if g.transferring {
		return
	}
	g.transferring = true
	r.tasks.Go(func() {
		r.transfers <- struct{}{}
		defer func() { <-r.transfers }()
		if r.Closed() {
			return
		}
		r.o.Leaving(g.shards())
		_ = r.store.Settle() // The store reports its own failure.
		r.inbox.call(func() {
			g.transferring = false
			if g.leads() {
				g.node.TransferLeader(to)
			}
		})
	})
}
