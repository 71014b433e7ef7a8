// Package mux carries the connections of many proxied clients over one connection between two
// nodes. Each is a Stream with its own credit, so a slow client delays no other. An idle Stream
// holds no buffer and needs no goroutine (ADR 95).
//
// A frame is its kind, the number of its stream and a size, both as uvarints, and for open and data
// that many bytes. Only the side that has dialled opens streams.
package mux

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
	"time"
)

// The kinds of frames.
const (
	frameOpen     = 'O' // with the request
	frameData     = 'D'
	frameCredit   = 'C' // the sender has read size more bytes
	frameClose    = 'X' // of both directions
	frameBeat     = 'B'
	frameSendAway = 'A' // closes the stream, because its client is sent away
	frameStop     = 'S' // asks the other side to end the session: see Session.Stop
)

// Sizes in bytes.
const (
	window     = 64 << 10 // that a stream may have sent, and the other side not read
	maxRequest = 1 << 20
	// While so much waits for the connection, writers take turns. Small writes, such as an
	// acknowledgement, have a higher limit and so pass them.
	maxQueued      = 256 << 10
	maxQueuedSmall = 4 << 20
	smallWrite     = 256
)

// The mesh notices a lost node sooner. These times end a connection that fails alone.
const (
	heartbeatInterval = time.Second
	readTimeout       = 10 * time.Second
)

// ErrBroken is the error of streams whose Session has ended.
var ErrBroken = fmt.Errorf("the connection between the nodes has ended: %w", syscall.ECONNRESET)

// The errors of streams that the other node has ended for reasons of its own.
var (
	ErrSentAway = errors.New("the other node has sent the client away")
	ErrStopped  = errors.New("the other node stops")
)

// A Session is one side of a connection.
type Session struct {
	// Explain replaces ErrBroken, ErrSentAway and ErrStopped before streams get them. It may be set
	// before Run, and must not wait.
	Explain func(error) error

	conn            net.Conn
	queued, drained chan struct{} // They signal that the queue has grown, and was taken.
	turn            chan struct{} // It has a value while a writer has the turn to wait.
	ended           chan struct{}

	mu      sync.Mutex         // guards the rest; it is taken after that of a stream
	streams map[uint64]*Stream // nil: the session has ended
	lastID  uint64
	queue   []byte
}

// New returns a Session. Run must follow.
func New(conn net.Conn) *Session {
	return &Session{
		Explain: func(err error) error { return err },
		conn:    conn, streams: make(map[uint64]*Stream), ended: make(chan struct{}),
		queued: make(chan struct{}, 1), drained: make(chan struct{}, 1),
		turn: make(chan struct{}, 1),
	}
}

// Run serves the connection until it fails or is closed. accept gets the streams that the other
// side opens, and must not wait. It is nil on the side that opens them.
func (s *Session) Run(accept func(request []byte, st *Stream)) error {
	var writer sync.WaitGroup
	writer.Go(s.writeLoop)
	err := s.readLoop(accept)
	s.mu.Lock()
	all := s.streams
	s.streams, s.queue = nil, nil // From now on, Open fails and nothing is queued.
	s.mu.Unlock()
	close(s.ended) // This ends writeLoop, and the wait of Stop.
	cause := ErrBroken
	if errors.Is(err, ErrStopped) {
		cause = ErrStopped
	}
	cause = s.Explain(cause)
	for _, st := range all {
		st.end(cause) // Its reader gets the cause after the bytes that have arrived.
	}
	_ = s.conn.Close() // This interrupts a write that is blocked.
	writer.Wait()
	return err
}

// Stop ends all streams, with ErrStopped at the other side. It waits until that side has closed the
// connection, or ctx has ended.
func (s *Session) Stop(ctx context.Context) {
	s.sendControl(frameStop, 0, 0)
	select {
	case <-s.ended:
	case <-ctx.Done():
	}
}

