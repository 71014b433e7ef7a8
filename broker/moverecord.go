package broker

import (
	"bytes"
	"encoding/binary"
	"errors"
)

// moveRecords are the values of the store that name moving connections.
//
// A ticket may arrive after the client has had a later connection, at an owner that has never seen
// that one. What the earlier connection has left unread must not be handled then. So a record names
// the moving connection until the session gets its next one (ADR 115).
type moveRecords struct {
	*environment
	node interface{ Node() uint64 }
}

// moveTable is the table of the store with these records, by the key of the session.
const moveTable = "cluster/moves"

// moveRecordVersion is the first byte of a record.
const moveRecordVersion = 1

// moveRecord names a connection by the node with its socket, and by its number there.
func moveRecord(node, number uint64) []byte {
	b := binary.BigEndian.AppendUint64([]byte{moveRecordVersion}, node)
	return binary.AppendUvarint(b, number)
}

// recordOf returns the record of a connection that has a ticket.
func (r *moveRecords) recordOf(c *conn) []byte {
	if f, forwarded := c.Net().(*forwardedConn); forwarded {
		return moveRecord(f.node, f.number)
	}
	return moveRecord(r.node.Node(), c.proxy().Number())
}

// write stores that a connection has got a ticket. The caller holds its session.
func (r *moveRecords) write(c *conn) {
	bt := r.newBatch()
	defer bt.finish(nil)
	// Without the record, the ticket is refused and the client reconnects.
	_ = bt.stage().Put(moveTable, c.sub.key, r.recordOf(c))
}

// admits reports whether the store names a connection that has come with a ticket. It may wait for
// the disk.
func (r *moveRecords) admits(c *conn) bool {
	record, _, err := r.store.Get(moveTable, c.sessionKey())
	return err == nil && bytes.Equal(record, r.recordOf(c))
}

// delete makes the ticket of a session void, if it may have one: its last connection has left with
// a ticket, or was at an earlier owner. The caller holds sub.
func (r *moveRecords) delete(sub *subscriber) {
	away := sub.away.Load()
	if away == nil || sub.Ref() == 0 {
		return
	}
	if away.since.IsZero() || errors.Is(away.cause, ErrHandedOver) {
		bt := r.newBatch()
		defer bt.finish(nil)
		bt.stage().Delete(moveTable, sub.key)
	}
}
