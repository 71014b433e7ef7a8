package unio

import (
	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
)

// senderOptions returns the engine's options for message_sender, or nil if that is off.
func senderOptions(cfg *config.Config) *broker.SenderOptions {
	if !cfg.MessageSender {
		return nil
	}
	return new(broker.SenderOptions)
}
