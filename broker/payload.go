package broker

import "github.com/uniomq/unio/broker/internal/netio"

// A payload that only passes through stays in pooled memory, and the outputs of its receivers refer
// to it. Queues, the store and mailboxes never see that memory: they get the copy of batch.kept.

// shares reports whether the output of c should refer to the payload of bt.message, not copy it.
func (bt *batch) shares(c *conn) bool {
	n := len(bt.message.payload)
	return c.Output().Shares(n) && (n >= netio.ShareSize || !bt.hasOneReceiver())
}

// shared returns the payload of bt.message in memory that outputs may refer to: the kept copy, the
// read buffer if that can be lent, or else a pooled copy. The batch holds the buffer until it ends.
func (bt *batch) shared() []byte {
	m := &bt.message
	if m.stored != nil {
		return m.stored.Payload
	}
	if bt.buffer().Has(m.payload) {
		return m.payload
	}
	var b *netio.Buffer
	if bt.source != nil {
		b = bt.source.Lend(m.payload)
	}
	if b == nil {
		b, m.payload = netio.Copy(m.payload)
	}
	bt.buffers = append(bt.buffers, b)
	bt.grown += int64(len(m.payload))
	return m.payload
}

// buffer returns the buffer that shared has used last, or nil.
func (bt *batch) buffer() *netio.Buffer {
	if len(bt.buffers) == 0 {
		return nil
	}
	return bt.buffers[len(bt.buffers)-1]
}

// addShared adds a payload to an output without a copy. It is from shared, or never changes.
func (bt *batch) addShared(out *netio.Output, payload []byte) {
	out.Share(payload)
	if b := bt.buffer(); b.Has(payload) {
		out.Hold(b)
	}
}

func (bt *batch) releaseBuffers() {
	for i, b := range bt.buffers {
		b.Release()
		bt.buffers[i] = nil
	}
	bt.buffers, bt.source = bt.buffers[:0], nil
}
