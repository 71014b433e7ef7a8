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

// Two nodes have a link of each kind: forRouting has the frames of the routing, forLogs those of
// Raft, and forBeats Raft's heartbeats and votes. The Handler of the Mesh gets what arrives. A node
// keeps its ID, but has a new run number at each start. The routing addresses a run, so that no
// frame for one process reaches its successor.

// link is one lasting connection to a node.
type link struct {
	conn net.Conn
	run  uint64 // It is the run number of the node at the other end.
	via  uint64 // the node that relays it; 0: none
	// level is the highest cluster level that the other node has named in its hello.
	level int
	// stall is how long the other node may stand still. A write waits at least that long.
	stall time.Duration

	mu     sync.Mutex // guards the rest
	wake   sync.Cond
	queue  []byte // frames with their lengths
	closed bool
	due    bool // The queue must be written now, or else a heartbeat.
	// flushTimer makes the queue due. It is nil before the first frame that may wait.
	flushTimer *time.Timer
}

// runLink makes a greeted connection the link of one kind to a node, in place of an earlier one,
// and reads its frames until it ends. via is the ID of the node that relays it, or 0. The Handler
// gets Up and Down for a link of the routing, and Unreachable after one of the logs. runLink
// returns false if the connection has not become a link.
func (m *Mesh) runLink(p *peer, kind int, c *greetedConn, via uint64) (linked bool) {
	conn, r, run := c.conn, c.r, c.theirs.Run
	defer m.track(conn)() // The connection is closed on return, or when the Mesh closes.
	l := &link{conn: conn, run: run, via: via, level: c.theirs.Level, stall: m.opts.Silence}
	l.wake.L = &l.mu
	m.mu.Lock()
	// During the handshake, the node may have left, or become too slow for a direct link, or
	// another process with its ID may have got a link.
	if p.ctx.Err() != nil || p.isLinkedToOtherRun(run) || p.avoided && via == 0 {
		m.mu.Unlock()
		return false
	}
	old := p.links[kind]
	p.links[kind] = l
	if kind == forRouting {
		p.run = 0 // Until Down of the old link, no frame may go to the new one.
	}
	m.mu.Unlock()
	if old != nil { // It is relayed, or its end is not noticed yet.
		old.close()
	}
	switch kind {
	case forRouting:
		p.upLock.Lock() // This waits until the old link has called Down.
		defer p.upLock.Unlock()
		m.mu.Lock()
		// Send finds the link from now on. Nothing is known about whether the node can be dialled
		// at its address, until Open tries that for a request.
		p.run, p.dialled, p.unreachable = run, false, false
		m.mu.Unlock()
		m.opts.Handler.Up(run)
		defer m.opts.Handler.Down(run)
	case forLogs:
		defer m.opts.Handler.Unreachable(p.ID)
	}
	defer m.removeLink(p, kind, l)
	m.tasks.Go(l.writeLoop)
	if err := m.readFrames(p, kind, conn, r, run); m.stop.Err() == nil && !errors.Is(err, io.EOF) {
		m.opts.Log.Debug(
			fmt.Sprintf("cluster: the connection to %s has ended: %v", m.addressOf(p), err),
		)
	}
	l.close()
	return true
}

// removeLink clears a link that has ended, unless a newer one has replaced it. The end of the
// direct link of the routing also starts the time after which the other connections to the node are
// closed.
func (m *Mesh) removeLink(p *peer, kind int, l *link) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if kind == forRouting && l.via == 0 {
		m.closeTiedLater(p)
	}
	if p.links[kind] == l {
		p.links[kind] = nil
		if kind == forRouting {
			p.run = 0
		}
	}
}

