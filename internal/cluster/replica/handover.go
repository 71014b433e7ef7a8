package replica

// Unreachable says that the connection to another node has ended. If that node led groups,
// others follow at once, and not only when its silence is noticed.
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
// leader has left. The nodes do so one after the other, so that they do not compete.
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

// Retire is HandOver for all groups of a node that is about to stop. The others give none back.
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

// transferLeadership makes another node the leader of a group. First the store proposes what it
// holds back, or clients would get messages again that they have acknowledged.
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
		_ = r.store.Settle() // a store reports its own failure
		r.inbox.call(func() {
			g.transferring = false
			if g.leads() {
				g.node.TransferLeader(to)
			}
		})
	})
}
