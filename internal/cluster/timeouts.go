package cluster

import "time"

// Timeouts are the times of a cluster.
type Timeouts struct {
	Grace     time.Duration // see cluster.Options; the mesh needs less
	Ack       time.Duration // how long a publisher waits for other nodes
	Ready     time.Duration // how long clients wait at the start until all is known
	Agree     time.Duration // for files that all nodes share
	Request   time.Duration // how long a node may take to say something of itself
	StartWait time.Duration // how long requests of operators wait for the start
	Leave     time.Duration // for others to take over the sessions
	JoinRetry time.Duration
	Founding  time.Duration // how long a new node listens for a cluster before it begins one
	Watch     time.Duration // between two looks at the other nodes
	Silence   time.Duration // see mesh.Options
	Tick      time.Duration // see replica.Options
	CareEvery int           // see replica.Options
	// ElectionTicks and LeaseTicks are as in replica.Options.
	ElectionTicks, LeaseTicks int
}

// scaled returns the times for a value of cluster_failure_timeout. They are meant for one second.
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
