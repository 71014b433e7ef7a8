// Package mdns lets Go's resolver find names such as garage.local, by multicast DNS (RFC 6762). A
// static binary cannot use the C library's module for that.
//
// The DNS server is asked first, because some networks have such names there. Only names with one
// label before .local count, and only IPv4 addresses, as with nss-mdns in its usual set-up.
package mdns

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

const (
	// serverPatience is how long the DNS server has before the network is asked.
	serverPatience = 500 * time.Millisecond
	maxMessage     = 9000 // RFC 6762, 17
)

// Dial is for net.Resolver.Dial.
func Dial(ctx context.Context, network, server string) (net.Conn, error) {
	return dial(ctx, network, server, askNetwork)
}

// A finder returns the addresses of a name, or none.
type finder func(ctx context.Context, name dnsmessage.Name) []netip.Addr

func dial(ctx context.Context, network, server string, find finder) (net.Conn, error) {
	nc, err := new(net.Dialer).DialContext(ctx, network, server)
	if !strings.HasPrefix(network, "udp") {
		return nc, err
	}
	udp, _ := nc.(*net.UDPConn)
	return &exchange{UDPConn: udp, unreachable: err, ctx: ctx, find: find}, nil
}

// An exchange is one question of the resolver, with its answer. The resolver sends datagrams only
// to a net.PacketConn, which *net.UDPConn makes it.
type exchange struct {
	*net.UDPConn       // It is nil if the server is unreachable.
	unreachable  error // It is the error of dialing or writing.

	ctx      context.Context
	find     finder
	deadline time.Time
	// local is the question, if it is about a local name and the network was not asked yet.
	local *dnsmessage.Message
}

func (e *exchange) SetDeadline(t time.Time) error {
	e.deadline = t
	if e.unreachable != nil {
		return nil
	}
	return e.UDPConn.SetDeadline(t)
}

func (e *exchange) Close() error {
	if e.UDPConn == nil {
		return nil
	}
	return e.UDPConn.Close()
}

func (e *exchange) Write(p []byte) (int, error) {
	if question := new(dnsmessage.Message); question.Unpack(p) == nil && isLocal(question) {
		e.local = question
	}
	if e.unreachable == nil {
		_, e.unreachable = e.UDPConn.Write(p)
	}
	if e.unreachable != nil && e.local == nil {
		return 0, e.unreachable
	}
	return len(p), nil
}

func isLocal(m *dnsmessage.Message) bool {
	if len(m.Questions) != 1 {
		return false
	}
	q := &m.Questions[0]
	_, domain, _ := strings.Cut(q.Name.String(), ".")
	return strings.EqualFold(domain, "local.") &&
		(q.Type == dnsmessage.TypeA || q.Type == dnsmessage.TypeAAAA)
}

// Read returns the server's answer, unless that lacks a local name which the network has.
func (e *exchange) Read(p []byte) (int, error) {
	question := e.local
	if question == nil {
		return e.UDPConn.Read(p)
	}
	e.local = nil
	n, err := 0, e.unreachable
	if err == nil {
		_ = e.SetReadDeadline(time.Now().Add(serverPatience)) // The read reports a fault.
		n, err = e.UDPConn.Read(p)
		_ = e.SetReadDeadline(e.deadline)
	}
	if err == nil && knowsName(p[:n]) {
		return n, nil
	}
	if found := e.find(e.ctx, question.Questions[0].Name); len(found) > 0 {
		answer, err := answerTo(question, found).Pack()
		return copy(p, answer), err
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return e.UDPConn.Read(p) // The server is only slow, perhaps.
	}
	return n, err
}

func knowsName(answer []byte) bool {
	header, err := new(dnsmessage.Parser).Start(answer)
	return err == nil && header.RCode == dnsmessage.RCodeSuccess
}

// answerTo returns the answer that a server would give. It is empty for a question about IPv6.
func answerTo(question *dnsmessage.Message, found []netip.Addr) *dnsmessage.Message {
	answer := &dnsmessage.Message{
		Header:    dnsmessage.Header{ID: question.ID, Response: true, Authoritative: true},
		Questions: question.Questions,
	}
	q := &question.Questions[0]
	if q.Type != dnsmessage.TypeA {
		return answer
	}
	for _, address := range found {
		answer.Answers = append(answer.Answers, dnsmessage.Resource{
			Header: dnsmessage.ResourceHeader{Name: q.Name, Class: dnsmessage.ClassINET},
			Body:   &dnsmessage.AResource{A: address.As4()},
		})
	}
	return answer
}
