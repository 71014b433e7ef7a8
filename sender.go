package unio

import (
	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
)

// senderLevel is the cluster level from which all nodes can read a message that records a verified
// login.
const senderLevel = 5

// senderOptions returns the engine's options for message_sender, or nil if that is off.
func senderOptions(cfg *config.Config, clusterLevel func() int) *broker.SenderOptions {
	if !cfg.MessageSender {
		return nil
	}
	if cfg.Cluster.Name == "" {
		return new(broker.SenderOptions)
	}
	return &broker.SenderOptions{MayStore: func() bool { return clusterLevel() >= senderLevel }}
}
