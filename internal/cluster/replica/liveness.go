package replica

// liveness tracks which other nodes this one has heard from lately. Only the Raft loop uses it.
type liveness struct {
	self uint64
	// maxSilence is the number of ticks without a message after which a node counts as down.
	maxSilence int
	now        func() int     // It returns the loop's current tick.
	lastHeard  map[uint64]int // It lacks the nodes whose connection has ended since.
}

func newLiveness(self uint64, electionTicks int, now func() int) *liveness {
	return &liveness{
		self: self, maxSilence: electionTicks * 3 / 2, now: now, lastHeard: make(map[uint64]int),
	}
}

// noteMessage records that a node has just sent something.
func (l *liveness) noteMessage(id uint64) { l.lastHeard[id] = l.now() }

// noteDisconnect records that the connection to a node has ended.
func (l *liveness) noteDisconnect(id uint64) { delete(l.lastHeard, id) }

// hears reports whether a node has sent something lately, or is this one.
func (l *liveness) hears(id uint64) bool {
	at, ok := l.lastHeard[id]
	return id == l.self || ok && l.now()-at <= l.maxSilence
}

// hearsMajority reports whether this node hears more than half of the given ones.
func (l *liveness) hearsMajority(ids []uint64) bool { return 2*count(ids, l.hears) > len(ids) }

func count(ids []uint64, is func(uint64) bool) (n int) {
	for _, id := range ids {
		if is(id) {
			n++
		}
	}
	return n
}
