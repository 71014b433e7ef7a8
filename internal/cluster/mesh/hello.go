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

	"github.com/uniomq/unio/store/wire"
)

// hello is the line of JSON that both sides of a connection send first. That of a link, which is a
// lasting connection between two nodes, has a Kind. Cluster is the name of the sender's cluster.
// Number tells clusters with the same name apart, and is empty while the sender is in none. Run
// identifies its process, and is 0 for a command, and for a node that is still joining.
type hello struct {
	Unio    int             `json:"unio"` // version of the protocol
	Cluster string          `json:"cluster"`
	Number  string          `json:"number,omitempty"`
	ID      uint64          `json:"machine,string"`
	Run     uint64          `json:"node,string"`
	Kind    string          `json:"kind,omitempty"`
	Request json.RawMessage `json:"request,omitempty"` // of a connection that Open makes
	Error   string          `json:"error,omitempty"`

	To  uint64 `json:"to,omitempty,string"`  // the other side is to relay to this node
	Via uint64 `json:"via,omitempty,string"` // this node relays the connection

	Address string `json:"address,omitempty"` // of the sender
	// For is the node that the caller expects, or zero.
	For uint64 `json:"for,omitempty,string"`
	// Knock asks the other side to make the links.
	Knock bool `json:"knock,omitempty"`
	// Level is the highest cluster level that the sender knows. Releases up to 0.6.0 omit it.
	Level int `json:"level,omitempty"`
}

// The versions of the protocol differ only in their number. A node that shuns earlier releases
// greets with the second one, which those refuse before they take the connection for a link.
const (
	protocol         = 1
	shunningProtocol = 2
)

// ErrEarlier is the error for a connection that Options.ShunsEarlier forbids.
var ErrEarlier = errors.New("one of the two nodes runs an earlier release, and the cluster's " +
	"level is too old for an upgrade node by node")

func (m *Mesh) shunsEarlier() bool { return m.opts.ShunsEarlier != nil && m.opts.ShunsEarlier() }

// greetedConn is a connection on which both sides have sent their hello. r may have what came
// after.
type greetedConn struct {
	conn   net.Conn
	r      *bufio.Reader
	theirs hello
}

// exchangeHellos starts TLS on a dialled connection, sends h, and reads the answer. It fails, and
// closes the connection, if the other side refuses, is not the node h.For, or is not ready for a
// link. Otherwise it records the address that the other side has announced.
func (m *Mesh) exchangeHellos(conn net.Conn, h hello) (*greetedConn, error) {
	if m.opts.TLS != nil {
		conn = tls.Client(conn, m.opts.TLS())
	}
	// The deadline bounds TLS and both hellos. If it cannot be set, the write fails too.
	_ = conn.SetDeadline(time.Now().Add(dialTimeout))
	c := &greetedConn{conn: conn, r: pooledReader(conn)}
	err := m.writeHello(conn, h)
	if err == nil {
		c.theirs, err = m.readHello(c.r)
	}
	if err == nil && h.For != 0 && c.theirs.ID != h.For {
		err = wrongNode(c.theirs.ID, h.For)
	}
	if err == nil && c.theirs.Error != "" {
		err = refusalError(c.theirs.Error)
	}
	if err == nil && h.Kind != "" && c.theirs.Run == 0 { // A link needs a run number.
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

// acceptHello answers the hello of a connection that is accepted.
func (m *Mesh) acceptHello(conn net.Conn) error {
	return errors.Join(m.writeHello(conn, hello{}), conn.SetDeadline(time.Time{}))
}

// writeHello sends a hello, after it has filled in the protocol, the cluster and the identity of
// this node.
func (m *Mesh) writeHello(w io.Writer, h hello) error {
	h.Unio, h.Cluster, h.ID, h.Run = protocol, m.opts.Cluster, m.opts.ID, m.opts.Run
	h.Number, h.Address, h.Level = m.opts.Number, m.opts.Address, wire.Newest()
	if m.shunsEarlier() {
		h.Unio = shunningProtocol
	}
	line, err := json.Marshal(h)
	if err != nil {
		return err
	}
	_, err = w.Write(append(line, '\n'))
	return err
}

// readHello reads the hello of the other side. It fails if that speaks another protocol, is
// shunned, or is in another cluster: one with another name, or with the same name and another
// number.
func (m *Mesh) readHello(r *bufio.Reader) (h hello, err error) {
	line, err := r.ReadSlice('\n')
	if err != nil {
		return h, fmt.Errorf("no handshake: %w", err)
	}
	if err := json.Unmarshal(line, &h); err != nil || h.Unio == 0 {
		return h, errors.New("the peer does not speak the cluster protocol")
	}
	hasOtherNumber := h.Number != "" && m.opts.Number != "" && h.Number != m.opts.Number
	switch {
	// This comes before a refusal, so that the caller gets ErrOther itself, and not only its text.
	case hasOtherNumber && h.Cluster == m.opts.Cluster:
		err = ErrOther
	case h.Level == 0 && m.shunsEarlier():
		err = ErrEarlier
	case h.Error != "": // The caller reports the refusal.
	case h.Unio != protocol && h.Unio != shunningProtocol:
		err = fmt.Errorf("the peer speaks protocol version %d, expected %d", h.Unio, protocol)
	case h.Cluster != m.opts.Cluster:
		err = fmt.Errorf("the peer is in the cluster %q, expected %q", h.Cluster, m.opts.Cluster)
	}
	return h, err
}

// readers are for the first line of a connection, and for what came with it.
var readers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, 1<<16) }}

func pooledReader(conn net.Conn) *bufio.Reader {
	r := readers.Get().(*bufio.Reader)
	r.Reset(conn)
	return r
}

// unbuffered returns a connection that first reads what r has already. It holds r only until then,
// because many clients of other nodes have such a connection, and are idle.
func unbuffered(conn net.Conn, r *bufio.Reader) net.Conn {
	if r.Buffered() > 0 {
		return &bufferedConn{conn, r}
	}
	releaseReader(r)
	return conn
}

func releaseReader(r *bufio.Reader) {
	r.Reset(nil)
	readers.Put(r)
}

// bufferedConn is a connection whose first bytes are in a buffer.
type bufferedConn struct {
	net.Conn
	r *bufio.Reader // nil once the buffer is empty
}

// Read returns the buffered bytes first, and then gives the buffer back to the pool.
func (c *bufferedConn) Read(p []byte) (int, error) {
	if c.r == nil {
		return c.Conn.Read(p)
	}
	n, err := c.r.Read(p)
	if c.r.Buffered() == 0 {
		releaseReader(c.r)
		c.r = nil
	}
	return n, err
}
