package brokerpart

import (
	"cmp"
	"math"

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
		ReceiveMaximum:         receiveMaximum(cfg),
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
	if !isWindowChosen(cfg) {
		limits.MaxBridgeInflight = broker.DefaultBridgeInflight
	}
	if cfg.MaxQueuedMessages == config.BoundedByRoom {
		limits.MaxQueuedMessages = 0
	}
	return limits
}

// isWindowChosen reports whether max_inflight_messages is written, or a program has changed its
// field without a line.
func isWindowChosen(cfg *config.Config) bool {
	return cfg.Origin("max_inflight_messages", -1) != config.Origin{} ||
		cfg.MaxInflightMessages != config.Default().MaxInflightMessages
}

// receiveMaximum returns how many messages a client of MQTT 5.0 may have in flight to the broker.
// By default that is as many as with earlier versions, because some libraries ignore the limit.
func receiveMaximum(cfg *config.Config) uint16 {
	switch {
	case isWindowChosen(cfg) || cfg.AsMosquitto:
		return cmp.Or(cfg.MaxInflightMessages, math.MaxUint16)
	case cfg.MemoryLimit > 0:
		return uint16(min(max(cfg.MemoryLimit/memoryPerPacketID, 1024), math.MaxUint16))
	}
	return math.MaxUint16
}

// memoryPerPacketID is how many bytes of memory_limit allow one more message in flight. An id needs
// about 32 bytes, and a client can keep twice its window, so it gets at most a 64th of the memory.
const memoryPerPacketID = 4 << 10
