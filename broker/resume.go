package broker

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/uniomq/unio/broker/internal/ownership"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
)

// The part of a proxy in a move: see move.go.

// proxyState says whether a proxy passes on what its client sends.
type proxyState uint8

const (
	passing proxyState = iota
	pausing            // after the current packet
	paused
)

const (
	// transferTime is how long a proxy waits for another owner before it returns to the old one.
	transferTime = 3 * time.Second
	resumeTime   = (moveGrace - 2) * time.Second
	resumeRetry  = 10 * time.Millisecond // at first
)

// pauseIfAble tells the owner that nothing follows, if it has asked for that. The caller holds the
// lock of c.
func (p *proxy) pauseIfAble() {
	if there := p.there; p.state == pausing && !p.writing && p.received.between() {
		p.state = paused
		go func() { _, _ = there.Write([]byte{moveMarker}) }() // toClient notices an error
	}
}

// follow reads the rest of a ticket that begins with first, and goes to the next owner.
func (p *proxy) follow(first []byte) {
	t, err := readTicket(io.MultiReader(bytes.NewReader(first), p.there))
	if _ = p.there.Close(); err != nil {
		p.c.Close(ownership.ErrMoved)
		return
	}
	p.resume(t)
}

// resume shows a ticket to the next owner of the session. If that fails, the client must reconnect.
func (p *proxy) resume(ticket []byte) {
	c, began := p.c, time.Now()
	ctx, cancel := context.WithTimeout(c.b.ctx, resumeTime)
	defer cancel()
	for again := true; again && c.closeCause() == nil; {
		node, err := c.home(ctx, true)
		if err == nil && (node != p.node || time.Since(began) > transferTime) {
			if err = p.present(ctx, node, ticket); err == nil {
				return
			}
		}
		again = !errors.Is(err, errTicketRefused) &&
			clock.Sleep(ctx, resumeRetry+time.Since(began)/8)
	}
	c.Close(ownership.ErrMoved)
}

var errTicketRefused = errors.New("the next owner has refused the client")

func (p *proxy) present(ctx context.Context, node uint64, ticket []byte) error {
	c := p.c
	there, err := c.reach(ctx, node, p.number, true)
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { _ = there.Close() })
	if _, err = there.Write(ticket); err == nil {
		err = readConnack(there, c.version)
	}
	stop()
	c.Lock()
	if c.phase >= session.Closing {
		err = net.ErrClosed
	} else if err == nil {
		p.use(there, node)
		c.unpause()
	}
	c.Unlock()
	if err != nil {
		return errors.Join(err, there.Close())
	}
	go p.toClient()
	return nil
}

// readConnack reads the answer to a ticket, and nothing after it.
func readConnack(r io.Reader, v mqtt.Version) error {
	var b bytes.Buffer
	for size := 0; size == 0 || b.Len() < size; size = announcedSize(b.Bytes()) {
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
	case mqtt.UseAnotherServer, mqtt.ServerUnavailable, mqtt.ServerBusy:
		return connack.Reason
	default:
		return errTicketRefused
	}
}
