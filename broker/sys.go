package broker

import "github.com/uniomq/unio/broker/internal/systopic"

var (
	shareTopic   = []byte("$share")
	controlTopic = []byte("$CONTROL")
)

// Reserved reports whether no client may publish to a topic. This is so for three trees:
//
//   - $SYS and all topics below it: only the broker publishes there. The exception is the state
//     that bridges of other brokers publish there, as in Mosquitto. See [WithoutRules] about that.
//   - $share and all names below it: they are not topics, but mark shared subscriptions. No client
//     could subscribe to them.
//   - $flow/results and all topics below it: flows with state pass on their results there.
func Reserved(topic []byte) bool {
	return len(topic) > 0 && topic[0] == '$' &&
		(systopic.IsSys(topic) && !systopic.IsBridgeState(topic) ||
			systopic.IsBelow(shareTopic, topic) ||
			systopic.IsBelow(flowResultTopics, topic))
}

// IsControl reports whether messages to a topic are requests to the broker. This is so for $CONTROL
// and all topics below it. If no [Interceptor] takes such a message, the broker refuses it. A will
// cannot have such a topic, as in Mosquitto: it would be published when its client has gone and
// cannot get the answer. Clients that subscribe there would also take the will for an answer.
func IsControl(topic []byte) bool { return systopic.IsBelow(controlTopic, topic) }

// WithoutRules reports whether a client may do something if no access rule decides about it. A
// Broker without an Authorizer uses it for every decision. A client may do everything, with one
// exception: only a bridge, or a client that has logged in, may publish the state of a bridge.
// Messages that were accepted earlier stay accepted.
func WithoutRules(a Access) bool {
	if a.Action != ActionPublish && a.Action != ActionWill || !systopic.IsBridgeState(a.Topic) {
		return true
	}
	return a.Client.Bridge || a.Client.LoggedIn || a.Client.Partial || a.Source
}
