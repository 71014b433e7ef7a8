// Package systopic recognizes the topics below $SYS, where a broker publishes its own state.
package systopic

import (
	"bytes"

	"github.com/uniomq/unio/broker/internal/mount"
)

var (
	sysTopic         = []byte("$SYS")
	bridgeConnection = []byte("$SYS/broker/connection/")
	bridgeState      = []byte("/state")
	nodeEvents       = []byte("$SYS/brokers") // they name their node, and reach all nodes
)

// IsBelow reports whether a topic is equal to root, or below it.
func IsBelow(root, topic []byte) bool {
	rest, ok := bytes.CutPrefix(topic, root)
	return ok && (len(rest) == 0 || rest[0] == '/')
}

// IsSys reports whether a topic is $SYS or below it. There the broker publishes its own state.
// Each tenant has a $SYS, too.
func IsSys(topic []byte) bool { return IsBelow(sysTopic, mount.WithoutTenant(topic)) }

// IsBridgeState reports whether a topic has the form $SYS/broker/connection/ID/state. There the
// bridge of another broker publishes its state. A tenant has no such topics.
func IsBridgeState(topic []byte) bool {
	id, ok := bytes.CutPrefix(topic, bridgeConnection)
	if !ok {
		return false
	}
	id, ok = bytes.CutSuffix(id, bridgeState)
	return ok && len(id) > 0 && bytes.IndexByte(id, '/') < 0
}

// StaysOnNode reports whether each broker publishes a topic for its own sessions. That holds for
// $SYS, except for the states of bridges and the events below $SYS/brokers, which reach all nodes.
func StaysOnNode(topic []byte) bool {
	return IsSys(topic) && !IsBridgeState(topic) && !IsBelow(nodeEvents, mount.WithoutTenant(topic))
}
