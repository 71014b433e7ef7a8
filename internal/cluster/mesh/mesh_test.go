package mesh

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// witness is the Handler and the log of one node.
type witness struct {
	up, said chan string
}

func (w *witness) Up(uint64)                       { w.up <- "up" }
func (w *witness) Down(uint64)                     {}
func (w *witness) Receive(uint64, ...[]byte) error { return nil }
func (w *witness) ReceiveLog(uint64, []byte)       {}
func (w *witness) Unreachable(uint64)              {}

// Serve answers with one byte, and then waits for data.
func (w *witness) Serve(_ json.RawMessage, conn net.Conn) {
	_, _ = conn.Write([]byte{1})
	_, _ = conn.Read(make([]byte, 1))
}

// Write gets a line of the log.
func (w *witness) Write(line []byte) (int, error) {
	w.said <- string(line)
	return len(line), nil
}

// start starts a node of the cluster with a number.
func start(t *testing.T, id uint64, number string) (*Mesh, *witness) {
	t.Helper()
	l := testenv.Listen(t)
	return startAnnouncing(t, id, number, l, l.Addr().String())
}

// startAnnouncing is start with the address that the node's greetings have.
func startAnnouncing(
	t *testing.T, id uint64, number string, l net.Listener, announced string,
) (*Mesh, *witness) {
	t.Helper()
	w := &witness{make(chan string, 100), make(chan string, 100)}
	m := New(Options{
		Cluster: "home", Number: number, ID: id, Run: id, Listener: l, Handler: w,
		Log: slog.New(slog.NewTextHandler(w, nil)), Address: announced,
	})
	m.Start()
	t.Cleanup(m.Close)
	return m, w
}

func TestANodeOfAnEarlierClusterIsRefused(t *testing.T) {
	t.Parallel()
	now, there := start(t, 2, "new")
	for _, c := range []struct {
		id     uint64
		number string
		log    string
	}{{1, "old", "in another cluster with the same name"}, {3, "new", ""}} {
		m, w := start(t, c.id, c.number)
		m.SetPeers([]Peer{{2, now.opts.Listener.Addr().String()}})
		now.SetPeers([]Peer{{c.id, m.opts.Listener.Addr().String()}})
		if c.log == "" {
			testenv.Receive(t, there.up)
			testenv.Receive(t, w.up)
			continue
		}
		if text := testenv.Receive(t, w.said); !strings.Contains(text, c.log) {
			t.Errorf("the old machine says %s", text)
		}
		if text := testenv.Receive(t, there.said); !strings.Contains(text, c.log) {
			t.Errorf("the new machine says %s", text)
		}
	}
	if len(there.up) > 0 {
		t.Error("the old machine is connected")
	}
}

