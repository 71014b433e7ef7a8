package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/cluster/mesh"
	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/clock"
)

// Two processes with one id would vote and acknowledge as one node. The members refuse the second
// one (mesh.ErrCopy). It then stops, or it would take the node's place at its next restart. A
// greeting is the handshake that opens each connection between nodes. A member refuses it while it
// has a link, a lasting connection, to another process with that id.

var errCopy = errors.New("cluster: another process with the id of this node is running, so one " +
	"of them has a copy of the other's disk. To add this host as a new node, run 'unio cluster " +
	"join --force' here. To move the node to this host, stop it first, and copy its disk again")

// copyCheck has since when each member refuses this process as a copy.
type copyCheck struct{ refusedSince sync.Map }

// isCertain notes the answer of a member to a greeting. It reports whether the member has refused
// this process for longer than the links of an earlier run can last. silence is the time after
// which a link without frames ends, so three times that leaves a margin.
func (c *copyCheck) isCertain(member uint64, answer error, silence time.Duration) bool {
	if !errors.Is(answer, mesh.ErrCopy) {
		c.refusedSince.Delete(member)
		return false
	}
	since, _ := c.refusedSince.LoadOrStore(member, time.Now())
	return time.Since(since.(time.Time)) > 3*silence
}

// refuseCopy returns errCopy if this node has another address than its entry among the members, and
// still runs elsewhere. It greets the members until none refuses it, or one has done so for long
// enough. It must run before the first link, because a member that is cut off from the original
// would accept the copy.
func (g *greeter) refuseCopy(ctx context.Context, all []replica.Member) error {
	// g.opts has the ID and the address of this process.
	hasMoved := func(m replica.Member) bool {
		return m.ID == g.opts.ID && m.Address != g.opts.Address
	}
	if !slices.ContainsFunc(all, hasMoved) {
		return nil
	}
	for {
		answers, isRefused := g.greetAll(ctx, all), false
		for i, answer := range answers {
			if g.copyCheck.isCertain(all[i].ID, answer, g.timeouts.Silence) {
				return errCopy
			}
			isRefused = isRefused || errors.Is(answer, mesh.ErrCopy)
		}
		// A member that does not answer does not hold up the start. If ctx has ended, the caller
		// reports the cause.
		if !isRefused || !clock.Sleep(ctx, g.timeouts.Watch) {
			return nil
		}
	}
}

// greetAll greets the members at their recorded addresses, and returns the error of each one. The
// request is empty, because only the answer to the greeting matters. The greeting lacks the address
// of this node, or a member could record the address of a copy as that of the original.
func (g *greeter) greetAll(ctx context.Context, all []replica.Member) []error {
	ctx, cancel := context.WithTimeout(ctx, g.timeouts.Request)
	defer cancel()
	o := g.opts
	o.Address = ""
	answers := make([]error, len(all))
	var greeting sync.WaitGroup
	for i, m := range all {
		greeting.Go(func() {
			conn, err := mesh.OpenAt(ctx, o, g.opts.ID, m.Address, request{})
			if err == nil {
				_ = conn.Close()
			}
			answers[i] = err
		})
	}
	greeting.Wait()
	return answers
}
