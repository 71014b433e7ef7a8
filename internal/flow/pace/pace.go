// Package pace has the one rule by which the broker releases a backlog: the queue of a flow, a
// burst of delayed messages, or a replay. The program publishes a Batch, waits until that is
// committed, and goes on when a broker.Pacer sees room at the subscribers.
package pace

import "time"

const (
	// Batch is how many messages may be on their way, and so not yet count in any queue. The
	// batches of all workers of a flow fit into half of a default queue.
	Batch = 50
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
