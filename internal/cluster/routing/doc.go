// Package routing makes several brokers one. Each stored session belongs to a shard, and each shard
// has one owner among the nodes. A Node is the broker.Cluster of one of them: it knows who owns
// which shard and who has which subscriptions, and it carries messages to the owners.
//
// A Node needs two things that know nothing of MQTT. A Mesh carries frames between the nodes. A
// disk.Replicator decides who owns a shard, and gives the commands of the owner to the stores of
// others. See ARCHITECTURE.md for the way of a message.
//
// # Terms
//
//   - The feed of a shard is its filters and retained messages, which its owner sends to all nodes.
//   - A barrier is a frame that a node acknowledges when it has handled all before it.
//   - A transfer is a message on its way, and a stream has those to one shard or node, in order.
//   - An outbox is the durable list of the messages that a shard has yet to deliver.
//   - A claim is a node's request to the owner of a client's shard to let the client connect.
//   - The ledger of a shard lists the wills of its clients that are published, or never will be.
//   - A method whose name begins with "learn" handles a frame that a node has sent.
//
// # Parts
//
// The methods of Node take the locks, and leave the work to these parts:
//
//   - view has the links, the members and the owners of shards. All other parts read it.
//   - routes has the filters of other nodes, and feeds sends them those of this one.
//   - announcements waits until other nodes have handled what this one has sent.
//   - outbound retries messages until their destinations have them, and inbound delivers them.
//   - claims keeps a client id to one connection, and wills replicates and publishes wills.
//   - calls has requests to other nodes, and gaps notes which nodes may have missed messages.
//   - Pulse measures the round trips to other nodes, and finds the date on which most agree.
//
// # Locks
//
// Every step holds the lock of the view. A step within one part holds it for reading, and then the
// lock of that part: see guard. A change of the view holds it for writing, and so has all parts to
// itself: see coordinator. Thus a new owner, its routes, the restart of its stream and the repeated
// claims are one atomic step. The locks of parts nest only in this order:
//
//	wills, claims, outbound, announcements, feeds, gaps, routes, clock
//
// Three types have no lock of their own. ownerlessRecords changes which shards count as known, so
// each of its steps is a change of the view. ledgers and takeover use the lock of wills, because a
// claim must not be granted between the check for an earlier will and the start of its publication.
// Nothing waits under a lock, and callbacks run after it is released. The one exception is
// inbound.arriving, which is taken before the lock of the view and held during Broker.Deliver.
//
// # Invariants
//
//   - A message at QoS 1 or 2 is acknowledged only when every destination that may want it has it.
//     A shard without an owner wants what the filters in the records of a quorum match. Until
//     there are such records, it may want every message.
//   - A subscription is acknowledged only when every linked node has its filter, and every other
//     node has had Options.Grace to notice that it has no link. A node with a quorum also waits,
//     for up to Options.Timeout, for the retained messages of each owner that only a minority has
//     lost.
//   - A destination accepts the messages of one sender in order. After a refusal, a new link or a
//     new owner, the sender begins again at the first message without a reply.
//   - A retry has no effect, whichever owners there are in between (ADR 115). A message at QoS 2 of
//     a stored session gets one number in its outbox, in the transaction that stores its packet
//     id. Each destination notes the highest number of each source in the step that delivers. And
//     what an earlier connection or an earlier epoch has left undone is never committed later.
//   - A message at QoS 0 reaches a shard only at the owner that its sender knew (confirm.go).
//   - A retained message never replaces one with a later stamp.
//   - Of two connections with one client id, that with the higher claim number remains.
//   - A will is published at most once, and never after the messages of a later connection.
//   - A timeout delays or refuses. Only numbers decide which of two things is later (numbers.go).
//   - Only a node with a quorum (see Node.HasQuorum) continues without other nodes.
package routing
