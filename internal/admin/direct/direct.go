// Package direct sends a message to one connected client, on whichever node it is, and waits for
// its acknowledgement or its answer. The admin API and AWS's API are built on it.
package direct

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/internal/lib/problem"
	"github.com/uniomq/unio/internal/transport/httpserver"
	"github.com/uniomq/unio/mqtt"
)

const (
	// DefaultTimeout is how long a caller waits unless it says otherwise, as in AWS IoT.
	DefaultTimeout = 5 * time.Second
	// MaxTimeout is the longest wait, as in AWS IoT.
	MaxTimeout = 15 * time.Second
	// replyTime is how long after its timeout another node may take to say what it knows.
	replyTime = 2 * time.Second
	// movePoll is how often a caller tries again while the client's session moves to another node.
	movePoll = 50 * time.Millisecond
	// moveTimeout is how long a node may take to say whether a session moves.
	moveTimeout = time.Second
	// maxCallers is how many callers may wait at a node, and maxOfTenant how many for one tenant.
	maxCallers, maxOfTenant = 1024, 64
)

// A Result says what has become of a message.
type Result string

// The results.
const (
	// Sent is for a message at QoS 0 that expects no answer, and has left.
	Sent         Result = "sent"
	Acknowledged Result = "acknowledged"
	Answered     Result = "answered"
	NotConnected Result = "not_connected"
	Denied       Result = "denied"
	// Unknown says that the client may have got the message, or may still get it.
	Unknown Result = "unknown"
)

// A Client names a session.
type Client struct{ ID, MountPoint string }

// A Request is a message for a client. It travels as JSON, so the names of its fields must stay.
type Request struct {
	To Client
	broker.Direct
}

// An Outcome is what the sender of a Request learns.
type Outcome struct {
	Result Result
	// Reason explains a Result other than success.
	Reason string `json:",omitempty"`
	// IsAcknowledged is also set if only the answer is missing.
	IsAcknowledged bool    `json:",omitempty"`
	Answer         *Answer `json:",omitempty"`
}

// An Answer is the message with which a client has answered.
type Answer struct {
	Topic   string
	Payload []byte
	// Properties are as mqtt.Properties.AppendForwarded writes them.
	Properties []byte `json:",omitempty"`
}

// The codes of the problems that Send returns. After each of them nothing was sent.
const (
	// CodeBusy says that too many callers wait, or that a queue is full.
	CodeBusy = "too_many_requests"
	// CodeTooLarge says that the client accepts no packet of that size.
	CodeTooLarge = "too_large"
	// CodeRefused says that the client's listener does not allow the topic or the QoS.
	CodeRefused = "refused"
	// CodeNodeMissing says that a node which may have the client does not respond.
	CodeNodeMissing = "node_missing"

	codeNotHere = "not_here"
)

// A Sender sends Requests, and carries out those of other nodes. Its methods are safe for
// concurrent use.
type Sender struct {
	broker *broker.Broker
	locate *fanout.Request[Client, struct{}]
	moved  *fanout.Request[Client, struct{}]
	// send is a feed of one value, because a request could not wait for long enough.
	send *fanout.Feed[Request, Outcome]

	// callerLimit is maxCallers, or less if the process may open few files.
	callerLimit int

	mu       sync.Mutex
	callers  int
	ofTenant map[string]int
}

// New returns a Sender, and registers its requests between nodes.
func New(b *broker.Broker, nodes *fanout.Nodes) *Sender {
	s := &Sender{broker: b, ofTenant: make(map[string]int)}
	s.callerLimit = min(maxCallers, resources.OpenFiles().Operators())
	s.locate = fanout.AddInternal(nodes, "direct-locate", s.locateHere)
	s.moved = fanout.AddInternal(nodes, "direct-moved", s.hasMovedHere)
	s.send = fanout.AddFeed(nodes, "direct-send", s.sendHere)
	return s
}

// Send sends a Request once, and waits. An error is a *problem.Problem with one of the codes above.
func (s *Sender) Send(ctx context.Context, r Request) (Outcome, error) {
	tenant, _ := broker.SplitTenant(r.To.MountPoint)
	if err := s.enter(tenant); err != nil {
		return Outcome{}, err
	}
	defer s.leave(tenant)
	httpserver.SetAside(ctx)
	for deadline := time.Now().Add(r.Timeout); ; {
		out, err := s.sendToOwner(ctx, r)
		if out.Result != NotConnected || !s.isMoving(ctx, r.To) {
			return out, err
		}
		r.Timeout = time.Until(deadline) - movePoll
		if r.Timeout <= 0 || !clock.Sleep(ctx, movePoll) {
			return Outcome{}, problem.New(http.StatusServiceUnavailable, CodeNodeMissing,
				"nothing was sent: the client's session is moving to another node")
		}
	}
}

// isMoving reports whether a client that no session has is connected nevertheless.
func (s *Sender) isMoving(ctx context.Context, c Client) bool {
	ctx, cancel := context.WithTimeout(ctx, moveTimeout)
	defer cancel()
	_, _, err := s.moved.Find(ctx, c, codeNotHere)
	return err == nil
}

