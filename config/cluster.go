package config

import (
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// Cluster says with which other machines the broker shares its sessions. See docs/cluster.md.
type Cluster struct {
	Name string // empty: the broker is alone
	// Port and Address are where other machines reach this one; an empty Address stands for all.
	Port    uint16
	Address string
	// Advertised is the host and port that others use, if that is not the machine's name and Port.
	Advertised string
	// Seeds are machines of the cluster, as host:port. A new machine asks them to let it in.
	Seeds []string
	// JoinOnly keeps a machine without data from beginning a cluster: cluster_bootstrap false.
	JoinOnly bool
	// SecretFile has the secret that all machines of the cluster share.
	SecretFile string
	// Insecure allows connections to other machines without TLS.
	Insecure bool
	// Data says that this machine has a part of the cluster's data.
	Data bool
	// Replicas is how many machines should have each shard; 0: the cluster chooses.
	Replicas int
	// CopyRate is how many bytes of shards this machine fetches in a second at most; 0: no limit.
	CopyRate int64
	// RetainedCache is how many bytes of retained messages every node may hold.
	RetainedCache int64
	// ShareAccess makes all machines have the same files that say who may do what.
	ShareAccess bool
	// Zone names the nodes that may fail together with this one. It may be empty.
	Zone string
	// FailureTimeout is how long a node may be silent before the others take over from it. If it is
	// zero, it is one second.
	FailureTimeout time.Duration
}

// DefaultClusterPort is the port of cluster_listener if a file names none.
const DefaultClusterPort = 7883

// ClusterFolder returns the folder with what a machine keeps about its cluster.
func (c *Config) ClusterFolder() string { return filepath.Join(c.PersistenceLocation, "cluster") }

// ClusterSecret returns the file with the secret of the cluster.
func (c *Config) ClusterSecret() string {
	if c.Cluster.SecretFile != "" {
		return c.Cluster.SecretFile
	}
	return filepath.Join(c.ClusterFolder(), "secret")
}

// clusterOptions are the options about the cluster.
var clusterOptions = []Option{
	{
		Name:  "cluster_address",
		Kind:  Text,
		Fixed: true,
		Doc: "The host and port at which the other nodes reach this one, such as " +
			"node1.example:7883. %h stands for the host name. Default: the host name and the " +
			"port of cluster_listener.",
		set: func(t *target, v value) error {
			if _, _, err := net.SplitHostPort(v.text); err != nil {
				return expected("a host and a port, such as node1.example:7883, not %q", v.text)
			}
			return setOnce(&t.cfg.Cluster.Advertised, v.text)
		},
	},
	{
		Name: "cluster_bootstrap", Kind: Bool, Default: "true", Fixed: true,
		Doc: "Allows a node that has no data yet to create the cluster, if it is the first node " +
			"in cluster_seed or if cluster_seed is not set. With false, the node can only join " +
			"an existing cluster. unio cluster init writes false, because that command has " +
			"already created the cluster.",
		set: func(t *target, v value) error {
			t.cfg.Cluster.JoinOnly = !v.on
			return nil
		},
	},
	brokerNumber("cluster_copy_rate", 0, 1<<40, "bytes", "100000000",
		"How many bytes per second this node copies from the other nodes when it is new or has "+
			"been offline for a long time; 0 for no limit. A lower rate leaves more network and "+
			"disk bandwidth for clients.",
		func(c *Config) *int64 { return &c.Cluster.CopyRate }),
	brokerNumber("cluster_retained_cache", 0, 1<<40, "bytes", "64000000",
		"As long as all retained messages fit in this much memory, every node holds all of "+
			"them. Beyond that, they are divided between the nodes, and a new subscription "+
			"fetches them from the nodes that have them. Use the same value on all nodes.",
		func(c *Config) *int64 { return &c.Cluster.RetainedCache }),
	brokerBool(
		"cluster_data",
		"true",
		"Stores replicas of the cluster's data on this node. With false it only accepts clients, "+
			"and their persistent sessions live on other nodes. Requires cluster_seed.",
		func(c *Config) *bool { return &c.Cluster.Data },
	).fixed(),
	{
		Name: "cluster_failure_timeout", Kind: Number, Min: 1, Max: 8, Unit: "seconds",
		Default: "1", Fixed: true,
		Doc: "How long a node may be silent before the others take over its sessions. Raise it " +
			"if hosts, disks or the network stall for longer: clients then stay connected, but " +
			"the time to detect a real failure grows in proportion. Use the same value on all " +
			"nodes.",
		set: func(t *target, v value) error {
			t.cfg.Cluster.FailureTimeout = time.Duration(v.number) * time.Second
			return nil
		},
	},
	brokerBool(
		"cluster_insecure",
		"false",
		"Allows connections between nodes without TLS, for isolated networks. Without this "+
			"option, a node that has no cluster secret talks only to nodes on the same host.",
		func(c *Config) *bool { return &c.Cluster.Insecure },
	),
	{
		Name: "cluster_listener", Kind: Fields, Syntax: "port [address]", Fixed: true,
		Doc: "The port and address on which this node accepts other nodes. Default: port 7883, " +
			"all addresses.",
		set: func(t *target, v value) error {
			port, address, err := t.readPlace(v)
			if err != nil || port == 0 {
				err = expected("a port, 1 to 65535, and an optional address, not %q", v.text)
			}
			t.cfg.Cluster.Port, t.cfg.Cluster.Address = port, address
			return err
		},
	},
	{
		Name:  "cluster_name",
		Kind:  Text,
		Fixed: true,
		Doc: "The name of the cluster that this node belongs to: see docs/cluster.md. Without it " +
			"the broker is standalone. Requires persistence.",
		set: func(t *target, v value) error { return setOnce(&t.cfg.Cluster.Name, v.text) },
	},
	brokerNumber("cluster_replicas", 3, 9, "", "",
		"How many nodes keep a copy of each shard, that is, of each part of the stored data. "+
			"With 3 replicas, one node can fail; with 5, two can. If the nodes have different "+
			"values, the highest wins. If no node sets the option, there are 3 replicas, or 5 "+
			"once five or more nodes store data.",
		func(c *Config) *int { return &c.Cluster.Replicas }),
	{
		Name: "cluster_secret_file", Kind: Text, Fixed: true,
		Doc: "The file with the secret that all nodes share, as unio cluster init writes it. " +
			"Anyone who knows it can read and change everything in the cluster. During a " +
			"rotation, a second line holds the new secret. Default: cluster/secret in " +
			"persistence_location.",
		set: func(t *target, v value) error { return setOnce(&t.cfg.Cluster.SecretFile, v.text) },
	},
	{
		Name:     "cluster_seed",
		Kind:     Fields,
		Repeated: true,
		Syntax:   "host:port, several with blanks",
		Doc: "The nodes that a new node contacts to join the cluster. It learns about all other " +
			"nodes from them. A name may resolve to several addresses. The first node in the " +
			"list creates a new cluster once all other listed nodes have reported that none " +
			"exists. Without this option, the node creates a new cluster by itself.",
		set: func(t *target, v value) error {
			for seed := range strings.FieldsSeq(v.text) {
				if _, _, err := net.SplitHostPort(seed); err != nil {
					seed = net.JoinHostPort(seed, strconv.Itoa(DefaultClusterPort))
				}
				t.cfg.Cluster.Seeds = append(t.cfg.Cluster.Seeds, seed)
			}
			return nil
		},
	},
	brokerBool(
		"cluster_share_access",
		"true",
		"Keeps the access files in sync on all nodes: password_file, acl_file, rules_file, "+
			"psk_file, admin_file and the dynamic security file. Set it to false if you "+
			"distribute these files yourself.",
		func(c *Config) *bool { return &c.Cluster.ShareAccess },
	).fixed(),
	{
		Name: "cluster_zone", Kind: Text,
		Doc: "The availability zone, rack or site of this node. If there are enough zones, the " +
			"cluster places the replicas of each shard so that no zone has a majority of them. " +
			"Default: the environment variable UNIO_CLUSTER_ZONE. If that is not set either, " +
			"the node counts as a zone of its own.",
		set: func(t *target, v value) error { return setOnce(&t.cfg.Cluster.Zone, v.text) },
	},
}
