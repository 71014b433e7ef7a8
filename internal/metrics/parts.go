package metrics

import (
	"time"

	"github.com/uniomq/unio/internal/cluster"
	"github.com/uniomq/unio/store/disk"
)

// Sources are the functions of other parts that have numbers. A function that is nil has none.
type Sources struct {
	// Store returns false if nothing is kept on a disk.
	Store func() (disk.Stats, bool)
	// Features are the metrics that features bring: see Source.
	Features []Metric
	// CertificateEnds calls fn for each listener with certificates.
	CertificateEnds func(fn func(listener string, end time.Time))
	// Authentications calls fn for what each backend has decided.
	Authentications func(fn func(n int64, backend, outcome string))
	// Spans returns how many spans for OpenTelemetry were sent, and how many were lost.
	Spans func() (sent, lost int64)
	// Cluster returns how many machines the cluster has, how many of them this one is connected
	// with, itself included, and how many of the 256 shards it serves. Without a cluster all are 0.
	Cluster func() (machines, linked, shards int)
	// Differences returns how often the data of another machine was not equal to that of this one.
	Differences func() int64
	// Gaps returns the numbers of cluster.Node.Gaps.
	Gaps func() (clients, shared int64)
	// Health returns false without a cluster.
	Health func() (cluster.Health, bool)
	// State returns an empty state without a cluster.
	State func() (cluster.State, error)
}

// storeMetrics are the numbers of the store on a disk.
func storeMetrics() []Metric {
	number := func(name string, kind Kind, unit, help string, read func(*disk.Stats) int64) Metric {
		return Metric{
			Name: name, Kind: kind, Unit: unit, Help: help,
			list: func(s *sample, add Adder) {
				if s.store != nil {
					add(float64(read(s.store)))
				}
			},
		}
	}
	return []Metric{
		number("unio_store_syncs_total", Counter, "", "Syncs of the store's log.",
			func(s *disk.Stats) int64 { return s.Syncs }),
		number("unio_store_logged_bytes_total", Counter, "bytes",
			"Bytes written to the store's log.",
			func(s *disk.Stats) int64 { return int64(s.BytesLogged) }),
		number("unio_store_written_bytes_total", Counter, "bytes",
			"Bytes that the store wrote to disk, including its log and compactions.",
			func(s *disk.Stats) int64 { return int64(s.BytesWritten) }),
		number("unio_store_size_bytes", Gauge, "bytes", "The size of all files of the store.",
			func(s *disk.Stats) int64 { return int64(s.Size) }),
		number("unio_store_free_bytes", Gauge, "bytes",
			"Free space on the store's volume; 0 if unknown.",
			func(s *disk.Stats) int64 { return int64(s.Free) }),
	}
}

// spanMetrics are the numbers of spans for OpenTelemetry.
func spanMetrics() []Metric {
	return []Metric{{
		Name: "unio_otlp_spans_total", Kind: Counter, Labels: []string{"outcome"},
		Help: "OpenTelemetry spans, sent and lost.",
		list: func(s *sample, add Adder) {
			if s.source.Spans != nil {
				sent, lost := s.source.Spans()
				add(float64(sent), "sent")
				add(float64(lost), "lost")
			}
		},
	}}
}

// clusterMetrics are the numbers of the cluster, as this machine sees it.
func clusterMetrics() []Metric {
	number := func(name, help string, read func(machines, linked, shards int) int) Metric {
		return Metric{Name: name, Kind: Gauge, Help: help, list: func(s *sample, add Adder) {
			if s.source.Cluster == nil {
				return
			}
			if machines, linked, shards := s.source.Cluster(); machines > 0 {
				add(float64(read(machines, linked, shards)))
			}
		}}
	}
	return []Metric{
		number("unio_cluster_machines", "Nodes in the cluster, including lost ones.",
			func(machines, _, _ int) int { return machines }),
		number("unio_cluster_connected_machines",
			"Nodes that this one is connected to, including itself.",
			func(_, linked, _ int) int { return linked }),
		number("unio_cluster_shards",
			"How many of the 256 shards this node owns.",
			func(_, _, shards int) int { return shards }),
		{
			Name: "unio_cluster_differences_total", Kind: Counter,
			Help: "Consistency checks in which another node's data differed from this node's.",
			list: func(s *sample, add Adder) {
				if s.source.Differences != nil {
					add(float64(s.source.Differences()))
				}
			},
		},
		{
			Name: "unio_cluster_gaps_total", Kind: Counter,
			Help: "Clean sessions that were disconnected because they may have missed messages, " +
				"or lost retained ones, while this node was partitioned or paused.",
			list: func(s *sample, add Adder) {
				if s.source.Gaps != nil {
					clients, _ := s.source.Gaps()
					add(float64(clients))
				}
			},
		},
		{
			Name: "unio_cluster_shared_unconfirmed_total", Kind: Counter,
			Help: "QoS 2 messages for a shared subscription whose delivery is unconfirmed, " +
				"because the subscriber had a clean session on a node that was lost.",
			list: func(s *sample, add Adder) {
				if s.source.Gaps != nil {
					_, shared := s.source.Gaps()
					add(float64(shared))
				}
			},
		},
	}
}

func listStates(s *sample, add Adder) {
	if s.source.State == nil {
		return
	}
	current, _ := s.source.State()
	if current == "" {
		return
	}
	for _, state := range cluster.States {
		value := 0.0
		if state == current {
			value = 1
		}
		add(value, string(state))
	}
}

// healthMetrics say how the cluster is, as this node sees it.
func healthMetrics() []Metric {
	number := func(name, help string, read func(*cluster.Health) int) Metric {
		return Metric{Name: name, Kind: Gauge, Help: help, list: func(s *sample, add Adder) {
			if s.source.Health == nil {
				return
			}
			if h, ok := s.source.Health(); ok {
				add(float64(read(&h)))
			}
		}}
	}
	return []Metric{
		{
			Name: "unio_cluster_state", Kind: Gauge, Labels: []string{"state"},
			Help: "1 for the state of this node and 0 for the others: joining, copying, serving, " +
				"without_quorum, stalled, draining and removed.",
			list: listStates,
		},
		number("unio_cluster_quorum", "1 if this node reaches a majority of the data nodes and is "+
			"not stalled, else 0.",
			func(h *cluster.Health) int {
				if h.Quorum {
					return 1
				}
				return 0
			}),
		number("unio_cluster_replicas", "The target number of replicas per shard.",
			func(h *cluster.Health) int { return h.Replicas }),
		number("unio_cluster_tolerated_failures",
			"How many more nodes, in any combination, can fail without stopping a shard.",
			func(h *cluster.Health) int { return h.Tolerates }),
		number("unio_cluster_shards_without_quorum", "Shards whose sessions are not served.",
			func(h *cluster.Health) int { return h.WithoutQuorum }),
		number("unio_cluster_shards_underreplicated",
			"Shards that have a quorum, but too few replicas on running nodes.",
			func(h *cluster.Health) int { return h.Underreplicated }),
		number("unio_cluster_broken_links",
			"Nodes that this one reaches only through a third node.",
			func(h *cluster.Health) int { return h.BrokenLinks }),
	}
}
