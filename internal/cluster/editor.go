package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/internal/lib/files"
)

// memberLog is the replicated list of members. It is a *replica.Replica. Its changes are proposals,
// which take effect later, or get lost.
type memberLog interface {
	Members() []replica.Member
	Set(m replica.Member) error
	Replace(old uint64, m replica.Member) error
	Remove(id uint64) error
}

// memberEditor changes the list of members, and waits until each change is in force.
type memberEditor struct {
	log       *slog.Logger
	timeouts  *Timeouts
	stop      context.Context
	members   *memberList
	list      memberLog
	hasQuorum func() bool
	// isRunning reports whether a member is this node, or has a link to it.
	isRunning func(id uint64) bool
}

// remove removes a member from the list.
func (e *memberEditor) remove(id uint64) error {
	return e.proposeUntil(func(all []replica.Member) bool { return !hasMember(all, id) },
		func() error { return e.list.Remove(id) })
}

// set adds a member, or replaces its entry.
func (e *memberEditor) set(m replica.Member) error {
	return e.proposeUntil(func(all []replica.Member) bool { return slices.Contains(all, m) },
		func() error { return e.list.Set(m) })
}

// proposeUntil repeats a proposal, which may get lost, until the list of members satisfies done. It
// gives up after Timeouts.Agree, or earlier without a quorum.
func (e *memberEditor) proposeUntil(done func([]replica.Member) bool, propose func() error) error {
	for began := time.Now(); !done(e.list.Members()); {
		hasQuorum := e.hasQuorum()
		if err := whyUnsettled(time.Since(began), e.timeouts.Agree, hasQuorum); err != nil {
			return err
		}
		if err := propose(); err != nil {
			return err
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-e.stop.Done():
			return errors.New("this node is stopping")
		}
	}
	return nil
}

// admit adds a new node to the cluster. It refuses one without a usable address, or with a release
// that is too old. A member that has had the same address is replaced.
func (e *memberEditor) admit(m replica.Member) error {
	host, _, err := net.SplitHostPort(m.Address)
	if err != nil || strings.TrimSpace(host) == "" {
		return fmt.Errorf(
			"its address is %q, expected a host and a port: set cluster_address there",
			m.Address,
		)
	}
	all := e.list.Members()
	// A member's Level is the newest version of the cluster's formats that its release knows. The
	// cluster uses the lowest one of its members, and cannot go back to a lower one.
	level := replica.Level(all)
	if !m.Knows(level) {
		return fmt.Errorf(
			"the cluster uses format level %d, and the new node supports only %d: install a "+
				"newer version of Unio there",
			level,
			m.Level,
		)
	}
	// If the others went back to their earlier release, a further member would be a lost one.
	hasItsAddress := func(old replica.Member) bool { return old.Address == m.Address }
	if !clusterlevel.Serves(level) && !slices.ContainsFunc(all, hasItsAddress) {
		return errors.New("the cluster gets no further node until all its members are upgraded")
	}
	// The new entry inherits whether the cluster goes from 3 to 5 replicas by itself.
	m.Grows = replica.Grows(all)
	for _, old := range all {
		if old.ID != m.ID && old.Address == m.Address {
			if err := e.replace(&old, m); err != nil {
				return err
			}
		}
	}
	// If replace has added the node already, this proposes nothing.
	return e.proposeUntil(func(all []replica.Member) bool { return hasMember(all, m.ID) },
		func() error { return e.list.Set(m) })
}

// replace puts a new node in the place of the member that had its address. That member has lost its
// disk, or has forgotten the cluster. It is an error if it still runs.
func (e *memberEditor) replace(old *replica.Member, m replica.Member) error {
	if e.isRunning(old.ID) {
		return fmt.Errorf("its address %s belongs to a running node: set cluster_address there",
			m.Address)
	}
	// Replace removes the old member and adds the new one in a single log entry.
	err := e.proposeUntil(func(all []replica.Member) bool { return !hasMember(all, old.ID) },
		func() error { return e.list.Replace(old.ID, m) })
	if err == nil {
		e.log.Warn(fmt.Sprintf("cluster: %s is back without its data: node %d replaces node %d",
			m.Address, m.ID, old.ID))
	}
	return err
}

// quorumTimeout is how long a change of the members waits for a quorum.
const quorumTimeout = 5 * time.Second

// whyUnsettled returns the error for a change that has waited so long, or nil if it may wait on.
// A cluster that is only slow can still make the change later.
func whyUnsettled(waited, longest time.Duration, hasQuorum bool) error {
	switch {
	case !hasQuorum && waited >= quorumTimeout:
		return files.ErrTooFew
	case waited >= longest:
		return files.ErrUncertain
	}
	return nil
}
