package integration

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"runtime"
	"slices"
	"sync"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// A fault replaces one response of a server. The server sends nothing after it.
type fault struct {
	step    string // the response that is replaced
	first   string
	endless string // is repeated after first, until the client closes the connection
}

// mock is a server on loopback that follows a script, up to its fault.
type mock struct {
	listener net.Listener
	tls      *tls.Config // nil: none
	fault    fault
	refused  func() // is called when a connection with the fault has ended

	mu        sync.Mutex // guards the fields below
	responses []fault    // the valid ones that were sent, each step once
	sockets   []net.Conn
	closed    bool
	running   sync.WaitGroup
}

func (m *mock) start(t *testing.T, script func(*peer)) (address string) {
	m.listener = testenv.Listen(t)
	m.running.Go(func() {
		for {
			socket, err := m.listener.Accept()
			if err != nil {
				return
			}
			m.mu.Lock()
			m.sockets = append(m.sockets, socket)
			if m.closed {
				_ = socket.Close()
			}
			m.mu.Unlock()
			m.running.Go(func() {
				defer socket.Close()
				script(&peer{mock: m, socket: socket, out: socket, in: bufio.NewReader(socket)})
			})
		}
	})
	return m.listener.Addr().String()
}

func (m *mock) stop() {
	_ = m.listener.Close()
	m.mu.Lock()
	m.closed = true
	for _, socket := range m.sockets {
		_ = socket.Close()
	}
	m.mu.Unlock()
	m.running.Wait()
}

// peer is one connection of a mock. Its methods end the script when the connection ends.
type peer struct {
	*mock
	socket net.Conn
	in     *bufio.Reader
	out    io.Writer
}

// buffered is a socket that is read through a buffer.
type buffered struct {
	net.Conn
	in io.Reader
}

func (b buffered) Read(p []byte) (int, error) { return b.in.Read(p) }

// secure begins TLS, if the mock has it.
func (p *peer) secure() {
	if p.tls != nil {
		conn := tls.Server(buffered{p.socket, p.in}, p.tls)
		p.in, p.out = bufio.NewReader(conn), conn
	}
}

func (p *peer) read(n int) []byte {
	data := make([]byte, n)
	if _, err := io.ReadFull(p.in, data); err != nil {
		runtime.Goexit()
	}
	return data
}

func (p *peer) line() string {
	line, err := p.in.ReadString('\n')
	if err != nil {
		runtime.Goexit()
	}
	return line
}

// reply sends a valid response, or else the fault.
func (p *peer) reply(step, response string) {
	if step != p.fault.step {
		p.mu.Lock()
		if !slices.ContainsFunc(p.responses, func(f fault) bool { return f.step == step }) {
			p.responses = append(p.responses, fault{step: step, first: response})
		}
		p.mu.Unlock()
		_, _ = io.WriteString(p.out, response)
		return
	}
	drained := make(chan struct{})
	go func() {
		defer close(drained)
		_, _ = io.Copy(io.Discard, p.in)
		_ = p.socket.Close()
	}()
	_, err := io.WriteString(p.out, p.fault.first)
	if unit := p.fault.endless; unit != "" {
		const chunkSize, giveUpAfter = 32 << 10, 1 << 30
		chunk := bytes.Repeat([]byte(unit), chunkSize/len(unit)+1)
		for sent := 0; err == nil && sent < giveUpAfter; sent += len(chunk) {
			_, err = p.out.Write(chunk)
		}
	}
	_ = p.socket.(*net.TCPConn).CloseWrite()
	<-drained
	p.refused()
	runtime.Goexit()
}
