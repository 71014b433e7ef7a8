package unio

import (
	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/clusterlevel"
)

// senderOptions returns the engine's options for message_sender, or nil if that is off.
func senderOptions(cfg *config.Config, clusterLevel func() int) *broker.SenderOptions {
	if !cfg.MessageSender {
		return nil
	}
	if cfg.Cluster.Name == "" {
		return new(broker.SenderOptions)
	}
	mayStore := func() bool { return clusterLevel() >= clusterlevel.Senders }
	return &broker.SenderOptions{MayStore: mayStore}
}
