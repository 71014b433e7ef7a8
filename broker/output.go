package broker

import (
	"github.com/uniomq/unio/broker/internal/netio"
	"github.com/uniomq/unio/mqtt"
)

// append adds a PUBLISH to the output of c. The caller holds the lock of c.
func (bt *batch) append(c *conn, frame []byte) {
	out := c.Output()
	out.Add(frame)
	// Only what exceeds the first block of an output counts as growth of memory.
	if out.Size() > netio.BlockSize {
		bt.grown += int64(len(frame))
	}
	bt.countOutput(c, mqtt.PUBLISH, len(frame))
}

// appendShared adds a PUBLISH to the output of c: a copy of its head, and a reference to the
// payload, which all receivers share. The caller holds the lock of c.
func (bt *batch) appendShared(c *conn, head, payload []byte) {
	out := c.Output()
	out.Add(head)
	bt.addShared(out, payload)
	bt.grown += waitingCost
	bt.countOutput(c, mqtt.PUBLISH, len(head)+len(payload))
}

// packet encodes p into the output of c. If p is larger than the client accepts, packet adds
// nothing and returns false, and the connection is closed when the batch is flushed. The caller
// holds the lock of c. [MQTT-3.1.2-24]
func (bt *batch) packet(c *conn, p mqtt.Packet) bool {
	out := c.Output()
	dst := out.Begin(smallPacket)
	n := len(dst)
	dst = p.Append(dst, c.version)
	size := len(dst) - n
	if size > int(c.maxPacket) {
		out.End(dst[:n])
		bt.closeAfter(c, mqtt.PacketTooLarge)
		return false
	}
	out.End(dst)
	bt.countOutput(c, p.Type(), size)
	c.reportSent(p)
	return true
}

// smallPacket is a size in bytes. Few packets except PUBLISH are larger.
const smallPacket = 64

// toClose is a connection to close, with the reason code for its client.
type toClose struct {
	c   *conn
	why mqtt.ReasonCode
}

// closeAfter marks c: it is closed when the batch is flushed. The caller holds the lock of c.
func (bt *batch) closeAfter(c *conn, why mqtt.ReasonCode) {
	bt.toClose = append(bt.toClose, toClose{c, why})
}

// lockAndCloseAfter is closeAfter for a caller that does not hold the lock of c.
func (bt *batch) lockAndCloseAfter(c *conn, why mqtt.ReasonCode) {
	c.Lock()
	defer c.Unlock()
	bt.closeAfter(c, why)
}

// countOutput records that a packet of n bytes was added to the output of c. The caller holds the
// lock of c.
func (bt *batch) countOutput(c *conn, kind mqtt.Type, n int) {
	c.Output().Ended()
	bt.count(bytesSent, int64(n))
	bt.count(packetsSent+metric(kind), 1)
	bt.markDirty(c)
}

// markDirty makes the batch flush c, unless another goroutine is going to do that. The caller holds
// the lock of c.
func (bt *batch) markDirty(c *conn) {
	if c.Mark() {
		bt.dirty = append(bt.dirty, c)
	}
}
