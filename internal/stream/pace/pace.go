// Package pace has the one rule by which the broker releases a backlog: the queue of a flow, a
// burst of delayed messages, or a replay. The program publishes a batch, waits until that is
// committed, and goes on when a broker.Pacer sees room at the subscribers.
package pace

import (
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

const (
	// MaxBatch is the most that Batch returns.
	MaxBatch = 50
	// Poll is how often the program asks the Pacer while it waits.
	Poll = 5 * time.Millisecond
	// Patience is how long a subscriber may take to make room, before it is passed over.
	Patience = 5 * time.Second
	// BurstPatience is how long messages that fall due together are paced at most.
	BurstPatience = time.Minute
	// UnpacedTime is how long the program does not wait for other nodes, once one has taken longer
	// than Patience.
	UnpacedTime = time.Minute
)

// Batch returns how many messages like m each of some workers may have on their way. Those do not
// count in any queue yet, so together they may take only a quarter of the smallest one.
func Batch(p *broker.Pacer, m *store.Message, workers int) int {
	return min(max(p.Capacity(m)/4/workers, 1), MaxBatch)
}
