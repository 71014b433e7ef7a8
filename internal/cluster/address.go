package cluster

import (
	"cmp"
	"net"
	"os"
	"strconv"
	"strings"

	"github.com/uniomq/unio/config"
)

// In config.Cluster, Address and Port are those of cluster_listener, where a node listens.
// Advertised is cluster_address, which the other nodes dial.

// checkAdvertised warns of a cluster_address that leads nodes on other hosts to themselves.
func checkAdvertised(cfg *config.Config) []config.Warning {
	host, _, err := net.SplitHostPort(cfg.Cluster.Advertised)
	// Only an address without a host, or with one such as 0.0.0.0, gets the warning. An unset
	// option does not parse.
	if err != nil || host != "" && !net.ParseIP(host).IsUnspecified() {
		return nil
	}
	// Origin finds the line that sets an option, and -1 means that it is no listener's.
	at := cfg.Origin("cluster_address", -1)
	return []config.Warning{{
		File: at.File, Line: at.Line, Option: "cluster_address",
		Msg: "nodes on other hosts cannot reach this one at " + cfg.Cluster.Advertised + ": name " +
			"this host here, and put the address to listen on into cluster_listener",
	}}
}

// listenAddresses returns where a node listens for the others, and the address that it announces to
// them. Without a secret or cluster_insecure it defaults to the loopback address.
func listenAddresses(cfg *config.Config, secret bool) (listen, advertised string) {
	c := &cfg.Cluster
	address, port := c.Address, strconv.Itoa(int(cmp.Or(c.Port, config.DefaultClusterPort)))
	local := !secret && !c.Insecure
	if local && address == "" {
		address = "127.0.0.1"
	}
	listen = net.JoinHostPort(address, port)
	// The host's name would not lead to a listener on the loopback address.
	if local && c.Advertised == "" {
		return listen, listen
	}
	return listen, Advertised(cfg)
}

// Advertised returns the address under which other nodes reach the one with a configuration. That
// is cluster_address, where %h stands for the host's name, or else the address of the listener,
// with the host's name if it listens on all interfaces.
func Advertised(cfg *config.Config) string {
	if cfg.Cluster.Advertised != "" {
		name, _ := os.Hostname()
		return strings.ReplaceAll(cfg.Cluster.Advertised, "%h", name)
	}
	host := cfg.Cluster.Address
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		if name, err := os.Hostname(); err == nil {
			host = name
		}
	}
	port := cmp.Or(cfg.Cluster.Port, config.DefaultClusterPort)
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}
