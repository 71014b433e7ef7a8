package broker

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// suspendable is a Cluster that tells when this node must not serve stored sessions.
type suspendable interface {
	// OnSuspend is called once, with the function that begins and ends a suspension.
	OnSuspend(suspend func(cause error, stalled bool))
}

// admission decides which sessions a node of a cluster serves while it is impaired.
type admission struct {
	connections *connections
	current     atomic.Pointer[suspension] // It is nil while the node may serve stored sessions.
}

// suspension is a time in which the node serves no stored sessions.
type suspension struct {
	cause   error
	stalled bool
	ended   chan struct{}
}

// suspend disconnects the clients with stored sessions, also those that this broker passes on, and
// refuses them until it is called with a nil cause. If the node is stalled, it cannot learn of new
// bans and passwords, so it passes on new clean sessions to a node that can.
func (a *admission) suspend(cause error, stalled bool) {
	var next *suspension
	if cause != nil {
		next = &suspension{cause: cause, stalled: stalled, ended: make(chan struct{})}
	}
	last := a.current.Swap(next)
	// The clients were disconnected when the earlier suspension began.
	if last != nil {
		close(last.ended)
		return
	}
	if next == nil {
		return
	}
	var stored []*conn
	a.connections.each(func(c *conn) {
		proxied := c.proxy() != nil && c.expiry > 0
		if proxied || c.accepted() && c.ns.hasClients() && c.sub.Ref() != 0 {
			stored = append(stored, c)
		}
	})
	err := fmt.Errorf("this node cannot serve the session: %w: %w", cause, mqtt.UseAnotherServer)
	for _, c := range stored {
		c.Close(err)
	}
}

// awaitResumption returns nil when the broker may serve stored sessions. A quorum often returns
// within the time of an election. The clients of a stalled node do better to try another one.
func (a *admission) awaitResumption(ctx context.Context) error {
	for {
		s := a.current.Load()
		switch {
		case s == nil:
			return nil
		case s.stalled:
			return s.cause
		}
		select {
		case <-s.ended:
		case <-ctx.Done():
			return s.cause
		}
	}
}

// cleanHome returns the node that serves a clean session. That is this one, unless it is stalled
// while another one owns the client's shard. A broker with a full disk has rules of its own for
// clean sessions (see Broker.Stalled), and keeps them.
func (m *member) cleanHome(ctx context.Context, c *conn) uint64 {
	s := m.admission.current.Load()
	_, forwarded := c.Net().(*forwardedConn)
	if s == nil || !s.stalled || forwarded || m.stalled() != nil {
		return m.Node()
	}
	ctx, cancel := context.WithTimeout(ctx, longWait)
	defer cancel()
	node, err := m.Home(ctx, store.ShardOf(c.sessionKey()))
	if err != nil {
		return m.Node()
	}
	return node
}
