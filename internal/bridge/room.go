package bridge

import (
	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/limits/queueroom"
	"github.com/uniomq/unio/store"
)

// room is how much may wait for the other broker, as in broker.MailboxOptions.
type room struct {
	messages int
	floor    store.Limit
}

// roomOf returns the room of one of the bridges of cfg. A queue on the disk has a far higher floor
// than that of a client, which would be reached within minutes of an outage.
func roomOf(b *config.Bridge, cfg *config.Config) room {
	switch n := b.MaxQueuedMessages; {
	case n == 0:
		return room{messages: broker.None}
	case n > 0:
		return room{messages: n}
	case !cfg.Persistence || b.LocalCleanSession || cfg.MaxQueuedMessages != config.BoundedByRoom:
		return room{}
	case cfg.MaxQueuedBytes != 0:
		return room{floor: store.Limit{Messages: queueroom.StoredFloor.Messages}}
	}
	return room{floor: queueroom.StoredFloor}
}