// A client of another node has a connection for as long as it is there. While it is idle, no
// buffer waits for it.
func TestAnIdleConnectionHoldsNoBuffer(t *testing.T) { // not in parallel: it measures memory
	there, _ := start(t, 2, "1")
	here, _ := start(t, 1, "1")
	here.SetPeers([]Peer{{2, there.opts.Listener.Addr().String()}})
	const count = 200
	before := inUse()
	for range count {
		conn, err := here.Open(t.Context(), 2, "client")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := io.ReadFull(conn, make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
	}
	each := (inUse() - before) / count
	t.Logf("a connection takes %d bytes on both machines", each)
	if each > 4<<10 {
		t.Errorf("an idle connection takes %d bytes", each)
	}
}

// inUse returns the size of the heap without what is in pools.
func inUse() int {
	for range 3 {
		runtime.GC()
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

func TestAnUnlinkedNodeCanOnlyAsk(t *testing.T) {
	t.Parallel()
	a, _ := start(t, 1, "1")
	b, _ := start(t, 2, "1")
	a.SetPeers([]Peer{{2, address(b)}})
	testenv.Until(t, "a link", func() bool { return b.Linked(1) })
	a.Unlink()
	testenv.Until(t, "no link", func() bool { return !a.Linked(2) && !b.Linked(1) })
	open(t, a, 2)
}

// Such a link would bring subscriptions, and no message could be sent to them.
func TestANodeThatIsRemovedDuringItsHandshakeGetsNoLink(t *testing.T) {
	t.Parallel()
	a, w := start(t, 1, "1")
	paused := testenv.Listen(t)
	a.SetPeers([]Peer{{2, paused.Addr().String()}})
	var dialled [len(kinds)]net.Conn
	for i := range dialled {
		var err error
		if dialled[i], err = paused.Accept(); err != nil {
			t.Fatal(err)
		}
	}
	a.SetPeers(nil)
	for _, conn := range dialled {
		_ = New(Options{Cluster: "home", ID: 2, Run: 2}).acceptHello(conn) // it may be closed
		_, _ = io.Copy(io.Discard, conn)
		_ = conn.Close()
	}
	if len(w.up) > 0 {
		t.Error("it has a link")
	}
}

// The members learn of a new node before it has a node number.
func TestANodeThatIsStillJoiningGetsNoLink(t *testing.T) {
	t.Parallel()
	member, memberWitness := start(t, 1, "1")
	l := testenv.Listen(t)
	called := &witness{make(chan string, 100), make(chan string, 100)}
	joining := New(Options{
		Cluster: "home", ID: 2, Listener: l, Handler: called,
		Log: slog.New(slog.DiscardHandler),
	})
	joining.Start()
	t.Cleanup(joining.Close)
	member.SetPeers([]Peer{{2, l.Addr().String()}})
	for range 2 { // A second call shows that the member has given up the first connection.
		select {
		case <-memberWitness.up:
			t.Fatal("the member has linked with the node number 0")
		case <-called.up:
		case <-time.After(testenv.Patience):
			t.Fatal("the member does not call")
		}
	}
}

// The third node has announced the address of the second. Both others dial it.
func TestAWrongAddressReplacesNoLink(t *testing.T) {
	t.Parallel()
	first, firstWitness := start(t, 1, "1")
	second, secondWitness := start(t, 2, "1")
	peers := []Peer{{1, first.opts.Address}, {2, second.opts.Address}, {3, second.opts.Address}}
	first.SetPeers(peers)
	second.SetPeers(peers)
	testenv.Receive(t, firstWitness.up)
	testenv.Receive(t, secondWitness.up)
	for _, m := range []*Mesh{first, second} {
		if _, err := m.Open(t.Context(), 3, "client"); !errors.Is(err, errWrongNode) {
			t.Errorf("a connection for the third node ends with %v", err)
		}
	}
	if text := testenv.Receive(t, firstWitness.said); !strings.Contains(text, "cluster_address") {
		t.Errorf("the log says %s", text)
	}
	if len(firstWitness.up)+len(secondWitness.up) > 0 || second.Linked(2) || !second.Linked(1) {
		t.Error("a connection for the third node has become a link")
	}
}

func TestALinkedNodeThatIsNotAtItsAddressIsUnreachable(t *testing.T) {
	t.Parallel()
	first, _ := start(t, 1, "1")
	second, witness := start(t, 2, "1")
	first.SetPeers([]Peer{{2, second.opts.Address}})
	testenv.Receive(t, witness.up)
	// The greeting of a later connection would correct the wrong address.
	testenv.Until(t, "all connections are there", func() bool {
		second.mu.Lock()
		defer second.mu.Unlock()
		return second.peers[1].links[forLogs] != nil
	})
	if !second.Unproven(1) {
		t.Error("the address counts as proven before anybody has dialled it")
	}
	for _, address := range []string{second.opts.Address, first.opts.Address} {
		second.SetPeers([]Peer{{1, address}})
		conn, err := second.Open(t.Context(), 1, "client")
		if err == nil {
			_ = conn.Close()
		}
		want := address != first.opts.Address
		if second.Unreachable(1) != want || second.Unproven(1) != want {
			t.Errorf("at %s, unreachable is not %t: %v", address, want, err)
		}
	}
}
