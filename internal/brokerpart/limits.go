package brokerpart

import (
	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/limits/resources"
)

// limits returns the limits of the engine that a configuration asks for. Where 0
// stands for "no limit" in a configuration, it stands for the default in the engine.
func limits(cfg *config.Config) broker.Limits {
	limits := broker.Limits{
		MaxPacketSize:          cfg.MaxPacketSize,
		MaxMessageSize:         cfg.MessageSizeLimit,
		MaxInflight:            int(cfg.MaxInflightMessages),
		MaxInflightBytes:       cfg.MaxInflightBytes,
		MaxQueuedMessages:      cfg.MaxQueuedMessages,
		MaxQueuedBytes:         cfg.MaxQueuedBytes,
		QueueMemory:            resources.Memory(cfg.MemoryLimit).Queues(),
		MaxSubscriptions:       cfg.MaxSubscriptions,
		MaxSharedSubscriptions: cfg.MaxSharedSubscriptions,
		MaxKeepAlive:           cfg.MaxKeepAlive,
		MaxSessionExpiry:       cfg.PersistentClientExpiration,
		MaxConnections:         max(cfg.MaxConnections, 0),
		MaxUnaccepted:          cfg.MaxUnauthenticated,
		MaxUnacceptedBytes:     int(min(cfg.MemoryLimit/8, 16<<20)),
		MaxConnectionRate:      cfg.MaxConnectionRate,
		ConnectTimeout:         cfg.ConnectTimeout,
		MaxSessions:            max(cfg.MaxClients, 0),
		CheckRetainSource:      cfg.CheckRetainSource,
		RetainedSweep:          cfg.RetainExpiryInterval,
		RefuseRetained:         !cfg.RetainAvailable,
		UpgradeOutgoingQoS:     cfg.UpgradeOutgoingQoS,
		AllowDuplicates:        cfg.AllowDuplicateMessages,
		QueueQoS0:              cfg.QueueQoS0Messages,
		DropOldest:             cfg.DropOldest,
		DropNewest:             cfg.DropNewest,
		Timestamp:              cfg.MessageTimestamp,
	}
	for _, n := range []*int{
		&limits.MaxInflight, &limits.MaxQueuedMessages, &limits.MaxSubscriptions,
		&limits.MaxSharedSubscriptions,
	} {
		if *n == 0 {
			*n = broker.None
		}
	}
	if cfg.MaxQueuedMessages == config.BoundedByRoom {
		limits.MaxQueuedMessages = 0
	}
	return limits
}
