package bench

import (
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/mqtt"
)

const (
	// writeBytes is how many bytes a publisher writes at a time, unless one packet is larger.
	writeBytes = 64 << 10
	// inlineBytes is the size of a window that fits into the buffer of every socket, so that
	// writing it does not block. A larger window is written in its own goroutine. Otherwise the
	// reader of a subscriber might write it and block, and the broker could not send to that
	// subscriber.
	inlineBytes = 64 << 10
)

// publisher sends messages. A message is settled when it is acknowledged and delivered. Without a
// rate, the publisher sends a window of messages, and sends the next window when all of them are
// settled: the goroutine that settles the last message calls sendWindow. With a rate, the pacer
// calls due when a message is due.
type publisher struct {
	*conn
	r      *runner
	number uint32
	qos    int
	copies int // how many subscribers receive each message
	// send a PINGREQ after each window; its answer shows that the broker has read the whole window
	ping bool

	sending sync.Mutex // guards packets and scratch
	packets []byte     // the packets of one write, each of stride bytes
	stride  int        // size of a packet in bytes
	// offsets in a packet; -1: the packet does not have the field
	stampAt, idAt, topicDigits int
	// returns the topic's number for a sequence number, if the publisher has several topics
	index   func(uint32) int
	scratch []byte // the last packets of a window with a PINGREQ

	seq    atomic.Uint32 // sequence number of the next message
	sentAt atomic.Int64  // when the window was written
	// acknowledgements, deliveries and PINGRESPs to wait for until the window is settled
	outstanding atomic.Int64
	quota       int // how many messages are left to send; negative: no limit

	ack     mqtt.Ack
	settled int // acknowledgements and PINGRESPs in this batch

	mu      sync.Mutex // guards the fields below, which are only for a fixed rate
	base    uint32     // seq at the start of the schedule
	free    []uint16   // free packet identifiers
	flight  []uint32   // sequence numbers by packet identifier
	pending int        // messages that are due but wait for a free packet identifier
	queue   []byte     // packets to write
}

// newPublisher connects a publisher for a topic. If the topic has digits that change, digits is
// their offset in the topic, see tableTopic. Otherwise it is -1.
func (r *runner) newPublisher(number int, topic string, digits int) (*publisher, error) {
	c, err := r.connect(r.ctx,
		client{id: fmt.Sprintf("%s-p%d", r.id, number), clean: true, buffer: smallBuffer})
	if err != nil {
		return nil, err
	}
	p := &publisher{conn: c, r: r, number: uint32(number), qos: r.o.QoS, quota: -1, topicDigits: -1}
	if p.qos > 0 && r.o.Window > c.receiveMaximum {
		c.Close()
		return nil, fmt.Errorf("window %d: the broker allows %d messages in flight",
			r.o.Window, c.receiveMaximum)
	}
	p.encode(topic, digits, r.o.Size, r.o.Scenario == Retained)
	for i := r.o.Window; i > 0; i-- {
		p.free = append(p.free, uint16(i))
	}
	p.flight = make([]uint32, r.o.Window+1)
	return p, nil
}

// encode prepares the packets of one write, and the offsets of the fields that change.
func (p *publisher) encode(topic string, digits, size int, retain bool) {
	m := mqtt.Publish{
		QoS: byte(p.qos), Retain: retain, Topic: []byte(topic), PacketID: uint16(min(p.qos, 1)),
		Payload: make([]byte, size),
	}
	one := m.Append(nil, p.version)
	p.stride, p.idAt, p.stampAt = len(one), mqtt.PacketIDOffset(one), -1
	if size >= stampSize {
		p.stampAt = len(one) - size
	}
	if digits >= 0 {
		p.topicDigits = len(one) - size - min(p.qos, 1)*2 - len(topic) + digits
		if p.version == mqtt.V5 {
			p.topicDigits-- // the length of the properties takes one byte, as there are none
		}
	}
	p.packets = nil
	for range max(min(p.r.o.Window, writeBytes/p.stride), 1) {
		p.packets = append(p.packets, one...)
	}
}

// patch writes the fields of one message into a prepared packet.
func (p *publisher) patch(packet []byte, seq uint32, id uint16) {
	if p.stampAt >= 0 {
		putStamp(packet[p.stampAt:], p.number, seq)
	}
	if p.idAt >= 0 {
		binary.BigEndian.PutUint16(packet[p.idAt:], id)
	}
	if p.topicDigits >= 0 {
		putTableDigits(packet[p.topicDigits:], p.index(seq))
	}
}

// sendWindow sends the next window. If the publisher has sent all its messages, or the phase is
// over, it completes its part of the phase instead.
func (p *publisher) sendWindow() {
	n := p.r.o.Window
	if p.quota >= 0 {
		n = min(n, p.quota)
		p.quota -= n
	}
	if n == 0 || p.r.stopped.Load() {
		p.r.complete(1)
		return
	}
	todo := n * p.copies
	if p.qos > 0 {
		todo += n
	}
	if p.ping {
		todo++
	}
	p.outstanding.Store(int64(todo))
	p.sentAt.Store(p.r.now())
	first := p.seq.Load()
	p.seq.Add(uint32(n))
	if n*p.stride <= inlineBytes {
		p.send(first, n)
		return
	}
	p.r.wg.Go(func() { p.send(first, n) })
}

