package broker

// This file has no code. It explains how the package works inside, to those who change it. What
// those need who use the package is in doc.go.
//
// # The path of a PUBLISH
//
//  1. conn.Received (conn.go) gets the bytes of one read, and splits them into packets.
//  2. conn.handlePublish (publish.go) checks the packet, and conn.admit asks the hooks.
//  3. messageRouter.publish (router.go) has the package router offer it to the receiver
//     (receiver.go) of each matching subscription.
//  4. conn.send (deliver.go) adds the message to the output of a subscriber's connection. If the
//     subscriber has a stored session and the message has QoS 1 or 2, batch.enqueue (enqueue.go)
//     adds it to a store transaction instead.
//  5. batch.finish (batch.go) runs after the last packet of the read. It commits the transaction
//     and writes the outputs.
//  6. commit.release (commit.go) sends the acknowledgements to the publisher.
//
// # Route, commit, then acknowledge
//
// This order is the contract of the package. One read from a socket may contain many packets. The
// broker routes the messages of each packet at once, but it writes nothing to a socket yet. After
// the last packet it commits the transaction. It sends the acknowledgements only when the store has
// reported that the transaction is durable. So one read normally costs one commit, and one write
// for each connection that gets output. An event loop may delay these writes until it has read from
// other connections, too.
//
// # Goroutines
//
// A netio.Conn owns the socket of a connection, its output, and its end. It calls the methods of
// conn that run the protocol. Only one goroutine at a time reads a connection and runs its
// protocol.
//
// Each connection has a goroutine of its own for the handshake, until CONNACK. If the connection
// comes from a SocketListener on Linux, this goroutine starts when the first bytes have arrived.
// After CONNACK there are two ways:
//   - On Linux a few event loops read the connections of a SocketListener, also through a layer
//     such as TLS, and other plain sockets. The goroutine of the connection ends.
//     Options.GoroutinePerConnection turns this off for the latter.
//   - All other connections keep their goroutine. It waits for data and runs the protocol.
//
// A connection gets another goroutine only for a limited time:
//   - while its socket is full, or while a long search for retained messages goes on (conn.Room);
//   - while packets are handled that could block an event loop, or that wait for a rate or for
//     the turn of their tenant (conn.catchUp);
//   - for each subscription that reads a feed (runningFeed.run);
//   - while the connection ends (conn.Gone), and while it waits for the client to read the reason;
//   - while its will is published, if an Interceptor may block (willPublisher.publishWill);
//   - during each step of an enhanced re-authentication (conn.reauthStep).
//
// The broker itself has five goroutines. They check the keep alive (Wheel.Run), end sessions and
// publish delayed wills when their time has come (sessionTable.runTimers), remove expired retained
// messages (retainedMessages.sweep), trim queues (trimmer.run), and give the messages that an ended
// session leaves in shared subscriptions to other members (orphanQueue.run). The store may call the
// broker from its own goroutines. Shutdown waits for all goroutines of the broker and of its
// connections.
//
// # Locks
//
// Each connection has one lock: the mutex that conn embeds with netio.Conn. These rules prevent
// deadlocks:
//   - A goroutine never holds the locks of two connections.
//   - A goroutine that holds the lock of a connection may use the store and the package topic,
//     which have locks of their own. The opposite order is forbidden.
//   - All other locks of this package are innermost: a goroutine that holds one of them takes no
//     other lock of the package. Examples are connections.mu and the locks of the session table,
//     its timers, the keep alive wheel, the handshake budget and a filterset.Set. Only
//     Broker.tracing and the lock of Ledger.MeasureQueues are taken before all others.
//   - To hold a subscriber (see sessiontable.Table) is not a lock in this sense. The holder may
//     wait, and may take locks. A goroutine that has a lock must not begin to hold a subscriber.
//   - A turn (metering.Turn) is taken after a subscriber is held, and before locks. Who has one
//     must not wait. conn.pause and conn.beginWait end the turn of the reader.
//
// The broker may call the Authorizer, a DeliveryFunc, a Follower, an Allowance, a Quota,
// Limiter.TenantQuota, and Events.Denied, Dropped, Sent, Throttled and Panicked, while it holds the
// lock of a connection. It calls all other hooks and events without a lock.
