package mesh

import (
	"bufio"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"
)

// hello is what both sides of a connection say first, in one line.
type hello struct {
	Unio    int             `json:"unio"` // version of the protocol
	Cluster string          `json:"cluster"`
	Number  string          `json:"number,omitempty"`
	Machine uint64          `json:"machine,string"`
	Node    uint64          `json:"node,string"`
	Kind    string          `json:"kind,omitempty"`
	Request json.RawMessage `json:"request,omitempty"` // of a connection that Open makes
	Error   string          `json:"error,omitempty"`

	To  uint64 `json:"to,omitempty,string"`  // the other side is to relay to this machine
	Via uint64 `json:"via,omitempty,string"` // this machine relays the connection

	Address string `json:"address,omitempty"` // of the sender; releases up to 0.3.0 ignore it
	// For is the node that the caller expects, or zero. Releases up to 0.3.0 ignore it.
	For uint64 `json:"for,omitempty,string"`
	// Knock asks the other side to make the links. Releases up to 0.4.0 ignore it.
	Knock bool `json:"knock,omitempty"`
}

const protocol = 1

// call is a connection on which both sides have said hello.
type call struct {
	conn   net.Conn
	r      *bufio.Reader
	theirs hello
}

// introduce says what a new connection is for. It closes the connection after an error.
func (m *Mesh) introduce(conn net.Conn, h hello) (*call, error) {
	if m.o.TLS != nil {
		conn = tls.Client(conn, m.o.TLS())
	}
	_ = conn.SetDeadline(time.Now().Add(dialTime))
	c := &call{conn: conn, r: reader(conn)}
	err := m.say(conn, h)
	if err == nil {
		c.theirs, err = m.hear(c.r)
	}
	if err == nil && h.For != 0 && c.theirs.Machine != h.For {
		err = wrongNode(c.theirs.Machine, h.For)
	}
	if err == nil && c.theirs.Error != "" {
		err = refusal(c.theirs.Error)
	}
	if err == nil && h.Kind != "" && c.theirs.Node == 0 {
		err = errStillJoining
	}
	if err == nil {
		err = conn.SetDeadline(time.Time{})
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	m.learnAddress(&c.theirs)
	return c, nil
}

// welcome answers the hello of a connection that is accepted.
func (m *Mesh) welcome(conn net.Conn) error {
	return errors.Join(m.say(conn, hello{}), conn.SetDeadline(time.Time{}))
}

func (m *Mesh) say(w io.Writer, h hello) error {
	h.Unio, h.Cluster, h.Machine, h.Node = protocol, m.o.Cluster, m.o.ID, m.o.Node
	h.Number, h.Address = m.o.Number, m.o.Address
	line, err := json.Marshal(h)
	if err != nil {
		return err
	}
	_, err = w.Write(append(line, '\n'))
	return err
}

func (m *Mesh) hear(r *bufio.Reader) (h hello, err error) {
	line, err := r.ReadSlice('\n')
	if err != nil {
		return h, fmt.Errorf("no handshake: %w", err)
	}
	if err := json.Unmarshal(line, &h); err != nil || h.Unio == 0 {
		return h, errors.New("the peer does not speak the cluster protocol")
	}
	switch {
	case h.Number != "" && m.o.Number != "" && h.Number != m.o.Number && h.Cluster == m.o.Cluster:
		err = ErrOther
	case h.Error != "":
	case h.Unio != protocol:
		err = fmt.Errorf("the peer speaks protocol version %d, expected %d", h.Unio, protocol)
	case h.Cluster != m.o.Cluster:
		err = fmt.Errorf("the peer is in the cluster %q, expected %q", h.Cluster, m.o.Cluster)
	}
	return h, err
}

// readers are for the first line of a connection, and for what came with it.
var readers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, 1<<16) }}

func reader(conn net.Conn) *bufio.Reader {
	r := readers.Get().(*bufio.Reader)
	r.Reset(conn)
	return r
}

// unbuffered returns a connection that first reads what r has already. It holds r only until then,
// because many clients of other machines have such a connection, and are idle.
func unbuffered(conn net.Conn, r *bufio.Reader) net.Conn {
	if r.Buffered() > 0 {
		return &begunConn{conn, r}
	}
	release(r)
	return conn
}

func release(r *bufio.Reader) {
	r.Reset(nil)
	readers.Put(r)
}

// begunConn is a connection whose first bytes are in a buffer.
type begunConn struct {
	net.Conn
	r *bufio.Reader // nil: they were read
}

func (c *begunConn) Read(p []byte) (int, error) {
	if c.r == nil {
		return c.Conn.Read(p)
	}
	n, err := c.r.Read(p)
	if c.r.Buffered() == 0 {
		release(c.r)
		c.r = nil
	}
	return n, err
}