// send writes n messages. It needs the lock: the broker can settle a window before the write of
// that window has returned, and then another goroutine already sends the next window, while the
// buffers are still in use.
func (p *publisher) send(first uint32, n int) {
	p.sending.Lock()
	defer p.sending.Unlock()
	batch := len(p.packets) / p.stride
	for sent := 0; sent < n; {
		k := min(batch, n-sent)
		for i := range k {
			p.patch(p.packets[i*p.stride:], first+uint32(sent+i), uint16(sent+i+1))
		}
		sent += k
		out := p.packets[:k*p.stride]
		if sent == n && p.ping {
			p.scratch = append(p.scratch[:0], out...)
			out = (*mqtt.Pingreq)(nil).Append(p.scratch, p.version)
			p.scratch = out
		}
		if err := p.write(out); err != nil {
			p.r.fail(fmt.Errorf("publisher %d: %w", p.number, err))
			return
		}
	}
}

// credit counts n acknowledgements or deliveries. If the window is then settled, it sends the next
// one.
func (p *publisher) credit(n int) {
	if p.r.paced {
		p.r.complete(n)
		return
	}
	if p.outstanding.Add(-int64(n)) == 0 {
		p.sendWindow()
	}
}

// handle handles an acknowledgement or a PINGRESP.
func (p *publisher) handle(frame []byte) error {
	switch t := mqtt.Type(frame[0] >> 4); t {
	case mqtt.PUBACK, mqtt.PUBREC, mqtt.PUBCOMP:
		if err := p.ack.Decode(p.version, frame); err != nil {
			return err
		}
		id := p.ack.PacketID
		if p.ack.Reason.Failed() {
			return fmt.Errorf("message refused: %w", p.ack.Reason)
		}
		if t == mqtt.PUBREC {
			p.ack = mqtt.Ack{Kind: mqtt.PUBREL, PacketID: id}
			p.out = p.ack.Append(p.out, p.version)
			return nil
		}
		if int(id) >= len(p.flight) {
			return fmt.Errorf("%v for packet %d, which was never used", t, id)
		}
		p.settled++
		if p.r.paced {
			p.release(id)
		}
	case mqtt.PINGRESP:
		p.settled++
	default:
		return unexpected(p.version, frame)
	}
	return nil
}

// settle is called after each batch of acknowledgements, and counts them.
func (p *publisher) settle() error {
	n := p.settled
	if n == 0 {
		return nil
	}
	p.settled = 0
	if !p.r.paced {
		p.r.acknowledged.add(time.Duration(p.r.now()-p.sentAt.Load()), uint64(n))
	} else if err := p.catchUp(); err != nil {
		return err
	}
	p.credit(n)
	return nil
}

// due adds a message of the schedule to the queue, and flushDue writes it. If too many messages are
// in flight, the message waits in pending.
func (p *publisher) due() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.qos > 0 && len(p.free) == 0 {
		p.pending++
		return
	}
	p.put()
}

func (p *publisher) put() {
	seq, id := p.seq.Load(), uint16(0)
	p.seq.Store(seq + 1)
	if p.qos > 0 {
		id = p.free[len(p.free)-1]
		p.free = p.free[:len(p.free)-1]
		p.flight[id] = seq
	}
	at := len(p.queue)
	p.queue = append(p.queue, p.packets[:p.stride]...)
	p.patch(p.queue[at:], seq, id)
}

func (p *publisher) flushDue() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.writeQueue()
}

func (p *publisher) writeQueue() error {
	if len(p.queue) == 0 {
		return nil
	}
	err := p.write(p.queue)
	p.queue = p.queue[:0]
	return err
}

// release frees a packet identifier.
func (p *publisher) release(id uint16) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free = append(p.free, id)
	p.r.acknowledged.add(time.Duration(p.r.now()-p.r.intended(p, p.flight[id])), 1)
}

// catchUp sends messages that were due while no packet identifier was free.
func (p *publisher) catchUp() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for ; p.pending > 0 && len(p.free) > 0; p.pending-- {
		p.put()
	}
	return p.writeQueue()
}

// unexpected returns the error for a packet that the broker should not have sent.
func unexpected(v mqtt.Version, frame []byte) error {
	t := mqtt.Type(frame[0] >> 4)
	if t == mqtt.DISCONNECT {
		var d mqtt.Disconnect
		if err := d.Decode(v, frame); err == nil {
			return fmt.Errorf("the broker disconnected: %w", d.Reason)
		}
	}
	return fmt.Errorf("unexpected %v", t)
}
