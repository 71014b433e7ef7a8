package broker

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/internal/lib/limits/resources"
	"github.com/uniomq/unio/mqtt"
)

// A server does not repeat a message that its client has refused, and it repeats one that has ended
// the connection for ever. So a Link does neither. A message for which there is no room waits in
// memory, without an acknowledgement, and a packet that is too large is passed over. Meanwhile the
// messages to the other broker go on, which may be what makes room.

// receiving is the state of the messages from another broker. Only the reader uses it.
type receiving struct {
	parked      []parked // in the order of their arrival
	parkedBytes int
	waiting     atomic.Bool // some are parked; for all goroutines
	skip        int         // bytes of a packet that is too large, which have not arrived yet
}

// parked is a message that the hooks have accepted, and for which there was no room.
type parked struct {
	packet []byte // PUBLISH in 5.0
	digest uint64
	id     uint16

	delay    int64 // This is batch.delay.
	isReplay bool
	isLoser  bool // It has lost a conflict.
}

const (
	// maxParked is how many bytes may be parked. The other broker usually stops long before, at the
	// end of its window. Each message counts with parkedCost more than its size.
	maxParked, parkedCost = 16 << 20, 256
	// headSize is how many bytes of a PUBLISH are enough for its topic and its properties.
	headSize = 128 << 10
)

var errNoCapacityHere = errors.New("this broker has no room for the messages of the remote broker")

// receive routes a message at QoS 1 or 2 that admit has accepted, or parks it.
func (c linkConn) receive(bt *batch, p *mqtt.Publish, digest uint64, isLoser bool) error {
	pe := c.peer
	// A message must not overtake parked ones.
	if len(pe.parked) == 0 && c.routeIfAble(bt, p, digest, isLoser) {
		return nil
	}
	// The other broker may repeat a parked message, because that has no acknowledgement yet.
	if p.Dup && slices.ContainsFunc(pe.parked, func(m parked) bool { return m.id == p.PacketID }) {
		return nil
	}
	if int64(pe.parkedBytes) >= parkedLimit(c.b.memory.Largest()) {
		return errNoCapacity // the other broker sends them again on the next connection
	}
	m := parked{p.Append(nil, mqtt.V5), digest, p.PacketID, bt.delay, bt.isReplay, isLoser}
	pe.parked = append(pe.parked, m)
	pe.parkedBytes += len(m.packet) + parkedCost
	pe.waiting.Store(true)
	return nil
}

// parkedLimit returns maxParked, or less if those could use up the memory that they wait for.
func parkedLimit(memory int64) int64 {
	if memory > 0 {
		return min(memory/8, maxParked)
	}
	return maxParked
}

// routeIfAble routes and acknowledges a message, if there is room for it. Otherwise p and bt.delay
// describe what must be parked.
func (c linkConn) routeIfAble(bt *batch, p *mqtt.Publish, digest uint64, isLoser bool) bool {
	if err := c.postpone(bt, p); err != nil {
		if _, isFull := errors.AsType[*resources.NoRoomError](err); isFull {
			return false
		}
		c.addAck(bt, p, digest, c.refuseDelayed(bt, p, err))
		return true
	}
	c.load(bt, p)
	if c.lacksCapacity(bt) {
		return false
	}
	c.addAck(bt, p, digest, c.route(bt))
	if isLoser {
		c.repeatWinner(bt, p)
	}
	return true
}

// unpark routes the parked messages as far as there is room. It is called for each PINGRESP.
func (c linkConn) unpark(bt *batch) error {
	pe := c.peer
	defer func() { bt.isReplay = false }()
	for len(pe.parked) > 0 {
		m, p := pe.parked[0], &bt.publish
		bt.delay, bt.isReplay = m.delay, m.isReplay
		if err := p.Decode(mqtt.V5, m.packet); err != nil {
			return err
		}
		if !c.routeIfAble(bt, p, m.digest, m.isLoser) {
			return nil
		}
		pe.parked[0] = parked{}
		pe.parked = pe.parked[1:]
		pe.parkedBytes -= len(m.packet) + parkedCost
	}
	pe.waiting.Store(false)
	return nil
}

// skipped returns p without the bytes that belong to a packet that is too large.
func (pe *peer) skipped(p []byte) []byte {
	n := min(pe.skip, len(p))
	pe.skip -= n
	return p[n:]
}

// unframed refuses and skips a PUBLISH above MaxPacketSize, and returns the bytes after it. It
// returns p itself until the topic and the properties have arrived, which the acknowledgement and
// the counted drop need. Any other error ends the connection.
func (pe *peer) unframed(c *conn, bt *batch, p []byte, err error) ([]byte, error) {
	if !errors.Is(err, mqtt.PacketTooLarge) || mqtt.Type(p[0]>>4) != mqtt.PUBLISH {
		return nil, err
	}
	size, n := binary.Uvarint(p[1:]) // the remaining length has the same format
	body, head := p[1+n:], min(int(size), headSize)
	if len(body) < head {
		return p, nil
	}
	m := &bt.publish
	frame := append(binary.AppendUvarint([]byte{p[0]}, uint64(head)), body[:head]...)
	if err := m.Decode(c.version, frame); err != nil {
		return nil, err
	}
	if err := c.sess.Resolve(m); err != nil {
		return nil, err
	}
	c.dropIncoming(DropOversize, m.Topic)
	c.addAck(bt, m, session.Digest(m), mqtt.QuotaExceeded)
	pe.skip = int(size)
	return pe.skipped(body), nil
}
