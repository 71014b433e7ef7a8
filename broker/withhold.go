package broker

import (
	"fmt"

	"github.com/uniomq/unio/mqtt"
)

// Before MQTT 5.0 an acknowledgement cannot refuse a message. So a message for which there is no
// room gets none, and stays with its client. When there is room again, the connection ends, because
// only a new one makes the client repeat the message.

// errSendAgain ends the connection of a client before v5 that waits for the acknowledgement of a
// refused message.
var errSendAgain = fmt.Errorf("there is room again for the messages that were refused, and only "+
	"a new connection makes the client repeat them: %w", mqtt.QuotaExceeded)

// refuseForNow answers a message for which there is no room. The caller has counted the drop. lasts
// reports whether the limit is still reached. It is nil for the disk, the memory and the mailboxes,
// which mustRepeat always checks.
func (c *conn) refuseForNow(
	bt *batch, p *mqtt.Publish, digest uint64, code mqtt.ReasonCode, lasts func() bool,
) {
	if c.version == mqtt.V5 || p.QoS == 0 {
		c.addAck(bt, p, digest, code)
		return
	}
	c.hasUnacknowledged = true
	c.Lock()
	defer c.Unlock()
	if w := c.withWaits(); w.refusalLasts == nil {
		w.refusalLasts = lasts
	}
}

// mustRepeat reports whether there is room again for messages that got no acknowledgement.
func (c *conn) mustRepeat() bool {
	if !c.hasUnacknowledged || !c.b.HasRoom() || c.b.capacity.fullMailboxes.Load() > 0 {
		return false
	}
	c.Lock()
	lasts := c.waits.refusalLasts
	c.Unlock()
	return lasts == nil || !lasts()
}
