package broker

import "bytes"

var (
	sysTopic         = []byte("$SYS")
	shareTopic       = []byte("$share")
	controlTopic     = []byte("$CONTROL")
	bridgeConnection = []byte("$SYS/broker/connection/")
	bridgeState      = []byte("/state")
	nodeEvents       = []byte("$SYS/brokers") // they name their node, and reach all nodes
)

// isBelow reports whether a topic is equal to root, or below it.
func isBelow(root, topic []byte) bool {
	rest, ok := bytes.CutPrefix(topic, root)
	return ok && (len(rest) == 0 || rest[0] == '/')
}

// isSys reports whether a topic is $SYS or below it. There the broker publishes its own state.
// Each tenant has a $SYS, too.
func isSys(topic []byte) bool { return isBelow(sysTopic, inTenant(topic)) }

// inTenant returns a topic without the prefix of its tenant, if it has one.
func inTenant(topic []byte) []byte {
	_, rest := SplitTenant(topic)
	return rest
}

// isBridgeState reports whether a topic has the form $SYS/broker/connection/ID/state. There the
// bridge of another broker publishes its state. A tenant has no such topics.
func isBridgeState(topic []byte) bool {
	id, ok := bytes.CutPrefix(topic, bridgeConnection)
	if !ok {
		return false
	}
	id, ok = bytes.CutSuffix(id, bridgeState)
	return ok && len(id) > 0 && bytes.IndexByte(id, '/') < 0
}

// Reserved reports whether no client may publish to a topic. This is so for three trees:
//
//   - $SYS and all topics below it: only the broker publishes there. The exception is the state
//     that bridges of other brokers publish there, as in Mosquitto. See [WithoutRules] about that.
//   - $share and all names below it: they are not topics, but mark shared subscriptions. No client
//     could subscribe to them.
//   - $flow/results and all topics below it: flows with state pass on their results there.
func Reserved(topic []byte) bool {
	return len(topic) > 0 && topic[0] == '$' &&
		(isSys(topic) && !isBridgeState(topic) || isBelow(shareTopic, topic) ||
			isBelow(flowResultTopics, topic))
}

// IsControl reports whether messages to a topic are requests to the broker. This is so for $CONTROL
// and all topics below it. If no [Interceptor] takes such a message, the broker refuses it. A will
// cannot have such a topic, as in Mosquitto: it would be published when its client has gone and
// cannot get the answer. Clients that subscribe there would also take the will for an answer.
func IsControl(topic []byte) bool { return isBelow(controlTopic, topic) }

// WithoutRules reports whether a client may do something if no access rule decides about it. A
// Broker without an Authorizer uses it for every decision. A client may do everything, with one
// exception: only a bridge, or a client that has logged in, may publish the state of a bridge.
// Messages that were accepted earlier stay accepted.
func WithoutRules(a Access) bool {
	if a.Action != ActionPublish && a.Action != ActionWill || !isBridgeState(a.Topic) {
		return true
	}
	return a.Client.Bridge || a.Client.LoggedIn || a.Client.Partial || a.Source
}
