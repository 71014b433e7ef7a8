package routing

import (
	"bytes"
	"encoding/binary"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store/wire"
)

// ownListeners is what this node has last sent the others about its listeners.
type ownListeners struct {
	frame     []byte
	lastCheck time.Time
}

// Reference returns the server reference with which a client of the listener from is redirected to
// the matching listener of another linked node. If node is 0, any such node will do. The result is
// empty if there is none.
func (n *Node) Reference(node uint64, from broker.Door) string {
	v := n.view
	v.mu.RLock()
	defer v.mu.RUnlock()
	for id, p := range v.peers { // The order is random, so clients are spread.
		if id == v.id || !v.links[id] || node != 0 && node != id {
			continue
		}
		// A Door is a listener, and SameDoor finds the one with the same name, or else the same
		// Order. Its Reference is the address that clients are sent to, if it has one.
		if same := from.SameDoor(p.listeners); same != nil && same.Reference != "" {
			return same.Reference
		}
	}
	return ""
}

// broadcastChange sends the other nodes the listeners if they have changed, each second at most.
func (l *ownListeners) broadcastChange(v *view, now time.Time) {
	if now.Sub(l.lastCheck) < time.Second {
		return
	}
	l.lastCheck = now
	if frame := listenersFrame(v.broker.Doors()); !bytes.Equal(frame, l.frame) {
		l.frame = frame
		v.broadcast(frame)
	}
}

func listenersFrame(all []broker.Door) []byte {
	b := binary.AppendUvarint([]byte{frameListeners}, uint64(len(all)))
	for _, d := range all {
		b = binary.AppendUvarint(wire.AppendText(b, d.Listener), uint64(d.Order))
		b = wire.AppendText(b, d.Reference)
	}
	return b
}

func readListeners(d *wire.Decoder) (all []broker.Door) {
	for n := d.Uint(); n > 0 && !d.Bad; n-- {
		l := broker.Door{Listener: d.Text(), Order: int(d.Uint()), Reference: d.Text()}
		all = append(all, l)
	}
	return all
}
