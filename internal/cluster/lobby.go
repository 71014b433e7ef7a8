package cluster

import (
	"encoding/json"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/cluster/mesh"
)

// A lobby answers at cluster_listener while the node is in no cluster. It tells other new nodes so,
// and notices members that look for an earlier node at this address.
type lobby struct {
	id        uint64
	mesh      *mesh.Mesh
	listener  borrowedListener
	contacted atomic.Bool            // by a member
	inviter   atomic.Pointer[string] // the address of the last one that has told it
}

// borrowedListener is a listener that stays open for its owner.
type borrowedListener struct{ listenerWithDeadline }

type listenerWithDeadline interface {
	net.Listener
	SetDeadline(t time.Time) error
}

// Close makes Accept fail.
func (b borrowedListener) Close() error { return b.SetDeadline(time.Unix(1, 0)) }

func openLobby(o mesh.Options, id uint64) *lobby {
	l := &lobby{id: id, listener: borrowedListener{o.Listener.(listenerWithDeadline)}}
	o.ID, o.Listener, o.Handler = id, l.listener, l
	l.mesh = mesh.New(o)
	l.mesh.Start()
	return l
}

func (l *lobby) close() {
	l.mesh.Close()
	_ = l.listener.SetDeadline(time.Time{}) // it fails only if the listener is closed
}

// seeds returns the configured seeds, and the member that has invited this node.
func (l *lobby) seeds(configured []string) []string {
	if from := l.inviter.Load(); from != nil && !slices.Contains(configured, *from) {
		return append([]string{*from}, configured...)
	}
	return configured
}

// Serve implements mesh.Handler. It answers that this node is in no cluster yet, and records the
// invitation of a member. Other requests, and malformed ones, get no answer. About asks for the
// status, as a new node does that looks for a cluster. Join asks for admission. Invite has the
// address of a member that misses the node which was at this address.
func (l *lobby) Serve(encoded json.RawMessage, conn net.Conn) {
	var r request
	switch err := json.Unmarshal(encoded, &r); {
	case err != nil:
	case r.About:
		_ = json.NewEncoder(conn).Encode(About{Self: l.id, New: true}) // the other side notices
	case r.Join != nil:
		_ = json.NewEncoder(conn).Encode(joinAnswer{Error: "it is not in a cluster yet"})
	case r.Invite != "":
		// joiner.enter then asks the inviter for admission, and no longer creates a cluster.
		l.inviter.Store(&r.Invite)
		l.contacted.Store(true)
	}
}

// Up implements mesh.Handler. Only members make links.
func (l *lobby) Up(uint64) { l.contacted.Store(true) }

// Down implements mesh.Handler.
func (*lobby) Down(uint64) {}

// Receive implements mesh.Handler.
func (*lobby) Receive(uint64, ...[]byte) error { return nil }

// ReceiveLog implements mesh.Handler.
func (*lobby) ReceiveLog(uint64, []byte) {}

// Unreachable implements mesh.Handler.
func (*lobby) Unreachable(uint64) {}
