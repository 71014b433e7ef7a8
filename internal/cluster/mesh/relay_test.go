package mesh

import (
	"io"
	"net"
	"testing"

	"github.com/uniomq/unio/internal/testkit/faultynet"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func address(m *Mesh) string { return m.opts.Listener.Addr().String() }

// open makes a connection as for a client.
func open(t *testing.T, m *Mesh, id uint64) net.Conn {
	t.Helper()
	var conn net.Conn
	testenv.Eventually(t, func() (err error) { // the link may be changing
		if conn, err = m.Open(t.Context(), id, "client"); err == nil {
			_, err = io.ReadFull(conn, make([]byte, 1))
		}
		return err
	})
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func TestAThirdNodeRelaysABrokenLink(t *testing.T) {
	t.Parallel()
	// These two have wrong addresses of each other, which their greetings must not correct.
	a, _ := startAnnouncing(t, 1, "1", testenv.Listen(t), "")
	b, _ := startAnnouncing(t, 2, "1", testenv.Listen(t), "")
	c, _ := start(t, 3, "1")
	line, err := faultynet.Listen(address(b))
	if err != nil {
		t.Fatal(err)
	}
	defer line.Close()
	line.Cut(true)
	broken := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: line.Port()}
	a.SetPeers([]Peer{{2, broken.String()}, {3, address(c)}})
	b.SetPeers([]Peer{{1, "127.0.0.1:0"}, {3, address(c)}})
	c.SetPeers([]Peer{{1, address(a)}, {2, address(b)}})
	testenv.Until(t, "a relayed link", func() bool { return a.Via(2) == 3 && b.Via(1) == 3 })
	open(t, a, 2)
	open(t, b, 1)
	line.Cut(false)
	testenv.Until(t, "a direct link", func() bool { return a.Linked(2) && a.Via(2) == 0 })
}

func TestAConnectionEndsWithTheLinkToItsNode(t *testing.T) {
	t.Parallel()
	a, w := start(t, 1, "1")
	b, _ := start(t, 2, "1")
	a.SetPeers([]Peer{{2, address(b)}})
	testenv.Receive(t, w.up)
	conn := open(t, a, 2)
	_ = b.opts.Listener.Close()
	b.mu.Lock()
	b.peers[1].tied.Clear() // like a node without power, it closes nothing
	b.peers[1].disconnect()
	b.mu.Unlock()
	ended := make(chan string)
	go func() {
		_, err := conn.Read(make([]byte, 1))
		ended <- err.Error()
	}()
	testenv.Receive(t, ended)
}
