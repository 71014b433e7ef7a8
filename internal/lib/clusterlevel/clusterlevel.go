// Package clusterlevel is the one table of what each level of a cluster has brought, and of the
// first release that has it. Level 1 is that of release 0.2.0.
//
// The nodes of a cluster may run several releases while they are upgraded one after the other. They
// use the highest level that all of them know, up to wire.Newest. So a node may use what a constant
// names only if the cluster's level is at least that constant. See ADR 62.
package clusterlevel

// Level 2, of release 0.3.0.
const (
	// SealedSecrets means that all nodes read the encrypted secrets of connectors, and give each
	// other the keys.
	SealedSecrets = 2
	// Beats means that heartbeats have a connection of their own.
	Beats = 2
	// Relays means that a third node relays between two that cannot reach each other.
	Relays = 2
	// Reports means that nodes report their health and their progress to each other.
	Reports = 2
	// FullMailboxes means that a node tells the others which of its mailboxes are full.
	FullMailboxes = 2
	// SharedWills means that other nodes keep the wills of clean sessions, and retained messages
	// have stamps.
	SharedWills = 2
	// Gaps means that a node reports to another one that messages may have left it out.
	Gaps = 2
	// OwnerlessRecords means that nodes exchange the last filters of shards without an owner.
	OwnerlessRecords = 2
	// DelayedReplies means that a receiver can delay its reply while a subscriber has much to take.
	DelayedReplies = 2
	// Attributes means that no node retains the attributes of a publisher with its message.
	Attributes = 2
)

// Level 3, of release 0.3.0.
const (
	// Multiplexing means that proxied clients share one connection between two nodes.
	Multiplexing = 3
	// Batches means that messages share a frame.
	Batches = 3
)

// Level 4, of release 0.3.0.
const (
	// Partitioning means that routes are hashed, retained messages are partitioned, and nodes
	// answer calls.
	Partitioning = 4
	// Console means that the API creates bridges, users, rules, schemas, validations and tenants.
	Console = 4
)

// Level 5, of release 0.4.0.
const (
	// Zones means that replicas are placed by the zones of the members.
	Zones = 5
	// LeaversAbstain means that a node that leaves has no vote in routing, as it has none in Raft.
	LeaversAbstain = 5
	// EarlyRecords means that a shard is recorded as ownerless at once. Earlier releases take a
	// record as a sign that no owner is coming.
	EarlyRecords = 5
	// StoredMoves means that the store names each connection that follows its session.
	StoredMoves = 5
	// Senders means that a message can record a verified login.
	Senders = 5
	// Logs means that streams, queues and delayed messages exist.
	Logs = 5
	// StatefulFlows means that a flow can have a mode.
	StatefulFlows = 5
	// Sources means that a flow can read from a source.
	Sources = 5
	// Alerts means that all nodes take part in a round of alerts.
	Alerts = 5
	// LearnedRules means that nodes record requests, and try suggested rules.
	LearnedRules = 5
	// ThingsOf040 means that device services have the records and operations that release 0.3.0
	// lacks.
	ThingsOf040 = 5
)

// Level 6, of release 0.5.0.
const (
	// Numbers means that connections, wills and retained messages carry numbers, which decide their
	// order. Nodes compare their clocks, and measure their round trips.
	Numbers = 6
	// Fleets means that filters with wildcards are hashed too, and only the replicas of a shard
	// keep its wills.
	Fleets = 6
	// Divergence means that replicas tell each other when they have diverged.
	Divergence = 6
	// ClientsAtCrash means that after a crash, a node asks the others which clients they have.
	ClientsAtCrash = 6
	// GoneClients means that the API lists clients that are gone, sorts by last_seen and cause, and
	// sums subscriptions.
	GoneClients = 6
	// DefaultPass means that a rules file can have "default pass".
	DefaultPass = 6
	// Dashboard means that pinned charts and dismissed problems are shared.
	Dashboard = 6
	// FlowHandover means that the mailboxes of a flow hand over their filters when its mode
	// changes.
	FlowHandover = 6
	// Scrapers means that nodes tell each other who scrapes the series of flows.
	Scrapers = 6
	// RetiredLogs means that nodes answer questions about open logs, and know refuse_qos0 and
	// start_stream.
	RetiredLogs = 6
	// BridgeStoreQoS0 means that all nodes know the option bridge_store_qos0.
	BridgeStoreQoS0 = 6
	// ThingsOf050 means that device services have the records and operations that release 0.4.0
	// lacks.
	ThingsOf050 = 6
)

// Level 7, of release 0.6.0.
const (
	// Bursts means that a frame says that its message is of a backlog, and queues make room for it.
	Bursts = 7
	// OrderlyEnds means that a node tells the owners of sessions when it ends proxied connections.
	// Only then does one that just breaks point to a crash.
	OrderlyEnds = 7
	// StoredUsernames means that the replicas of a session have its username.
	StoredUsernames = 7
	// AbandonedSessions means that the replicas of a session that never expires keep the time at
	// which it lost its connection together with its owner.
	AbandonedSessions = 7
	// ClientIDOwners means that all nodes answer whose a client id is.
	ClientIDOwners = 7
	// RosterHandover means that a node that leaves gives its offline clients to those that stay.
	RosterHandover = 7
	// BridgeProxies means that all nodes know the option bridge_proxy.
	BridgeProxies = 7
	// TopicConditions means that all nodes know the condition key iot:Topic of policies.
	TopicConditions = 7
	// DelayedPurge means that all nodes delete the delayed messages of a deleted tenant on request.
	DelayedPurge = 7
	// BusyPings means that a ping says whether its sender is busy.
	BusyPings = 7
	// Skips means that each shard has a record of the dates that the cluster's clock has passed
	// over.
	Skips = 7
)
