package mdns

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"testing"

	"golang.org/x/net/dns/dnsmessage"
)

var loopback = netip.MustParseAddr("127.0.0.1")

// serve answers questions on the loopback interface. It denies a name that it does not know, or is
// silent about it.
func serve(t *testing.T, known map[string]string, denies bool) netip.AddrPort {
	t.Helper()
	socket, err := net.ListenUDP("udp4", &net.UDPAddr{IP: loopback.AsSlice()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })
	go func() {
		buffer := make([]byte, maxMessage)
		for {
			var question dnsmessage.Message
			n, from, err := socket.ReadFromUDPAddrPort(buffer)
			if err != nil || question.Unpack(buffer[:n]) != nil {
				return
			}
			answer := answerTo(&question, nil)
			answer.RCode = dnsmessage.RCodeNameError
			if address, ok := known[question.Questions[0].Name.String()]; ok {
				answer = answerTo(&question, []netip.Addr{netip.MustParseAddr(address)})
			} else if !denies {
				continue
			}
			packet, _ := answer.Pack()
			_, _ = socket.WriteToUDPAddrPort(packet, from)
		}
	}()
	return netip.MustParseAddrPort(socket.LocalAddr().String())
}

func TestALocalNameIsFoundUnlessTheServerHasIt(t *testing.T) {
	t.Parallel()
	network := serve(t, map[string]string{
		"garage.local.": "192.0.2.1", "office.local.": "192.0.2.2", "a.b.local.": "192.0.2.3",
	}, false)
	find := func(ctx context.Context, name dnsmessage.Name) []netip.Addr {
		return askFrom(ctx, []netip.Addr{loopback, loopback}, network, name)
	}
	denying := serve(t, map[string]string{"office.local.": "192.0.2.9"}, true).String()
	for _, c := range []struct {
		server, name string
		want         []string
	}{
		{denying, "garage.local.", []string{"192.0.2.1"}},
		{denying, "office.local.", []string{"192.0.2.9"}},
		{denying, "nobody.local.", nil},
		{denying, "a.b.local.", nil},
		{serve(t, nil, false).String(), "garage.local.", []string{"192.0.2.1"}},
		{"no address", "garage.local.", []string{"192.0.2.1"}},
		{"no address", "example.org.", nil},
	} {
		r := net.Resolver{
			PreferGo: true,
			Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
				return dial(ctx, network, c.server, find)
			},
		}
		if got, err := r.LookupHost(t.Context(), c.name); !slices.Equal(got, c.want) {
			t.Errorf("%s with the server %s: got %v (%v), want %v", c.name, c.server, got, err,
				c.want)
		}
	}
}
