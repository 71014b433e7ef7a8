package reach

import (
	"errors"
	"net"
	"net/netip"
	"testing"
)

func TestWhichAddressesFlowsReach(t *testing.T) {
	t.Parallel()
	confined := Policy{Confined: true, Hosts: []string{"10.1.0.0/16", "db", "169.254.169.254"}}
	own := []net.Addr{
		&net.IPNet{IP: net.ParseIP("192.0.2.7"), Mask: net.CIDRMask(24, 32)},
		&net.IPNet{IP: net.ParseIP("2001:db8::7"), Mask: net.CIDRMask(64, 128)},
	}
	for _, c := range []struct {
		file, api bool
		all       []string
	}{
		{false, false, []string{
			"169.254.169.254", "::ffff:169.254.169.254", "64:ff9b::a9fe:a9fe", "fe80::1%eth0",
			"fd00:ec2::254", "168.63.129.16", "100.100.100.200", "0.0.0.0", "::", "224.0.0.1",
			"255.255.255.255", "192.0.0.192", "fd20:ce::254", "fd00:ec2::23", "fd00:42::42",
			"fd00:a9fe:a9fe::1", "fd00:c1::a9fe:a9fe", "64:ff9b::c000:c0",
		}},
		{true, false, []string{
			"127.0.0.1", "::1", "::ffff:127.0.0.2", "10.0.0.1", "172.16.0.1", "192.168.1.1",
			"100.64.0.1", "fd12::1", "fec0::1", "64:ff9b:1::a00:1",
			"192.0.2.7", "::ffff:192.0.2.7", "2001:db8::7",
		}},
		{true, true, []string{"192.0.2.1", "2001:db8::1", "10.1.2.3"}},
	} {
		for _, address := range c.all {
			ip := netip.MustParseAddr(address)
			file, api := Policy{}.judge("x", ip, own), confined.judge("x", ip, own)
			if named := confined.judge("DB", ip, own); file == nil != c.file ||
				api == nil != c.api || named == nil != c.file {
				t.Errorf("%s: file %v; API %v; by an allowed name %v", ip, file, api, named)
			}
		}
	}
	for network, address := range map[string]string{"unix": "/run/none", "tcp": "localhost:1"} {
		if _, err := confined.Dial(t.Context(), network, address); !errors.Is(err, errForbidden) {
			t.Errorf("API, %s: %v", address, err)
		}
		if _, err := (Policy{}).Dial(t.Context(), network, address); errors.Is(err, errForbidden) {
			t.Errorf("file, %s: %v", address, err)
		}
	}
}