// hasMovedHere returns a problem with codeNotHere unless this node has the socket of a client whose
// session has moved.
func (s *Sender) hasMovedHere(_ context.Context, c Client) (struct{}, error) {
	if !s.broker.HasMoved(c.ID, c.MountPoint) {
		return struct{}{}, problem.New(http.StatusNotFound, codeNotHere, notConnected.Reason)
	}
	return struct{}{}, nil
}

// sendToOwner gives a Request to the node that has the client's session.
func (s *Sender) sendToOwner(ctx context.Context, r Request) (Outcome, error) {
	_, node, err := s.locate.Find(ctx, r.To, codeNotHere)
	if p, ok := errors.AsType[*problem.Problem](err); ok && p.Code == codeNotHere {
		return notConnected, nil
	}
	if err != nil {
		// The error names the nodes, which the operators of tenants must not learn.
		return Outcome{}, problem.New(http.StatusServiceUnavailable, CodeNodeMissing,
			"nothing was sent: a node that may have the client is not responding")
	}
	ctx, cancel := context.WithTimeout(ctx, r.Timeout+replyTime)
	defer cancel()
	out := Outcome{Result: Unknown, Reason: "the node with the session has stopped or not responded"}
	err = s.send.From(ctx, node, r, func(o Outcome) error {
		out = o
		return nil
	})
	p, isAnswer := errors.AsType[*problem.Problem](err)
	if isAnswer && p.Status < http.StatusInternalServerError {
		return Outcome{}, p
	}
	return out, nil
}

var notConnected = Outcome{Result: NotConnected, Reason: "no client with this id is connected"}

// enter counts a caller until leave, or refuses it.
func (s *Sender) enter(tenant string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.callers >= s.callerLimit || tenant != "" && s.ofTenant[tenant] >= maxOfTenant {
		return problem.New(http.StatusTooManyRequests, CodeBusy, fmt.Sprintf("nothing was sent: "+
			"at most %d callers can wait for clients, and %d for those of one tenant",
			s.callerLimit, maxOfTenant))
	}
	s.callers++
	s.ofTenant[tenant]++
	return nil
}

func (s *Sender) leave(tenant string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.callers--
	s.ofTenant[tenant]--
	if s.ofTenant[tenant] == 0 {
		delete(s.ofTenant, tenant)
	}
}

// locateHere returns a problem with codeNotHere unless this node has the client's session. It then
// knows whether the client is connected, also while another node is lost.
func (s *Sender) locateHere(_ context.Context, c Client) (struct{}, error) {
	session, ok := s.broker.Session(c.ID, c.MountPoint)
	if !ok || session.Internal() ||
		session.Client() == nil && !session.Stored() {
		return struct{}{}, problem.New(http.StatusNotFound, codeNotHere, notConnected.Reason)
	}
	return struct{}{}, nil
}

// sendHere sends a Request to a client of this node, and emits its Outcome.
func (s *Sender) sendHere(ctx context.Context, r Request, emit func(Outcome) error) error {
	session, ok := s.broker.Session(r.To.ID, r.To.MountPoint)
	if !ok {
		return emit(notConnected)
	}
	receipt, err := session.SendDirect(ctx, r.Direct)
	out := Outcome{Result: Sent, IsAcknowledged: receipt.Acknowledged}
	switch m := receipt.Answer; {
	case errors.Is(err, broker.ErrNotConnected):
		out = notConnected
	case errors.Is(err, broker.ErrDenied):
		out.Result, out.Reason = Denied, err.Error()
	case errors.Is(err, broker.ErrUnconfirmed):
		out.Result, out.Reason = Unknown, whatIsMissing(receipt, r.QoS)
	case err != nil:
		return refusal(err)
	case m != nil:
		out.Result, out.Answer = Answered, &Answer{m.Topic, m.Payload, m.Properties}
	case receipt.Acknowledged:
		out.Result = Acknowledged
	}
	return emit(out)
}

// whatIsMissing explains the Result Unknown.
func whatIsMissing(r broker.Receipt, qos byte) string {
	const when = " before the timeout or the end of the connection"
	switch {
	case !r.Sent:
		return "the message has not left the client's queue" + when
	case qos > 0 && !r.Acknowledged:
		return "the client has not acknowledged the message" + when
	default:
		return "the client has not answered" + when
	}
}

// refusal returns the problem for a message that the broker has not sent.
func refusal(err error) error {
	detail := "nothing was sent: " + err.Error()
	switch {
	case errors.Is(err, mqtt.QuotaExceeded):
		return problem.New(http.StatusTooManyRequests, CodeBusy, detail)
	case errors.Is(err, mqtt.PacketTooLarge):
		return problem.New(http.StatusRequestEntityTooLarge, CodeTooLarge, detail)
	default:
		return problem.New(http.StatusConflict, CodeRefused, detail)
	}
}
