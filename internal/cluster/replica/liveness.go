package replica

// silentTicks is after how many ticks without a message a leader does not count on a node.
func (r *Replica) silentTicks() int { return r.o.ElectionTicks * 3 / 2 }

// hears reports whether a node has sent something lately, or is this one.
func (r *Replica) hears(id uint64) bool {
	at, ok := r.heard[id]
	return id == r.o.ID || ok && r.ticks-at <= r.silentTicks()
}

// majority reports whether this node hears most of some.
func (r *Replica) majority(ids []uint64) bool { return 2*count(ids, r.hears) > len(ids) }

func count(ids []uint64, is func(uint64) bool) (n int) {
	for _, id := range ids {
		if is(id) {
			n++
		}
	}
	return n
}
