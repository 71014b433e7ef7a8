package mdns

import (
	"context"
	"math"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

const (
	// A question is sent so often, and each time waits so long, because a wireless network does not
	// repeat a lost multicast packet.
	attempts        = 3
	attemptPatience = 500 * time.Millisecond
	// maxAddresses keeps an answer within the resolver's buffer.
	maxAddresses = 8
)

var group = netip.MustParseAddrPort("224.0.0.251:5353")

// askNetwork is the finder that asks on all interfaces.
func askNetwork(ctx context.Context, name dnsmessage.Name) []netip.Addr {
	return askFrom(ctx, ownAddresses(), group, name)
}

// ownAddresses returns an IPv4 address of each interface that has multicast.
func ownAddresses() (all []netip.Addr) {
	const needed = net.FlagUp | net.FlagMulticast
	interfaces, _ := net.Interfaces() // After an error there are none.
	for _, i := range interfaces {
		if i.Flags&needed != needed {
			continue
		}
		addresses, _ := i.Addrs()
		for _, a := range addresses {
			if prefix, err := netip.ParsePrefix(a.String()); err == nil && prefix.Addr().Is4() {
				all = append(all, prefix.Addr())
				break
			}
		}
	}
	return all
}

// askFrom asks from each of the own addresses, which selects its interface, and returns the first
// answer.
func askFrom(
	ctx context.Context, own []netip.Addr, to netip.AddrPort, name dnsmessage.Name,
) (found []netip.Addr) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var asking sync.WaitGroup
	var first sync.Once
	for _, from := range own {
		asking.Go(func() {
			if addresses := ask(ctx, from, to, name); len(addresses) > 0 {
				first.Do(func() { found = addresses })
				cancel()
			}
		})
	}
	asking.Wait()
	return found
}

// ask sends a one-shot question, which responders answer to its own port (RFC 6762, 5.1 and 6.7).
func ask(
	ctx context.Context, from netip.Addr, to netip.AddrPort, name dnsmessage.Name,
) []netip.Addr {
	socket, err := net.ListenUDP("udp4", net.UDPAddrFromAddrPort(netip.AddrPortFrom(from, 0)))
	if err != nil {
		return nil
	}
	defer socket.Close()
	defer context.AfterFunc(ctx, func() { _ = socket.Close() })()
	question := dnsmessage.Message{
		Header: dnsmessage.Header{ID: uint16(rand.N(math.MaxUint16))},
		Questions: []dnsmessage.Question{
			{Name: name, Type: dnsmessage.TypeA, Class: dnsmessage.ClassINET},
		},
	}
	packet, err := question.Pack()
	if err != nil {
		return nil
	}
	buffer := make([]byte, maxMessage)
	for range attempts {
		if _, err := socket.WriteToUDPAddrPort(packet, to); err != nil {
			return nil
		}
		_ = socket.SetReadDeadline(time.Now().Add(attemptPatience)) // The read reports a fault.
		for n, err := socket.Read(buffer); err == nil; n, err = socket.Read(buffer) {
			if found := addressesIn(buffer[:n], name); len(found) > 0 {
				return found
			}
		}
	}
	return nil
}

// addressesIn returns the IPv4 addresses of a name in an answer. It reads no further than the
// answers, because small responders add records that are not valid.
func addressesIn(packet []byte, name dnsmessage.Name) (found []netip.Addr) {
	var p dnsmessage.Parser
	header, err := p.Start(packet)
	if err != nil || !header.Response || p.SkipAllQuestions() != nil {
		return nil
	}
	for r, err := p.Answer(); err == nil && len(found) < maxAddresses; r, err = p.Answer() {
		a, isAddress := r.Body.(*dnsmessage.AResource)
		if isAddress && strings.EqualFold(r.Header.Name.String(), name.String()) {
			found = append(found, netip.AddrFrom4(a.A))
		}
	}
	return found
}
