package bridge

import (
	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
)

// room is how much may wait for the other broker, as in broker.MailboxOptions.
type room struct {
	messages int
	bytes    int64
}

// roomOnDisk is for a queue on the disk for which the operator has set no limit. The limit for
// clients is for memory, and would be reached within minutes of an outage.
var roomOnDisk = room{messages: 1_000_000, bytes: 1 << 30}

// roomOf returns the room of one of the bridges of cfg.
func roomOf(b *config.Bridge, cfg *config.Config) room {
	switch n := b.MaxQueuedMessages; {
	case n == 0:
		return room{messages: broker.None}
	case n > 0:
		return room{messages: n}
	case !cfg.Persistence || b.LocalCleanSession:
		return room{}
	}
	// A program may set the field without a line.
	if cfg.Origin("max_queued_messages", -1) != (config.Origin{}) ||
		cfg.MaxQueuedMessages != config.Default().MaxQueuedMessages {
		return room{}
	}
	if cfg.MaxQueuedBytes != 0 {
		return room{messages: roomOnDisk.messages}
	}
	return roomOnDisk
}
