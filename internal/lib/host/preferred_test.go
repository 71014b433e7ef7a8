package host

import (
	"net"
	"testing"
)

func TestThePreferredAddressIsThatOfTheLocalNetwork(t *testing.T) {
	t.Parallel()
	const up, tunnel = net.FlagUp | net.FlagRunning, net.FlagPointToPoint
	at := func(name, address string, flags net.Flags) candidate {
		return candidate{net.ParseIP(address), net.Interface{Name: name, Flags: flags}}
	}
	loopback, docker := at("lo", "127.0.0.1", up), at("docker0", "172.17.0.1", up)
	unplugged, vpn := at("eth0", "10.0.0.2", net.FlagUp), at("wg0", "10.8.0.2", up|tunnel)
	other, lan := at("eth1", "10.1.0.2", up), at("br0", "192.168.1.20", up)
	version6 := at("br0", "2001:db8::1", up)
	for _, c := range []struct {
		all          []candidate
		routed, want string
	}{
		{[]candidate{loopback, docker, other, lan}, "192.168.1.20", "192.168.1.20"},
		{[]candidate{docker, unplugged, vpn, version6, lan}, "", "192.168.1.20"},
		{[]candidate{vpn, lan}, "10.8.0.2", "192.168.1.20"},
		{[]candidate{at("tap0", "10.8.0.2", up), lan}, "10.8.0.2", "192.168.1.20"},
		{[]candidate{docker, vpn}, "10.8.0.2", "10.8.0.2"},
		{[]candidate{docker, version6}, "", "2001:db8::1"},
		{[]candidate{loopback, unplugged}, "", "127.0.0.1"},
	} {
		if got := best(c.all, net.ParseIP(c.routed)); got != c.want {
			t.Errorf("with the route from %q: got %s, want %s", c.routed, got, c.want)
		}
	}
}
