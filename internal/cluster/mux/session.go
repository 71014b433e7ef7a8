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
	frameOpen   = 'O' // with the request
	frameData   = 'D'
	frameCredit = 'C' // the sender has read size more bytes
	frameClose  = 'X' // of both directions
	frameBeat   = 'B'
	// These begin with cluster level 7.
	frameSendAway = 'A' // is frameClose for Stream.SendAway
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
	queued, drained chan struct{} // have a value after the queue has grown, and was taken
	turn            chan struct{} // has a value while a writer waits for room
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
		queued: make(chan struct{}, 1), drained: make(chan struct{}, 1), turn: make(chan struct{}, 1),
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
	s.streams, s.queue = nil, nil
	s.mu.Unlock()
	close(s.ended)
	cause := ErrBroken
	if errors.Is(err, ErrStopped) {
		cause = ErrStopped
	}
	cause = s.Explain(cause)
	for _, st := range all {
		st.end(cause)
	}
	_ = s.conn.Close()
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

// addStream and put need the lock.
func (s *Session) addStream(id uint64) *Stream {
	s.lastID, s.streams[id] = id, &Stream{session: s, id: id, credit: window}
	return s.streams[id]
}

func (s *Session) enqueue(kind byte, id uint64, size int, p []byte) {
	if s.streams == nil {
		return
	}
	if len(s.queue) == 0 {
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

// sendControl sends a frame without data.
func (s *Session) sendControl(kind byte, id uint64, size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.enqueue(kind, id, size, nil)
	if kind == frameClose || kind == frameSendAway {
		delete(s.streams, id)
	}
}

// trySend reports whether there was room for data. first says that the caller has the turn.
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
		out, s.queue = s.queue, out[:0]
		s.mu.Unlock()
		signal(s.drained)
		if _, err := s.conn.Write(out); err != nil {
			return // the reader takes what has arrived, and then fails too
		}
		if cap(out) > 4*maxQueued {
			out = nil
		}
	}
}

// timeoutConn fails a read after silence.
type timeoutConn struct{ net.Conn }

func (c timeoutConn) Read(p []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(readTimeout)) // if it is closed, Read says so
	return c.Conn.Read(p)
}

func (s *Session) readLoop(accept func([]byte, *Stream)) error {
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
			if err == nil && st != nil {
				err = st.receive(p)
			}
			if err != nil {
				return err
			}
			_, _ = r.Discard(len(p)) // they are buffered
		case kind == frameStop:
			return ErrStopped
		case kind != frameCredit && kind != frameClose && kind != frameSendAway &&
			kind != frameBeat || size > window:
			return fmt.Errorf("unexpected frame %q of size %d for stream %d", kind, size, id)
		case st == nil: // this side has closed it
		case kind == frameCredit:
			st.grant(int(size))
		case kind == frameClose:
			st.end(io.EOF)
		case kind == frameSendAway:
			st.end(s.Explain(ErrSentAway))
		}
	}
}

func readHead(r *bufio.Reader) (kind byte, id, size uint64, err error) {
	if kind, err = r.ReadByte(); err == nil {
		id, err = binary.ReadUvarint(r)
	}
	if err == nil {
		size, err = binary.ReadUvarint(r)
	}
	return kind, id, size, err
}
