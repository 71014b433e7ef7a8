package cluster

import (
	"context"
	"net"
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/internal/lib/limits/resources"
)

// This file has what a node does only while the cluster has members of earlier releases.

// forwardWithoutTrunk opens a connection of its own for a proxied client, as nodes do before
// clusterlevel.Multiplexing. It fails if file descriptors are short.
func forwardWithoutTrunk(
	ctx context.Context, open requester, owner uint64, f *broker.Forwarded,
) (net.Conn, error) {
	if err := resources.Spare(); err != nil {
		return nil, err
	}
	return open(ctx, owner, request{Client: f})
}

// serveWithoutTrunk is the owner's side of forwardWithoutTrunk. It returns when the client is gone.
func serveWithoutTrunk(b *broker.Broker, f *broker.Forwarded, conn net.Conn) {
	if err := resources.Spare(); err != nil {
		b.Refuse(conn.RemoteAddr(), conn.LocalAddr(), err)
		return
	}
	b.ServeForwarded(f, conn)
}

// replicasAtLevel returns the cluster_replicas that a member's entry may have at a cluster level.
// Before clusterlevel.Reports it is 0, because an earlier release would place the groups without
// it.
func replicasAtLevel(replicas, level int) int {
	if level < clusterlevel.Reports {
		return 0
	}
	return replicas
}

// zoneAtLevel returns the cluster_zone that a member's entry may have at a cluster level. It is
// empty until all nodes place replicas by zones.
func zoneAtLevel(zone string, level int) string {
	if level < clusterlevel.Zones {
		return ""
	}
	return zone
}

// leaversVote reports whether a node that is being drained still counts for a majority at a cluster
// level.
func leaversVote(level int) bool { return level < clusterlevel.LeaversAbstain }

// allReportPositions reports whether all members can give their copies to a node that recovers the
// cluster. Those of level 1 cannot.
func allReportPositions(all []replica.Member) bool {
	return !slices.ContainsFunc(all,
		func(m replica.Member) bool { return m.Level < clusterlevel.Reports })
}
