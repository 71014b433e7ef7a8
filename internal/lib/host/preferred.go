package host

import (
	"cmp"
	"net"
	"slices"
	"strings"
)

// virtualNames are how the names begin of interfaces that lead only to containers and virtual
// machines on this host.
var virtualNames = []string{"docker", "br-", "veth", "virbr", "podman", "cni", "lxc", "vmnet"}

// tunnelNames are the same for VPNs, some of which pass for Ethernet.
var tunnelNames = []string{"tun", "tap", "wg", "zt", "tailscale"}

// A candidate is an address of an interface that is up.
type candidate struct {
	ip net.IP
	on net.Interface
}

// Preferred returns the address at which other hosts are most likely to reach this one. Without a
// network it is that of loopback.
func Preferred() string {
	var all []candidate
	interfaces, _ := net.Interfaces() // After an error, loopback is left.
	for _, on := range interfaces {
		addresses, _ := on.Addrs()
		for _, a := range addresses {
			if network, ok := a.(*net.IPNet); ok {
				all = append(all, candidate{network.IP, on})
			}
		}
	}
	return best(all, defaultRouteSource())
}

// defaultRouteSource returns the address that IPv4 packets to the Internet would have, or nil.
// Connecting a UDP socket sends nothing.
func defaultRouteSource() net.IP {
	documentation := &net.UDPAddr{IP: net.IPv4(203, 0, 113, 1), Port: 9}
	socket, err := net.DialUDP("udp4", nil, documentation)
	if err != nil {
		return nil
	}
	defer socket.Close()
	return socket.LocalAddr().(*net.UDPAddr).IP
}

// best prefers the default route, unless a VPN has taken it, and IPv4, which every device has.
func best(all []candidate, routed net.IP) string {
	all = slices.DeleteFunc(all, func(c candidate) bool {
		return c.on.Flags&net.FlagRunning == 0 || !c.ip.IsGlobalUnicast()
	})
	if len(all) == 0 {
		return "127.0.0.1"
	}
	rank := func(c candidate) int {
		isNamed := func(prefix string) bool { return strings.HasPrefix(c.on.Name, prefix) }
		isVirtual := slices.ContainsFunc(virtualNames, isNamed)
		isTunnel := c.on.Flags&net.FlagPointToPoint != 0 ||
			slices.ContainsFunc(tunnelNames, isNamed)
		switch {
		case c.ip.Equal(routed) && !isTunnel:
			return 0
		case isVirtual:
			return 4
		case isTunnel:
			return 3
		case c.ip.To4() == nil:
			return 2
		}
		return 1
	}
	first := slices.MinFunc(all, func(a, b candidate) int { return cmp.Compare(rank(a), rank(b)) })
	return first.ip.String()
}
