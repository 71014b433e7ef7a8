package cluster

import "time"

// Timeouts are the times of a cluster.
type Timeouts struct {
	// Grace is the time after which a node knows that a link of it has ended, or that another node
	// owns its shard. It must be longer than Silence.
	Grace     time.Duration
	Ack       time.Duration // how long a publisher waits for other nodes
	Ready     time.Duration // how long the start waits until all shards have a known owner
	Agree     time.Duration // for a change of the members, or of the files that all nodes share
	Request   time.Duration // for another node to answer a small request
	StartWait time.Duration // how long requests of operators wait for the start
	Leave     time.Duration // for others to take over the sessions of a node that stops
	JoinRetry time.Duration // between two attempts to join, to greet seeds, or to update the entry
	Founding  time.Duration // how long a new node listens for a cluster before it creates one
	Watch     time.Duration // between two checks of the other nodes
	Silence   time.Duration // after which a link without any frame counts as broken
	// The rest is passed on to replica.Options.
	Tick                                 time.Duration
	CareEvery, ElectionTicks, LeaseTicks int
}

// scaled returns the times for a value of cluster_failure_timeout, given those for one second.
func (t Timeouts) scaled(failureTimeout time.Duration) Timeouts {
	factor := max(failureTimeout/time.Second, 1)
	t.Grace *= factor
	t.Silence *= factor
	t.ElectionTicks *= int(factor)
	t.LeaseTicks *= int(factor)
	t.Ack = max(t.Ack, 4*failureTimeout) // A publisher must outlast a failover.
	return t
}

// DefaultTimeouts are those of a new Part. Only the tests in the folder integration change them:
// they start whole servers, which do not show their parts.
var DefaultTimeouts = Timeouts{
	Grace: 1500 * time.Millisecond, Ack: 20 * time.Second, Ready: 30 * time.Second,
	Agree: 10 * time.Second, Request: 2 * time.Second, Leave: 3 * time.Second,
	JoinRetry: time.Second, Founding: 2 * time.Second, Watch: 500 * time.Millisecond,
	StartWait: 5 * time.Second, Silence: time.Second, ElectionTicks: 10, LeaseTicks: 25,
}
