package relay

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/uniomq/unio/broker/internal/ownership"
	"github.com/uniomq/unio/broker/internal/packetsize"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
)

// Marker is a byte with which no packet begins. Between packets, an owner sends it to make the
// proxy pause, the proxy sends it after its last packet, and the owner sends it before the ticket.
const Marker = 0

// GraceSeconds is how long a moving session and its will wait for the connection.
const GraceSeconds = 10

const (
	// transferTime is how long a proxy waits for another owner before it returns to the old one.
	transferTime = 3 * time.Second
	resumeTime   = (GraceSeconds - 2) * time.Second
	firstRetry   = 10 * time.Millisecond
)

// ErrHandedOver ends the use of a session's old owner while the client stays connected. Package
// broker exports it under the same name.
var ErrHandedOver = fmt.Errorf("the session moves to another node, and the connection follows: %w",
	mqtt.UseAnotherServer)

var errTicketRefused = errors.New("the next owner has refused the client")

// state says whether a Proxy passes on what its client sends.
type state uint8

const (
	passing state = iota
	pausing       // It stops after the current packet.
	paused
)

// handleMarker handles a Marker of the owner. The first one asks the proxy to pause. The second one
// precedes the ticket, which begins in rest: a goroutine takes it to the next owner, and the result
// is ErrHandedOver. The lock is held.
func (p *Proxy) handleMarker(rest []byte) error {
	switch p.state {
	case paused:
		go p.follow(bytes.Clone(rest))
		return ErrHandedOver
	case pausing: // The client has sent a marker itself.
		return mqtt.MalformedPacket
	default:
		p.table.noteMove(p)
		p.state = pausing
		p.pauseIfAble()
		return nil
	}
}

// pauseIfAble tells the owner that nothing follows, if it has asked for that. The lock is held.
func (p *Proxy) pauseIfAble() {
	owner := p.owner
	if p.state == pausing && !p.isWriting && p.received.between() {
		p.state = paused
		go func() { _, _ = owner.Write([]byte{Marker}) }() // toClient notices an error.
	}
}

// follow reads the rest of a ticket that begins with first, and goes to the next owner.
func (p *Proxy) follow(first []byte) {
	ticket, err := ReadTicket(io.MultiReader(bytes.NewReader(first), p.owner))
	_ = p.owner.Close()
	if err != nil {
		p.client.Close(ownership.ErrMoved)
		return
	}
	p.Resume(ticket)
}

// PauseAt prepares a Proxy that was just added, for a client that this broker, node, has served
// until now. Resume must follow.
func (p *Proxy) PauseAt(node uint64) {
	p.table.noteMove(p)
	// The client has got its CONNACK from this broker.
	p.node, p.state, p.isAnswered, p.sent.connack = node, paused, true, true
}

// Resume shows a ticket to the next owner of the session. If that fails, the client must reconnect.
func (p *Proxy) Resume(ticket []byte) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(p.table.Context, resumeTime)
	defer cancel()
	for !p.isClosing() {
		node, err := p.client.FindOwner(ctx)
		// While the old owner is still named, the move may be under way, so it gets transferTime.
		if err == nil && (node != p.node || time.Since(began) > transferTime) {
			err = p.present(ctx, node, ticket)
			if err == nil {
				return
			}
		}
		if errors.Is(err, errTicketRefused) || !clock.Sleep(ctx, firstRetry+time.Since(began)/8) {
			break
		}
	}
	p.client.Close(ownership.ErrMoved)
}

func (p *Proxy) isClosing() bool {
	p.client.Lock()
	defer p.client.Unlock()
	return p.client.IsClosing()
}

// present shows a ticket to one node, and goes on with it if it accepts.
func (p *Proxy) present(ctx context.Context, node uint64, ticket []byte) error {
	owner, err := p.client.DialOwner(ctx, node, p.number)
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = owner.Close() })
	_, err = owner.Write(ticket)
	if err == nil {
		err = readConnack(owner, p.version)
	}
	stop()
	p.client.Lock()
	if p.client.IsClosing() {
		err = net.ErrClosed
	} else if err == nil {
		p.use(owner, node)
		p.client.Unpause()
	}
	p.client.Unlock()
	if err != nil {
		return errors.Join(err, owner.Close())
	}
	go p.toClient()
	return nil
}

// ReadTicket reads an encoded ticket, and nothing after it. The first four bytes are the length of
// the rest, and are part of the result.
func ReadTicket(r io.Reader) ([]byte, error) {
	var b bytes.Buffer
	_, err := io.CopyN(&b, r, 4)
	if err == nil {
		_, err = io.CopyN(&b, r, int64(binary.BigEndian.Uint32(b.Bytes())))
	}
	return b.Bytes(), err
}

// readConnack reads the answer to a ticket, and nothing after it.
func readConnack(r io.Reader, v mqtt.Version) error {
	var b bytes.Buffer
	for size := 0; size == 0 || b.Len() < size; size = packetsize.Announced(b.Bytes()) {
		if _, err := io.CopyN(&b, r, int64(max(size-b.Len(), 1))); err != nil {
			return err
		}
	}
	var connack mqtt.Connack
	if err := connack.Decode(v, b.Bytes()); err != nil {
		return err
	}
	switch connack.Reason {
	case mqtt.Success:
		return nil
	// These may pass, so Resume tries again. Any other refusal is final.
	case mqtt.UseAnotherServer, mqtt.ServerUnavailable, mqtt.ServerBusy:
		return connack.Reason
	default:
		return errTicketRefused
	}
}
