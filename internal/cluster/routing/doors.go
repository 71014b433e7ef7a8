package routing

import (
	"bytes"
	"encoding/binary"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store/wire"
)

// Reference implements broker.Cluster.
func (n *Node) Reference(node uint64, from broker.Door) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	for id, v := range n.nodes { // in any order, so clients are spread
		if id == n.id || n.links[id] == nil || node != 0 && node != id {
			continue
		}
		if at := from.SameDoor(v.doors); at != nil && at.Reference != "" {
			return at.Reference
		}
	}
	return ""
}

// tellDoors tells the others about a change of the listeners, each second at most.
func (n *Node) tellDoors(at time.Time) {
	if at.Sub(n.looked) < time.Second {
		return
	}
	n.looked = at
	if now := doorsFrame(n.b.Doors()); !bytes.Equal(now, n.doors) {
		n.doors = now
		n.tell(now)
	}
}

func doorsFrame(all []broker.Door) []byte {
	b := binary.AppendUvarint([]byte{frameDoors}, uint64(len(all)))
	for _, d := range all {
		b = binary.AppendUvarint(wire.AppendText(b, d.Listener), uint64(d.Order))
		b = wire.AppendText(b, d.Reference)
	}
	return b
}

func readDoors(d *wire.Decoder) (all []broker.Door) {
	for n := d.Uint(); n > 0 && !d.Bad; n-- {
		door := broker.Door{Listener: d.Text(), Order: int(d.Uint()), Reference: d.Text()}
		all = append(all, door)
	}
	return all
}
