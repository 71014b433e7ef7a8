package limit

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/cluster/fanout"
)

// maxReported is the number of buckets, and of counters of each kind, that a node reports to the
// others. It reports those that it uses most.
const maxReported = 10_000

// usageReport is what a node reports to the others. For the key of a bucket it has the fraction of
// the limit that the node uses or wants. For the key of a storageCounter it has the node's count.
type usageReport = map[uint64]float64

// clusterUsage is what this node knows about the usage of limits in the cluster. A node that does
// not answer counts as using nothing.
type clusterUsage struct {
	// nodes reaches the nodes of the cluster.
	nodes *fanout.Nodes
	// reportRequest asks the nodes how much of each limit their clients use.
	reportRequest *fanout.Request[struct{}, usageReport]
	// lastMeasured is when this node last measured its usage.
	lastMeasured time.Time
	// clustered is true if the broker was part of a cluster when a client's limits on storage and
	// memory were last looked up.
	clustered atomic.Bool
	// localReport is this node's latest measurement of how much of each limit its clients use.
	localReport atomic.Pointer[usageReport]
	// remoteValues has the usage that each of the other nodes has reported, in ascending order, by
	// the hash that identifies a limit and whose usage it counts.
	remoteValues atomic.Pointer[map[uint64][]float64]
}

// register makes this node answer the other nodes' requests for its report.
func (s *clusterUsage) register(m *fanout.Nodes) {
	s.nodes = m
	s.reportRequest = fanout.Add(m, "limit-usage",
		func(context.Context, struct{}) (usageReport, error) { return *s.localReport.Load(), nil })
}

// onOtherNodes returns the values that the other nodes have reported for a key, in ascending order.
func (s *clusterUsage) onOtherNodes(key uint64) []float64 { return (*s.remoteValues.Load())[key] }

// localCapacity returns how many connections or sessions a bucket may count on this node.
func (s *clusterUsage) localCapacity(b *bucket) float64 {
	capacity := b.capacity
	for _, fraction := range s.onOtherNodes(b.key) {
		capacity -= math.Round(fraction * b.capacity)
	}
	return capacity
}

// exchangeUsage measures what this node uses, and fetches the reports of the other nodes.
func (l *Limiter) exchangeUsage(now time.Time) {
	isShared := func(limit *acl.Limit) bool { return limit.Per != acl.PerClient }
	if l.nodes.Here() == "" ||
		!l.rules.HasTenants() && !slices.ContainsFunc(l.rules.Limits(), isShared) {
		return
	}
	report := l.measureUsage(now)
	addStorageCounters(report, l.accounts())
	l.localReport.Store(&report)
	l.fetchReports()
}

// measureUsage returns what this node has used since the last call, and adjusts its shares.
func (l *Limiter) measureUsage(now time.Time) usageReport {
	l.mu.Lock()
	all := slices.Collect(maps.Values(l.buckets))
	l.mu.Unlock()
	report := make(usageReport)
	used := all[:0]
	for _, b := range all {
		if !b.shared {
			continue
		}
		if fraction := b.endPeriod(now, now.Sub(l.lastMeasured),
			l.onOtherNodes(b.key)); fraction > 0 {
			report[b.key] = fraction
			used = append(used, b)
		}
	}
	l.lastMeasured = now
	if len(used) <= maxReported {
		return report
	}
	// The pools take turns, so that none crowds out the others.
	slices.SortFunc(used,
		func(a, b *bucket) int { return cmp.Compare(report[b.key], report[a.key]) })
	rank := make(map[*bucket]int)
	countByPool := make(map[idlePool]int)
	for _, b := range used {
		rank[b] = countByPool[b.pool]
		countByPool[b.pool]++
	}
	slices.SortStableFunc(used, func(a, b *bucket) int { return cmp.Compare(rank[a], rank[b]) })
	for _, b := range used[maxReported:] {
		delete(report, b.key)
	}
	return report
}

// fetchReports asks the other nodes for their reports.
func (s *clusterUsage) fetchReports() {
	ctx, cancel := context.WithTimeout(context.Background(), 800*time.Millisecond)
	defer cancel()
	ctx = admin.WithCaller(ctx, new(admin.Caller))
	// After an error, the answers that came in time are still used.
	answers, _ := s.reportRequest.Send(ctx, struct{}{}, "")
	if answers == nil {
		return
	}
	var reports []usageReport
	for _, a := range answers.All {
		if a.Node != s.nodes.Here() {
			reports = append(reports, a.Value)
		}
	}
	s.setRemoteReports(reports)
}

// setRemoteReports replaces what this node knows about the usage of the other nodes.
func (s *clusterUsage) setRemoteReports(reports []usageReport) {
	others := make(map[uint64][]float64)
	for _, report := range reports {
		for key, value := range report {
			others[key] = append(others[key], value)
			slices.Sort(others[key])
		}
	}
	s.remoteValues.Store(&others)
}
