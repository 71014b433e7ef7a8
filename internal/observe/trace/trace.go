// Package trace records what selected clients send and receive, packet by packet, so that an
// operator can see why something does not work. A trace is text, JSON, or a file for Wireshark.
//
//	traces := trace.New(trace.Options{Broker: b})
//	info, err := traces.Begin(trace.Request{Client: "sensor-1", MaxSeconds: 60})
//	err = traces.Write(ctx, w, info.ID, trace.Text, trace.Reading{Follow: true})
//
// A trace ends by itself: after some time, or when it is large enough. Its records are in memory,
// and all traces together have a limit. The broker never waits for a reader, because a reader only
// looks at what is there. There is one goroutine for each trace. Close waits for it.
//
// Passwords and authentication data are never recorded. Payloads are recorded only if somebody asks
// for them, and those on $CONTROL topics never, because they may contain passwords.
package trace

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/topic"
)

// The limits of a Request that names none. With memory_limit, DefaultBytes is a sixteenth of it if
// that is less.
const (
	DefaultSeconds = 10 * 60
	DefaultBytes   = 64 << 20
)

// The largest values in a Request.
const (
	MostSeconds = 24 * 60 * 60
	MostBytes   = 256 << 20
)

// maxAddress is the largest length of Request.Address, whose IPv6 zone could have any.
const maxAddress = 256

// WholePayload as Request.Payload records payloads completely.
const WholePayload = -1

// Request says what to trace, and for how long. A client belongs to the trace if it has everything
// that Client, User and Address name. Without all of them, every client belongs to it.
type Request struct {
	Client  string `json:"client,omitempty"`  // client id
	User    string `json:"user,omitempty"`    // user name
	Address string `json:"address,omitempty"` // an IP address or network, such as 10.1.0.0/16
	// Topic is a topic filter. The trace then has only messages to these topics, and no other
	// packets. The mount point of a listener is a part of the topic.
	Topic string `json:"topic,omitempty"`
	// Tenant makes it a trace of this tenant's clients. Topic is then without the tenant's prefix.
	Tenant string `json:"tenant,omitempty"`

	// The trace ends when it reaches one of these limits. Zero means the default. MaxPackets has
	// none.
	MaxSeconds int   `json:"max_seconds" required:"false"`
	MaxBytes   int64 `json:"max_bytes" required:"false"` // of memory
	MaxPackets int   `json:"max_packets,omitempty"`

	// Payload is how many bytes of each payload are recorded; WholePayload: all.
	Payload int `json:"payload" required:"false"`
}

// A RequestError says what is wrong with a Request.
type RequestError struct {
	Field  string // as in JSON
	Detail string
}

// Error returns the field and the detail.
func (e *RequestError) Error() string { return e.Field + ": " + e.Detail }

// setDefaults checks a request, and replaces limits that are zero.
func (r *Request) setDefaults() error {
	r.MaxSeconds = cmp.Or(r.MaxSeconds, DefaultSeconds)
	for field, text := range map[string]string{"client": r.Client, "user": r.User} {
		if len(text) > math.MaxUint16 {
			return &RequestError{field, fmt.Sprintf("longer than %d bytes", math.MaxUint16)}
		}
	}
	if _, err := parseNetwork(r.Address); err != nil || len(r.Address) > maxAddress {
		return &RequestError{"address", "not an IP address or network"}
	}
	if r.Tenant != "" && !broker.ValidTenant(r.Tenant) {
		return &RequestError{"tenant", "not the name of a tenant"}
	}
	if r.Topic != "" {
		if err := topic.ValidFilter(r.Topic); err != nil {
			return &RequestError{"topic", err.Error()}
		}
		if _, _, shared := topic.SplitShare(r.Topic); shared {
			return &RequestError{"topic", "a shared subscription, not a topic filter"}
		}
	}
	payload := int64(r.Payload)
	if payload == WholePayload {
		payload = 0
	}
	for _, n := range []struct {
		field       string
		value, most int64
	}{
		{"max_seconds", int64(r.MaxSeconds), MostSeconds},
		{"max_bytes", r.MaxBytes, MostBytes},
		{"max_packets", int64(r.MaxPackets), 1 << 40},
		{"payload", payload, MostBytes},
	} {
		if n.value < 0 || n.value > n.most {
			return &RequestError{n.field, fmt.Sprintf("not between 0 and %d", n.most)}
		}
	}
	return nil
}

// parseNetwork parses an IP address or network. The zero Prefix stands for "".
func parseNetwork(s string) (netip.Prefix, error) {
	if s == "" {
		return netip.Prefix{}, nil
	}
	if a, err := netip.ParseAddr(s); err == nil {
		return a.Unmap().Prefix(a.Unmap().BitLen())
	}
	p, err := netip.ParsePrefix(s)
	return p.Masked(), err
}

// addressOf returns the IP address and port of a socket. It is invalid if there is none, as for a
// Unix socket.
func addressOf(a net.Addr) netip.AddrPort {
	if tcp, ok := a.(*net.TCPAddr); ok {
		at := tcp.AddrPort()
		return netip.AddrPortFrom(at.Addr().Unmap().WithZone(""), at.Port())
	}
	return netip.AddrPort{}
}

// selector returns the function that decides whether a client belongs to the trace.
func (r *Request) selector() func(c *broker.Client) bool {
	network, _ := parseNetwork(r.Address) // setDefaults has checked it
	client, user, tenant := r.Client, r.User, r.Tenant
	return func(c *broker.Client) bool {
		return (client == "" || c.ID == client) && (tenant == "" || c.TenantName() == tenant) &&
			(user == "" || c.HasUsername && c.Username == user) &&
			(!network.IsValid() || network.Contains(addressOf(c.RemoteAddr).Addr()))
	}
}

// An End says why a trace has ended.
type End string

// The reasons why a trace ends.
const (
	EndTime    End = "time"    // MaxSeconds
	EndSize    End = "size"    // MaxBytes
	EndPackets End = "packets" // MaxPackets
	EndMemory  End = "memory"  // all traces together have used the memory that they may use
	EndStopped End = "stopped" // somebody has called Stop
)

// Info describes a trace.
type Info struct {
	ID int `json:"id"`
	// Node is the machine of a cluster that has the trace. Traces do not set it.
	Node string `json:"node,omitempty"`
	Request
	Began   time.Time `json:"began"`
	Ended   time.Time `json:"ended,omitzero"` // zero: the trace goes on
	End     End       `json:"end,omitempty"`
	Deleted time.Time `json:"deleted,omitzero"` // when an ended trace will be deleted
	Packets int       `json:"packets"`
	Records uint64    `json:"records"` // packets and other events
	Bytes   int64     `json:"bytes"`   // of memory
}

// Errors of Traces.
var (
	ErrUnknown = errors.New("there is no such trace")
	// ErrNoRoom means that there are too many traces, or that they have used the memory for traces.
	ErrNoRoom = errors.New("the other traces leave no room; delete one of them")
	ErrClosed = errors.New("the broker does not run")
)
