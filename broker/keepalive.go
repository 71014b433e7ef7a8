package broker

import (
	"os"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/mqtt"
)

// keepAliveWheel finds the connections that have sent nothing for too long. It has one slot for
// each second. A connection is in the slot of the second in which its time could run out first.
// When that second comes, the wheel looks at the connection. If the client has sent something
// meanwhile, the wheel moves the connection to a later slot. So a packet that arrives only has to
// update a time stamp.
type keepAliveWheel struct {
	mu    sync.Mutex
	slots [wheelSlots]*conn // heads of doubly linked lists
	now   int               // the slot of this second
	count int               // connections in the wheel
	kick  chan struct{}     // wakes runKeepAlive when the wheel is no longer empty
}

func (w *keepAliveWheel) init() { w.kick = make(chan struct{}, 1) }

const wheelSlots = 128

// wheelSlot is the place of a connection in the wheel. keepAliveWheel.mu guards it.
type wheelSlot struct {
	prev, next *conn
	number     int // of the slot, from 1; 0: the connection is not in the wheel
}

// add puts the connection into the slot that the wheel reaches after d. If d is longer than the
// wheel, it uses the last slot.
func (w *keepAliveWheel) add(c *conn, d time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.insert(c, d)
	if w.count == 1 {
		kick(w.kick)
	}
}

func (w *keepAliveWheel) empty() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.count == 0
}

func (w *keepAliveWheel) insert(c *conn, d time.Duration) {
	ticks := min(max(int((d+time.Second-1)/time.Second), 1), wheelSlots-1)
	i := (w.now + ticks) % wheelSlots
	head := w.slots[i]
	c.slot = wheelSlot{next: head, number: i + 1}
	w.count++
	if head != nil {
		head.slot.prev = c
	}
	w.slots[i] = c
}

func (w *keepAliveWheel) remove(c *conn) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if c.slot.number == 0 {
		return
	}
	if c.slot.prev != nil {
		c.slot.prev.slot.next = c.slot.next
	} else {
		w.slots[c.slot.number-1] = c.slot.next
	}
	if c.slot.next != nil {
		c.slot.next.slot.prev = c.slot.prev
	}
	c.slot = wheelSlot{}
	w.count--
}

// tick moves the wheel on by one second. It appends the connections that have sent nothing for too
// long to late, and returns that.
func (w *keepAliveWheel) tick(now time.Time, late []*conn) []*conn {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.now = (w.now + 1) % wheelSlots
	c := w.slots[w.now]
	w.slots[w.now] = nil
	for c != nil {
		next := c.slot.next
		c.slot = wheelSlot{}
		w.count--
		if c.hooked.Load() {
			w.insert(c, c.keepAlive)
		} else if left := c.keepAlive - now.Sub(c.seenAt()); left > 0 {
			w.insert(c, left)
		} else {
			late = append(late, c)
		}
		c = next
	}
	return late
}

// runKeepAlive calls tick once a second. While the wheel is empty, it only waits, so that an idle
// broker needs no processor time. [MQTT-3.1.2-22] (5.0; 3.1.1: -24) If a client sends no packet for
// one and a half times the keep alive, the broker closes the connection, as if the network had
// failed.
func (b *Broker) runKeepAlive() {
	defer b.wg.Done()
	t := time.NewTimer(clock.UntilSecond())
	defer t.Stop()
	var late []*conn
	for {
		if b.wheel.empty() {
			select {
			case <-b.wheel.kick:
				t.Reset(clock.UntilSecond())
			case <-b.ctx.Done():
				return
			}
		}
		select {
		case now := <-t.C:
			t.Reset(clock.UntilSecond())
			late = b.wheel.tick(now, late[:0])
			for _, c := range late {
				c.silent()
			}
			clear(late)
		case <-b.ctx.Done():
			return
		}
	}
}

// seen notes the instant at which the client was last heard of.
func (c *conn) seen(now time.Time) { c.lastSeen.Store(clock.Steady(now).UnixNano()) }

// seenAt returns the instant that seen has noted.
func (c *conn) seenAt() time.Time { return clock.FromSteady(c.lastSeen.Load()) }

// beginWait stops the keep alive until endWait. While the reader waits for a hook, it cannot hear
// the client.
func (c *conn) beginWait() {
	c.hooked.Store(true)
	c.Meter.EndReaderTurn()
}

func (c *conn) endWait() {
	c.seen(time.Now()) // first, because tick reads the two in the other order
	c.hooked.Store(false)
}

// silent closes a connection whose client has sent nothing for too long. Before CONNECT is
// accepted, the cause is the connect timeout, otherwise the keep alive.
func (c *conn) silent() {
	switch {
	case c.accepted():
		c.Close(mqtt.KeepAliveTimeout)
	default:
		c.Close(os.ErrDeadlineExceeded)
	}
}