// readFrames gives the frames of a link to the Handler, until the connection fails or stays silent.
// A frame is its size in four bytes, and that many bytes.
func (m *Mesh) readFrames(p *peer, kind int, conn net.Conn, r *bufio.Reader, run uint64) error {
	var head [4]byte
	var frames [][]byte // Those that arrive together reach the Handler in one call.
	// The first frame may take a whole round trip. Otherwise a slow link would begin and end for
	// ever, and its round trip could never be measured. Later, Options.Silence is the limit.
	if err := conn.SetReadDeadline(time.Now().Add(max(dialTimeout, m.opts.Silence))); err != nil {
		return err
	}
	if _, err := r.Peek(1); err != nil {
		return err
	}
	for {
		// The next read may wait, so the frames that are collected are delivered first.
		if len(frames) > 0 && !hasFrame(r) {
			if err := m.opts.Handler.Receive(run, frames...); err != nil {
				// With net.ErrClosed, the Handler has left the frames of a link that is replaced.
				if !errors.Is(err, net.ErrClosed) {
					m.opts.Log.Error(fmt.Sprintf("cluster: %s: %v", m.addressOf(p), err))
				}
				return err
			}
			frames = slices.Delete(frames, 0, len(frames))
		}
		if err := m.readSlowly(conn, r, head[:]); err != nil {
			return err
		}
		size := binary.BigEndian.Uint32(head[:])
		if size == 0 { // An empty frame is a heartbeat.
			continue
		}
		if size > maxFrame {
			return fmt.Errorf("a frame has %d bytes, expected at most %d", size, maxFrame)
		}
		frame := make([]byte, size)
		if err := m.readSlowly(conn, r, frame); err != nil {
			return err
		}
		if kind == forRouting {
			frames = append(frames, frame)
		} else {
			m.opts.Handler.ReceiveLog(p.ID, frame)
		}
	}
}

// hasFrame reports whether a whole frame can be read without waiting.
func hasFrame(r *bufio.Reader) bool {
	p, _ := r.Peek(r.Buffered())
	return len(p) >= 4 && binary.BigEndian.Uint32(p) <= uint32(len(p)-4)
}

// readSlowly fills frame. The deadline is renewed with each read, so a large frame may take any
// time while bytes keep arriving.
func (m *Mesh) readSlowly(conn net.Conn, r *bufio.Reader, frame []byte) error {
	for len(frame) > 0 {
		if r.Buffered() == 0 {
			if err := conn.SetReadDeadline(time.Now().Add(m.opts.Silence)); err != nil {
				return err
			}
		}
		n, err := r.Read(frame)
		frame = frame[n:]
		if err != nil {
			return err
		}
	}
	return nil
}

// coalesceDelay is how long a frame of SendSoon waits for another one.
const coalesceDelay = 50 * time.Millisecond

// enqueue adds a frame to the queue. With a delay, the frame waits that long for others to share
// its write. The frame is dropped if the link is nil or closed. A link whose queue is too long is
// closed, because the other side does not keep up.
func (l *link) enqueue(frame []byte, delay time.Duration) {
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
		// Closing TLS writes, and so may wait. The reader fails, and runLink then ends the link.
		go l.close()
		return
	}
	isFirst := len(l.queue) == 0
	l.queue = append(binary.BigEndian.AppendUint32(l.queue, uint32(len(frame))), frame...)
	switch {
	case delay == 0 || len(l.queue) > maxDelayed:
		l.due = true
		l.wake.Signal()
	case !isFirst: // An earlier frame has set the timer, or made the queue due.
	case l.flushTimer == nil:
		l.flushTimer = time.AfterFunc(delay, l.flush)
	default:
		l.flushTimer.Reset(delay)
	}
}

// maxDelayed is how many bytes may wait for another frame.
const maxDelayed = 16 << 10

// flush wakes the writer, if any frames are queued.
func (l *link) flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.queue) > 0 {
		l.due = true
		l.wake.Signal()
	}
}

func (l *link) close() {
	l.mu.Lock()
	l.closed = true
	l.wake.Signal()
	l.mu.Unlock()
	_ = l.conn.Close()
}

func (l *link) isClosed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.closed
}

