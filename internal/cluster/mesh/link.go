package mesh

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"
)

// link is one lasting connection to a machine.
type link struct {
	conn net.Conn
	node uint64 // It is the number of the process at the other end.
	via  uint64 // the machine that relays it; 0: none
	// stall is how long the other node may stand still. A write waits at least that long.
	stall time.Duration

	mu     sync.Mutex // guards the rest
	more   sync.Cond
	queue  []byte // frames with their lengths
	closed bool
	due    bool // The queue must be written now, or else a sign of life.
	// soon makes the queue due. It is nil before the first frame that may wait.
	soon *time.Timer
}

// run uses a connection until it ends. It returns false if the connection has not become a link.
func (m *Mesh) run(p *peer, kind int, c *call, via uint64) (linked bool) {
	conn, r, node := c.conn, c.r, c.theirs.Node
	defer m.hold(conn)()
	l := &link{conn: conn, node: node, via: via, stall: m.o.Silence}
	l.more.L = &l.mu
	m.mu.Lock()
	// During the handshake, the machine may have left, or got another link, or become too slow.
	if p.ctx.Err() != nil || p.runsAsOther(node) || p.avoided && via == 0 {
		m.mu.Unlock()
		return false
	}
	old := p.links[kind]
	p.links[kind] = l
	if kind == forNodes {
		p.node = 0 // until Down of the old link, frames would go to the new one
	}
	m.mu.Unlock()
	if old != nil { // It is relayed, or its end is not noticed yet.
		old.close()
	}
	switch kind {
	case forNodes:
		p.up.Lock()
		defer p.up.Unlock()
		m.mu.Lock()
		p.node, p.dialled, p.unreachable = node, false, false
		m.mu.Unlock()
		m.o.Handler.Up(node)
		defer m.o.Handler.Down(node)
	case forLogs:
		defer m.o.Handler.Unreachable(p.ID)
	}
	defer m.forget(p, kind, l)
	m.tasks.Go(l.write)
	if err := m.read(p, kind, conn, r, node); m.stop.Err() == nil && !errors.Is(err, io.EOF) {
		m.o.Log.Debug(
			fmt.Sprintf("cluster: the connection to %s has ended: %v", m.addressOf(p), err),
		)
	}
	l.close()
	return true
}

func (m *Mesh) forget(p *peer, kind int, l *link) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if kind == forNodes && l.via == 0 {
		m.loosen(p)
	}
	if p.links[kind] == l {
		p.links[kind] = nil
		if kind == forNodes {
			p.node = 0
		}
	}
}

func (m *Mesh) read(p *peer, kind int, conn net.Conn, r *bufio.Reader, node uint64) error {
	var head [4]byte
	var frames [][]byte // that have come together
	// The first frame may take a whole round trip. Otherwise a slow link would begin and end for
	// ever, and nobody could measure it.
	if err := conn.SetReadDeadline(time.Now().Add(max(dialTime, m.o.Silence))); err != nil {
		return err
	}
	if _, err := r.Peek(1); err != nil {
		return err
	}
	for {
		if len(frames) > 0 && !hasFrame(r) {
			if err := m.o.Handler.Receive(node, frames...); err != nil {
				m.o.Log.Error(fmt.Sprintf("cluster: %s: %v", m.addressOf(p), err))
				return err
			}
			frames = slices.Delete(frames, 0, len(frames))
		}
		if err := m.readSlowly(conn, r, head[:]); err != nil {
			return err
		}
		size := binary.BigEndian.Uint32(head[:])
		if size == 0 { // a sign of life
			continue
		}
		if size > maxFrame {
			return fmt.Errorf("a frame has %d bytes, expected at most %d", size, maxFrame)
		}
		frame := make([]byte, size)
		if err := m.readSlowly(conn, r, frame); err != nil {
			return err
		}
		if kind == forNodes {
			frames = append(frames, frame)
		} else {
			m.o.Handler.ReceiveLog(p.ID, frame)
		}
	}
}

// hasFrame reports whether a whole frame can be read without waiting.
func hasFrame(r *bufio.Reader) bool {
	p, _ := r.Peek(r.Buffered())
	return len(p) >= 4 && binary.BigEndian.Uint32(p) <= uint32(len(p)-4)
}

// readSlowly reads a frame, which may take as long as something arrives.
func (m *Mesh) readSlowly(conn net.Conn, r *bufio.Reader, frame []byte) error {
	for len(frame) > 0 {
		if r.Buffered() == 0 {
			if err := conn.SetReadDeadline(time.Now().Add(m.o.Silence)); err != nil {
				return err
			}
		}
		n, err := r.Read(frame)
		if frame = frame[n:]; err != nil {
			return err
		}
	}
	return nil
}

