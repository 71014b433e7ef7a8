package routing

import "time"

// Messages that have waited for a link or for an owner are a backlog. All at once, they would
// overflow the queues of subscribers that keep up otherwise. So only a window of them is on its
// way, and the receiver delays its replies while a connected subscriber has much to take.

const (
	paceLevel  = 2        // from which on receivers delay their replies
	paceWindow = 64       // messages
	paceBytes  = 16 << 20 // of their payloads
	// After paceTime the rest is sent, because a slow subscriber holds up the others of its place.
	paceTime = time.Minute
)

// pace says that the flights of a stream are a backlog.
func (st *stream) pace() { st.paced = time.Now().Add(paceTime) }

// resume sends as much of a backlog as its window has room for.
func (n *Node) resume(to *place) {
	st, node := &to.stream, n.nodeOf(to)
	if st.paced.IsZero() || st.refused || n.links[node] == nil {
		return
	}
	if to.node == 0 && !n.fed.Has(to.shard) {
		return // the feed begins the stream again
	}
	over := time.Now().After(st.paced)
	sent := 0 // messages
	for _, f := range st.flights[:min(st.sent, paceWindow)] {
		sent += f.messages()
	}
	for st.sent < len(st.flights) {
		f := st.flights[st.sent]
		sent += f.messages()
		if !over && (sent > paceWindow || st.sent*len(f.parcel.Message.Payload) > paceBytes) {
			return
		}
		paced := !over && n.level >= paceLevel
		n.send(&sentFrame{to: node, flight: f, places: []*place{to}, paced: paced})
	}
	if over || sent < paceWindow/4 {
		st.paced = time.Time{}
	}
}

// releaseHeld sends the replies that need not wait any more.
func (n *Node) releaseHeld() {
	var held []*arrival
	n.do(func() { held, n.held = n.held, nil })
	for _, in := range held {
		in.reply()
	}
}