// writeLoop writes the queue whenever it is due, and a heartbeat when it has been idle, until the
// link is closed.
func (l *link) writeLoop() {
	alive := time.AfterFunc(heartbeatInterval, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.due = true // The loop sees this even if it is writing now.
		l.wake.Signal()
	})
	defer alive.Stop()
	var out []byte
	for {
		l.mu.Lock()
		for !l.closed && !l.due {
			l.wake.Wait()
		}
		out, l.queue, l.due = l.queue, out[:0], false // The two buffers take turns.
		closed := l.closed
		l.mu.Unlock()
		if closed {
			return
		}
		if len(out) == 0 {
			out = append(out, 0, 0, 0, 0) // An empty frame is a heartbeat.
		}
		alive.Reset(heartbeatInterval)
		if err := l.writeSlowly(out); err != nil {
			l.close()
			return
		}
		if cap(out) > 1<<20 {
			out = nil // Do not keep the buffer of a burst.
		}
	}
}

// writeSlowly writes out in pieces, each with a deadline of its own, so much data may take any time
// while it keeps leaving.
func (l *link) writeSlowly(out []byte) error {
	const maxWrite = 256 << 10
	for len(out) > 0 {
		part := out[:min(len(out), maxWrite)]
		out = out[len(part):]
		// The reader notices a silent node. This deadline ends the link to one that sends but does
		// not read: a piece gets four seconds, or Options.Silence if that is longer.
		deadline := time.Now().Add(max(4*defaultSilence, l.stall))
		if err := l.conn.SetWriteDeadline(deadline); err != nil {
			return err
		}
		if _, err := l.conn.Write(part); err != nil {
			return err
		}
	}
	return nil
}

// Send sends a frame of the routing to the node with a run number. It does not wait. If there is no
// link, the frame is lost.
func (m *Mesh) Send(run uint64, frame []byte) { m.linkTo(run).enqueue(frame, 0) }

// SendSoon sends a frame of the routing that may wait shortly for the next one. They keep their
// order, and share one write here and one read there.
func (m *Mesh) SendSoon(run uint64, frame []byte) { m.linkTo(run).enqueue(frame, coalesceDelay) }

// linkTo returns the link of the routing to the node with a run number, or nil.
func (m *Mesh) linkTo(run uint64) (l *link) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range m.peers {
		if p.run == run {
			l = p.links[forRouting]
		}
	}
	return l
}

// SendLog sends a frame of the logs to a node. It does not wait.
func (m *Mesh) SendLog(id uint64, frame []byte) { m.sendLog(id, forLogs, frame) }

// SendUrgent sends a small frame of the logs, such as a heartbeat, which may overtake the others.
func (m *Mesh) SendUrgent(id uint64, frame []byte) { m.sendLog(id, forBeats, frame) }

// sendLog queues a frame of the logs on the link of a kind, or on that of the logs if there is
// none. It drops the frame unless the links of both the logs and the routing are up.
func (m *Mesh) sendLog(id uint64, kind int, frame []byte) {
	m.mu.Lock()
	var l *link
	// A node must not stay the leader of groups while its entries or messages cannot pass.
	if p := m.peers[id]; p != nil && p.links[forLogs] != nil && p.links[forRouting] != nil {
		l = cmp.Or(p.links[kind], p.links[forLogs])
	}
	m.mu.Unlock()
	l.enqueue(frame, 0)
}

// Linked reports whether there is a link to a node.
func (m *Mesh) Linked(id uint64) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.peers[id]
	return p != nil && p.links[forRouting] != nil
}

// LevelOf returns the highest cluster level that the program of a linked node knows. It is 0
// without a link, and for releases up to 0.6.0.
func (m *Mesh) LevelOf(id uint64) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.peers[id]; p != nil && p.links[forRouting] != nil {
		return p.links[forRouting].level
	}
	return 0
}

// NodeOf returns the ID of the linked node with a run number, or 0 if there is none. It is also 0
// while a new link waits for the Down of the one that it replaces.
func (m *Mesh) NodeOf(run uint64) uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	for id, p := range m.peers {
		if p.run == run {
			return id
		}
	}
	return 0
}