// Open opens a stream. It does not wait for the other side.
func (s *Session) Open(request []byte) (*Stream, error) {
	if len(request) > maxRequest {
		return nil, fmt.Errorf("a request of %d bytes, the limit is %d", len(request), maxRequest)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.streams == nil {
		return nil, ErrBroken
	}
	st := s.addStream(s.lastID + 1)
	s.enqueue(frameOpen, st.id, len(request), request)
	return st, nil
}

// addStream creates the stream with an ID. The lock is held.
func (s *Session) addStream(id uint64) *Stream {
	s.lastID, s.streams[id] = id, &Stream{session: s, id: id, credit: window}
	return s.streams[id]
}

// enqueue appends a frame to the queue, and wakes the writer. It does nothing once the session has
// ended. The lock is held.
func (s *Session) enqueue(kind byte, id uint64, size int, p []byte) {
	if s.streams == nil {
		return
	}
	if len(s.queue) == 0 { // Otherwise the writer has been woken already.
		signal(s.queued)
	}
	head := binary.AppendUvarint(binary.AppendUvarint(append(s.queue, kind), id), uint64(size))
	s.queue = append(head, p...)
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// sendControl queues a frame without data, however long the queue is. A frame that closes a stream
// also removes it from the session.
func (s *Session) sendControl(kind byte, id uint64, size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.enqueue(kind, id, size, nil)
	if kind == frameClose || kind == frameSendAway {
		delete(s.streams, id)
	}
}

// trySend queues data of a stream, unless the queue is too long, and reports whether it did. A
// large write must also not pass a writer that is waiting, unless the caller is that writer, and
// hasTurn is set.
func (s *Session) trySend(id uint64, p []byte, hasTurn bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	fits := len(s.queue) < maxQueued && (hasTurn || len(s.turn) == 0) ||
		len(p) <= smallWrite && len(s.queue) < maxQueuedSmall
	if fits {
		s.enqueue(frameData, id, len(p), p)
	}
	return fits
}

// writeLoop writes the queued frames, and a heartbeat each second, until the session ends or a
// write fails.
func (s *Session) writeLoop() {
	alive := time.NewTicker(heartbeatInterval)
	defer alive.Stop()
	var out []byte
	for {
		select {
		case <-s.queued:
		case <-alive.C:
			s.sendControl(frameBeat, 0, 0)
			continue
		case <-s.ended:
			return
		}
		s.mu.Lock()
		out, s.queue = s.queue, out[:0] // The two buffers take turns.
		s.mu.Unlock()
		signal(s.drained) // This wakes the Stream.Write that waits for space in the queue.
		if _, err := s.conn.Write(out); err != nil {
			return // The reader takes what has arrived, and then fails too.
		}
		if cap(out) > 4*maxQueued {
			out = nil // The buffer of a burst is not kept.
		}
	}
}

// timeoutConn is a connection whose reads fail if nothing arrives for readTimeout.
type timeoutConn struct{ net.Conn }

func (c timeoutConn) Read(p []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(readTimeout)) // If it is closed, Read fails.
	return c.Conn.Read(p)
}

// readLoop reads frames, and passes each to its stream. It returns when the connection fails, the
// other side stops, or a frame breaks the protocol. accept gets the streams that the other side
// opens.
func (s *Session) readLoop(accept func([]byte, *Stream)) error {
	// Peek needs space for a whole frame of data.
	r := bufio.NewReaderSize(timeoutConn{s.conn}, window)
	for {
		kind, id, size, err := readHead(r)
		if err != nil {
			return err
		}
		s.mu.Lock()
		st, last := s.streams[id], s.lastID
		s.mu.Unlock()
		switch {
		// The IDs of streams only rise. A frame that fails a condition here is refused further
		// below.
		case kind == frameOpen && accept != nil && id > last && size <= maxRequest:
			request := make([]byte, size)
			if _, err := io.ReadFull(r, request); err != nil {
				return err
			}
			s.mu.Lock()
			st = s.addStream(id)
			s.mu.Unlock()
			accept(request, st)
		case kind == frameData && size <= window:
			p, err := r.Peek(int(size))
			if err == nil && st != nil { // Data for a stream that this side has closed is dropped.
				err = st.receive(p) // It copies p, and fails if that exceeds the credit.
			}
			if err != nil {
				return err
			}
			_, _ = r.Discard(len(p)) // It cannot fail, because the bytes are buffered.
		case kind == frameStop:
			return ErrStopped
		case kind != frameCredit && kind != frameClose && kind != frameSendAway &&
			kind != frameBeat || size > window:
			return fmt.Errorf("unexpected frame %q of size %d for stream %d", kind, size, id)
		case st == nil: // This is a heartbeat, or this side has closed the stream.
		case kind == frameCredit:
			st.grant(int(size)) // The stream may send so many more bytes.
		case kind == frameClose:
			st.end(io.EOF)
		case kind == frameSendAway:
			st.end(s.Explain(ErrSentAway))
		}
	}
}

// readHead reads the kind of a frame, the ID of its stream, and its size.
func readHead(r *bufio.Reader) (kind byte, id, size uint64, err error) {
	if kind, err = r.ReadByte(); err == nil {
		id, err = binary.ReadUvarint(r)
	}
	if err == nil {
		size, err = binary.ReadUvarint(r)
	}
	return kind, id, size, err
}
