package config

import (
	"net"
	"path/filepath"
	"strconv"
	"strings"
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
	// ShareAccess makes all machines have the same files that say who may do what.
	ShareAccess bool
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
		Doc: "The host and port under which the other machines of the cluster reach this one, such " +
			"as node1.example:7883. Without it the name of the machine, and the port of " +
			"cluster_listener.",
		set: func(t *target, v value) error {
			if _, _, err := net.SplitHostPort(v.text); err != nil {
				return expected("a host and a port, such as node1.example:7883, not %q", v.text)
			}
			return setOnce(&t.cfg.Cluster.Advertised, v.text)
		},
	},
	{
		Name: "cluster_bootstrap", Kind: Bool, Default: "true", Fixed: true,
		Doc: "Lets a node that has no data begin the cluster, if cluster_seed names it first or " +
			"is missing. With false it only joins. unio cluster init writes false, because it " +
			"has begun the cluster itself.",
		set: func(t *target, v value) error {
			t.cfg.Cluster.JoinOnly = !v.on
			return nil
		},
	},
	brokerNumber("cluster_copy_rate", 0, 1<<40, "bytes", "100000000",
		"How much data this machine copies from the others in a second, when it is new or was away "+
			"for long; 0 for no limit. A lower rate leaves more of the network and the disks to clients.",
		func(c *Config) *int64 { return &c.Cluster.CopyRate }),
	brokerBool(
		"cluster_data",
		"true",
		"Keeps a part of the cluster's data on this machine. With false it only takes clients: those "+
			"with stored sessions get them from the other machines. It needs cluster_seed.",
		func(c *Config) *bool { return &c.Cluster.Data },
	).fixed(),
	brokerBool(
		"cluster_insecure",
		"false",
		"Allows connections between the machines of the cluster "+
			"without TLS, for networks that nobody else can enter. Without a secret the broker otherwise "+
			"speaks only to others on the same machine.",
		func(c *Config) *bool { return &c.Cluster.Insecure },
	),
	{
		Name: "cluster_listener", Kind: Fields, Syntax: "port [address]", Fixed: true,
		Doc: "Where the other machines of the cluster reach this one. Without an address it is " +
			"reached on all of them. Without the line the port is 7883.",
		set: func(t *target, v value) error {
			port, address, err := t.readPlace(v)
			if err != nil || port == 0 {
				err = expected("a port, 1 to 65535, and perhaps an address, not %q", v.text)
			}
			t.cfg.Cluster.Port, t.cfg.Cluster.Address = port, address
			return err
		},
	},
	{
		Name:  "cluster_name",
		Kind:  Text,
		Fixed: true,
		Doc: "The name of the cluster that the broker belongs to. It makes several brokers one: see " +
			"docs/cluster.md. Without it the broker is alone. It needs persistence true.",
		set: func(t *target, v value) error { return setOnce(&t.cfg.Cluster.Name, v.text) },
	},
	brokerNumber("cluster_replicas", 3, 9, "", "",
		"How many nodes have a copy of each shard. With 3, one node may fail; with 5, two. If "+
			"the nodes differ, the highest number counts. If no node has the line, there are 3 "+
			"copies, and 5 from five data nodes on. A cluster that d502664f has begun stays at 3.",
		func(c *Config) *int { return &c.Cluster.Replicas }),
	{
		Name: "cluster_secret_file", Kind: Text, Fixed: true,
		Doc: "The file with the secret that all machines of the cluster share, as unio cluster " +
			"init writes it. Who knows it can read and change everything in the cluster. While it is " +
			"replaced, the file has a second line with the new one. Without the line: cluster/secret " +
			"in persistence_location.",
		set: func(t *target, v value) error { return setOnce(&t.cfg.Cluster.SecretFile, v.text) },
	},
	{
		Name:     "cluster_seed",
		Kind:     Fields,
		Repeated: true,
		Syntax:   "host:port, several with blanks",
		Doc: "Machines of the cluster. A new machine asks them to let it in; later it knows all " +
			"others. A name may stand for several addresses. The machine that is named first begins " +
			"a new cluster when all others have said that there is none. Without the line the " +
			"machine begins one alone.",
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
		"Keeps the files that say who may do what the same on all machines of the cluster: "+
			"password_file, acl_file, rules_file, psk_file, admin_file and that of dynamic security. "+
			"With false each machine has its own, for those who distribute files themselves.",
		func(c *Config) *bool { return &c.Cluster.ShareAccess },
	).fixed(),
}