// shortly is how long a frame of SendSoon waits for another one.
const shortly = 50 * time.Millisecond

// put adds a frame to what is to be written, after a delay that is 0 or shortly.
func (l *link) put(frame []byte, delay time.Duration) {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return
	}
	if len(l.queue) > maxQueued {
		l.closed = true
		_ = l.conn.Close()
		return
	}
	isFirst := len(l.queue) == 0
	l.queue = append(binary.BigEndian.AppendUint32(l.queue, uint32(len(frame))), frame...)
	switch {
	case delay == 0 || len(l.queue) > maxDelayed:
		l.due = true
		l.more.Signal()
	case !isFirst:
	case l.soon == nil:
		l.soon = time.AfterFunc(delay, l.flush)
	default:
		l.soon.Reset(delay)
	}
}

// maxDelayed is how many bytes may wait for another frame.
const maxDelayed = 16 << 10

// flush has the queue written, if it has anything.
func (l *link) flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.queue) > 0 {
		l.due = true
		l.more.Signal()
	}
}

func (l *link) close() {
	l.mu.Lock()
	l.closed = true
	l.more.Signal()
	l.mu.Unlock()
	_ = l.conn.Close()
}

func (l *link) isClosed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.closed
}

// write writes frames, and from time to time a sign of life.
func (l *link) write() {
	alive := time.AfterFunc(beat, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.due = true // a write may take longer than a beat
		l.more.Signal()
	})
	defer alive.Stop()
	var out []byte
	for {
		l.mu.Lock()
		for !l.closed && !l.due {
			l.more.Wait()
		}
		out, l.queue, l.due = l.queue, out[:0], false
		closed := l.closed
		l.mu.Unlock()
		if closed {
			return
		}
		if len(out) == 0 {
			out = append(out, 0, 0, 0, 0)
		}
		alive.Reset(beat)
		if err := l.writeSlowly(out); err != nil {
			l.close()
			return
		}
		if cap(out) > 1<<20 {
			out = nil
		}
	}
}

// writeSlowly writes frames, which may take as long as something leaves.
func (l *link) writeSlowly(out []byte) error {
	const most = 256 << 10
	for len(out) > 0 {
		part := out[:min(len(out), most)]
		out = out[len(part):]
		deadline := time.Now().Add(max(4*silence, l.stall))
		if err := l.conn.SetWriteDeadline(deadline); err != nil {
			return err
		}
		if _, err := l.conn.Write(part); err != nil {
			return err
		}
	}
	return nil
}

// Send sends a frame to a node. It does not wait. If there is no link, the frame is lost.
func (m *Mesh) Send(node uint64, frame []byte) { m.linkTo(node).put(frame, 0) }

// SendSoon is Send for a frame that may wait shortly for the next one. They keep their order, and
// share one write here and one read there.
func (m *Mesh) SendSoon(node uint64, frame []byte) { m.linkTo(node).put(frame, shortly) }

// linkTo returns the link for the frames of a node, or nil.
func (m *Mesh) linkTo(node uint64) (l *link) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range m.peers {
		if p.node == node {
			l = p.links[forNodes]
		}
	}
	return l
}

// SendLog sends a frame of the logs to a machine. It does not wait.
func (m *Mesh) SendLog(machine uint64, frame []byte) { m.sendLog(machine, forLogs, frame) }

// SendUrgent is SendLog for a small frame, which may overtake the others.
func (m *Mesh) SendUrgent(machine uint64, frame []byte) { m.sendLog(machine, forBeats, frame) }

func (m *Mesh) sendLog(machine uint64, kind int, frame []byte) {
	m.mu.Lock()
	var l *link
	// A machine must not stay the leader of groups while its entries or messages cannot pass.
	if p := m.peers[machine]; p != nil && p.links[forLogs] != nil && p.links[forNodes] != nil {
		l = cmp.Or(p.links[kind], p.links[forLogs])
	}
	m.mu.Unlock()
	l.put(frame, 0)
}

// Linked reports whether there is a link to a machine.
func (m *Mesh) Linked(machine uint64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.peers[machine]
	return p != nil && p.links[forNodes] != nil
}

// Machine returns the machine at the other end of a node's link; 0: there is none.
func (m *Mesh) Machine(node uint64) uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, p := range m.peers {
		if p.node == node {
			return id
		}
	}
	return 0
}
