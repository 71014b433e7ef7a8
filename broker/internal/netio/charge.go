package netio

import "github.com/uniomq/unio/internal/lib/limits/metering"

// An Output with a meter charges it for each byte that it holds. A shared payload counts once for
// all outputs of an account.

const (
	drainCost = 8 << 10  // bytes of the goroutine that waits for a full socket
	layerCost = 48 << 10 // bytes that layers such as TLS and WebSocket hold for a full socket
	partCost  = 128      // bytes of a shared part, and of the part that follows it
)

// chargeOverhead charges for memory that the Output keeps until everything is written.
func (o *Output) chargeOverhead(bytes int64) {
	if o.meter != nil {
		o.overhead += bytes
		o.meter.Add(metering.Buffered, bytes)
	}
}

// chargeDrain charges for what a connection needs while its socket is full. It returns an error if
// its account is then far beyond its limit: what is in the output cannot be refused any more. The
// lock is held.
func (c *Conn) chargeDrain() error {
	if c.out == nil || c.out.meter == nil || c.out.size == 0 {
		return nil
	}
	c.out.chargeOverhead(drainCost)
	if c.layer() != nil {
		c.out.chargeOverhead(layerCost)
	} else if c.out.size <= metering.SmallBuffer {
		return nil // Its login has paid for this much, so that even a CONNACK cannot end it.
	}
	return c.out.meter.CheckOverdraft()
}

// chargeShared charges for a part that refers to the shared payload p. The meter knows a payload by
// the address of its first byte, and counts it once.
func (o *Output) chargeShared(p []byte) {
	o.meter.Add(metering.Buffered, partCost)
	o.meter.Hold(metering.Buffered, &p[0], int64(len(p)))
}

// refund gives back what a part was charged.
func (o *Output) refund(p *part) {
	if !p.shared {
		o.meter.Add(metering.Buffered, -int64(len(p.p)))
		return
	}
	o.meter.Add(metering.Buffered, -partCost)
	o.meter.Release(metering.Buffered, &p.p[0])
}

// stopCharging gives back all that the Output was charged. It changes no part, because another
// goroutine may be writing them.
func (o *Output) stopCharging() {
	for i := o.first; i < len(o.parts); i++ {
		o.refund(&o.parts[i])
	}
	o.meter.Add(metering.Buffered, -o.overhead)
	o.meter, o.overhead = nil, 0
}

// discardOutput drops what is not written yet. The lock is held.
func (c *Conn) discardOutput() {
	if c.out != nil && c.out.meter != nil {
		c.out.stopCharging()
	}
	c.out, c.unread = nil, false
}
