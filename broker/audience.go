package broker

import (
	"github.com/uniomq/unio/broker/internal/delay"
	"github.com/uniomq/unio/broker/internal/systopic"
)

// The dead letters of a queue move between its logs as messages below queueLetterTopics. They have
// the payloads of other topics, so no other session gets them.
var queueLetterTopics = []byte("$CONTROL/queue")

// queueLogs is how the ids of the logs of queues begin.
const queueLogs = LogIDs + "queue/"

// The results of a flow with state reach its actions as messages below flowResultTopics. Only flows
// get them, and no client may publish there.
var flowResultTopics = []byte("$flow/results")

// flowMailboxes is how the ids of the mailboxes of flows begin.
const flowMailboxes = "$flow/"

// audience returns how the client ids of the only sessions begin that may get bt.message, or "" if
// all may. Most messages need no search, because all internal topics begin with $.
func (bt *batch) audience() string {
	if bt.message.topic[0] != '$' && bt.o.Audience == nil {
		return ""
	}
	return bt.findAudience()
}

// findAudience keeps waiting delayed messages, the dead letters of queues and the results of flows
// to their own logs and mailboxes, whatever the options of this node are. Options.Audience decides
// about all other topics.
func (bt *batch) findAudience() string {
	if delay.IsWaiting(bt.message.topic) {
		return DelayedLog
	}
	if systopic.IsBelow(queueLetterTopics, bt.message.topic) {
		return queueLogs
	}
	if systopic.IsBelow(flowResultTopics, bt.message.topic) {
		return flowMailboxes
	}
	if bt.o.Audience == nil {
		return ""
	}
	return bt.o.Audience(bt.message.topic)
}
