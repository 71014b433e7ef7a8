package routing

import (
	"time"

	"github.com/uniomq/unio/store"
)

// A program with a backlog, such as a flow or a replay, waits for its subscribers on other nodes as
// it does for those here: the receiver delays its reply while one of them has much to take.

// outboxPaceTime is how long PaceOutbox applies. It covers the commit that follows the call.
const outboxPaceTime = 2 * time.Second

// PaceOutbox says that the program is about to put a part of a backlog into the outbox of a shard.
// For outboxPaceTime, the receivers of its messages may then delay their replies while subscribers
// have much to take. Other messages for the same destinations do not wait.
func (n *Node) PaceOutbox(shard byte) {
	o := n.outbound
	o.locked(func() { o.pacedOutbox[shard] = time.Now().Add(outboxPaceTime) })
}

// isProgramBacklog reports whether PaceOutbox applies to a transfer.
func (o *outbound) isProgramBacklog(t *transfer) bool {
	m := t.parcel.Message
	isOfProgram := m.ClientID == "" || m.Origin == store.OriginNode // The latter is a delayed one.
	return t.inOutbox && isOfProgram && time.Now().Before(o.pacedOutbox[t.outboxShard])
}

// retryDelayedReplies sends the replies that need not wait any more. The caller holds no lock.
func (in *inbound) retryDelayedReplies() {
	var held []*arrival
	in.locked(func() { held, in.delayedReplies = in.delayedReplies, nil })
	for _, a := range held {
		a.reply()
	}
}
