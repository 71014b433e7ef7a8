package broker

import (
	"math"

	"github.com/uniomq/unio/broker/internal/netio"
)

// SetRoom sets how many more bytes of memory the broker may use, until the next call, for messages
// that wait for clients or are stored for them. None means no limit, which is the default. When the
// bytes are used up:
//
//   - A message at QoS 0 is dropped for a client if more than 32 KiB wait for its socket.
//   - A message at QoS 1 or 2 is dropped for a client that has as many messages in flight as it may
//     have.
//   - A message that must be stored is refused.
//   - A client that sends a packet of more than 64 KiB is disconnected with QuotaExceeded.
//
// Clients that keep up are not affected, and new clients are accepted.
func (b *Broker) SetRoom(bytes int64) {
	if bytes < 0 {
		bytes = math.MaxInt64
	}
	b.room.Store(bytes)
}

// noRoom reports whether the bytes from SetRoom are used up.
func (b *Broker) noRoom() bool { return b.room.Load() <= 0 }

// useRoom subtracts the bytes that a batch has added to the waiting messages.
func (b *Broker) useRoom(bytes int64) {
	if b.room.Load() != math.MaxInt64 {
		b.room.Add(-bytes)
	}
}

// SetShort says whether the program is short of memory. While it is, the broker refuses new
// clients, and messages that must be stored.
func (b *Broker) SetShort(on bool) { b.short.Store(on) }

// full reports whether the broker must not store more messages or sessions.
func (b *Broker) full() bool { return b.store.Full() || b.short.Load() }

// maxBuffered returns how many bytes may wait for the socket of a connection before no other
// message is added.
func (bt *batch) maxBuffered() int {
	if bt.b.noRoom() {
		return min(bt.o.MaxBufferedBytes, netio.BlockSize)
	}
	return bt.o.MaxBufferedBytes
}

// waitingCost is about how many bytes one message needs in a queue, without the data that all
// queues share.
const waitingCost = 64
